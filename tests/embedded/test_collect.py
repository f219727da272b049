"""`pymw collect` saves the results of single calls, and the next start treats them as newly arrived."""

import os
import pickle
from contextlib import closing, suppress
from pathlib import Path

import pymw
import pytest
from pymw.cli.main import main
from pymw.dispatching.dispatcher import Dispatcher
from pymw.runs import at_project, store
from pymw_worker.formats import container, log

from tests.support.waiting import wait_for

pytestmark = pytest.mark.moderate

SECONDS = 120
SILENT = dict.fromkeys(("stdout", "stderr", "traceback"), b"")


class Probe:
    """Makes a folder when it is unpickled."""

    def __init__(self, folder):
        self.folder = str(folder)

    def __reduce__(self):
        return os.mkdir, (self.folder,)


def same(number):
    return number


def write(number):
    if number == 1:
        raise ValueError("no sample")
    Path("out.txt").write_text(str(number), encoding="utf-8")
    return number


def leave(project, run, function=same, calls=1, **options):
    """Stop a program when the project has all its calls."""
    with suppress(KeyboardInterrupt), pymw.Master("boinc", project.folder, run=run, **options) as master:
        for number in range(calls):
            master.submit(function, number)
        wait_for(lambda: project.counts().workunits == calls)
        raise KeyboardInterrupt


@pytest.fixture
def collected(project, new_client, tmp_path):
    """Returns a run that has collected a volunteer's answer to same(0)."""

    def collect(status="value", facts=None, stderr=b"", **members):
        leave(project, tmp_path / "sweep")
        client = new_client()
        client.ask(1)
        (name,) = client.tasks
        pickles = {member: pickle.dumps(value, 3) for member, value in members.items()}
        client.finish(
            name,
            container.pack("result", {"status": status}, pickles),
            container.pack(log.KIND, facts or {}, SILENT | {"stderr": stderr}),
        )
        client.ask(0)
        assert main(["collect", str(tmp_path / "sweep")]) == 0
        return tmp_path / "sweep"

    return collect


def test_a_collected_value_is_offered_to_spot_checks_once_also_after_a_cancel(
    project, collected, monkeypatch
):
    run, settle, are_new = collected(value=7), Dispatcher.settle, []

    def noting(self, settled):
        are_new.extend(not end.is_saved for *_, end in settled)
        settle(self, settled)

    monkeypatch.setattr(Dispatcher, "settle", noting)
    assert main(["cancel", str(run)]) == 0
    assert project.counts().workunits == 0
    for _ in range(2):
        with pymw.Master("boinc", project.folder, run=run) as master:
            future = master.submit(same, 0)
            assert (future.result(SECONDS), future.worker) == (7, "computer 1")
    assert are_new == [True, False]


def test_a_collected_value_is_never_read_as_trusted(collected, tmp_path):
    run = collected(value=Probe(tmp_path / "made"))
    with closing(store.open_to_read(run)) as connection:
        (origin,) = connection.execute("SELECT origin FROM endings").fetchone()
    assert origin == "volunteer"  # without it, readers would have to guess, as for an earlier release
    main(["export", str(run)])
    assert type(pymw.load_run(run)[0].exception) is pymw.UntrustedResult
    with pymw.Master(1, run=run) as master:
        assert type(master.submit(same, 0).exception(SECONDS)) is pymw.UntrustedResult
    assert not (tmp_path / "made").exists()


def test_a_run_does_not_collect_what_a_volunteer_claims_to_have_read(collected):
    run = collected(value=7, stderr=b"pymw: inputs: =a claimed\npymw: inputs: * a\n")
    with closing(store.open_to_read(run)) as connection:
        (saved,) = connection.execute("SELECT log FROM endings").fetchone()
    assert "collected" in saved
    assert "claimed" not in saved


def test_own_cores_compute_a_call_again_whose_file_was_left_on_the_volunteer_s_computer(collected):
    with pymw.Master(1, run=collected(value=7, facts={"left": "out.txt"})) as master:
        assert master.submit(same, 0).result(SECONDS) == 0


@pytest.mark.slow
def test_retry_computes_a_collected_failure_again(collected):
    run = collected("exception")
    assert pymw.load_run(run)[0].state == "failed"
    assert main(["retry", str(run), "--failed", "-i", "multicore", "-n", "1"]) == 0
    assert pymw.load_run(run)[0].value == 0


def test_collect_refuses_a_run_that_is_in_use(project, tmp_path, capsys):
    with pymw.Master("boinc", project.folder, run=tmp_path / "sweep"):
        assert main(["collect", str(tmp_path / "sweep")]) == 2
    assert "is in use" in capsys.readouterr().err


@pytest.mark.slow
def test_a_real_client_s_files_and_errors_are_collected_and_then_placed(lab, tmp_path):
    run, options = tmp_path / "sweep", {"outputs": ["*.txt"], "portable": True}
    leave(lab.project, run, write, 2, **options)
    lab.add_client(2)
    wait_for(lambda: at_project.ask(run, 0.0).done == 2, "both results", SECONDS, lab.tell)
    assert main(["collect", str(run)]) == 0
    finished, failed = pymw.load_run(run)
    assert finished.files["out.txt"].read_text(encoding="utf-8") == "0"
    assert "no sample" in failed.traceback
    assert main(["cancel", str(run)]) == 0
    lab.server.kill()
    with pymw.Master("boinc", lab.project.folder, run=run, **options) as master:
        futures = [master.submit(write, number) for number in range(2)]
        assert futures[0].result(SECONDS) == 0 and type(futures[1].exception(SECONDS)) is ValueError
    assert (run / "files/write-1/out.txt").read_text(encoding="utf-8") == "0"
    assert not (run / "collected").exists()
