"""What a project learns about a computer's speed from a job with several calls."""

import pytest
from pymw_server.embedded.scheduling import paces
from pymw_worker.formats import log


@pytest.mark.parametrize(("said", "counted"), [("2", 2), (None, 6), ("0", 6), ("999", 6), ("-1", 6)])
def test_calls_that_were_given_back_do_not_make_a_computer_seem_fast(
    new_client, submit, tmp_path, monkeypatch, said, counted
):
    noted = []
    monkeypatch.setattr(paces, "note", lambda db, workunit, host, seconds, calls, *_: noted.append(calls))
    submit(calls=6)
    client = new_client()
    (task,) = client.ask().tasks()
    log.write(str(tmp_path / "log"), {"call": "1.5", **({"calls": said} if said else {})}, b"", b"", "")
    client.finish(task.name, log=(tmp_path / "log").read_bytes())
    client.ask()
    assert noted == [counted]
