"""A stock project takes a failure for a success at first; a program waits for pymw_assimilator to undo it."""

import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

from pymw.boinc.protocol.markup import Fields
from pymw.boinc.remote.account_key import AccountKey
from pymw.boinc.remote.collection import Collection
from pymw.boinc.remote.http import Reply
from pymw.boinc.remote.job_states import DONE, ERROR, JobStates, RemoteBatch
from pymw.boinc.remote.rpc import Rpc

STDERR = "<stderr_out><![CDATA[\nno numpy\npymw unloadable: module\npymw exit status: 206\n]]></stderr_out>"


def test_the_job_stays_open_until_it_has_failed_for_good(tmp_path: Path) -> None:
    rpc, jobs = mock.create_autospec(Rpc, instance=True), JobStates()
    jobs.add(RemoteBatch("batch", 1, {"job"}, {"job": 1}), {"job": DONE})
    with ThreadPoolExecutor(1) as executor:
        collection = Collection(rpc, jobs, tmp_path, executor)
        rpc.completed_job.return_value = Fields(f"<canonical_resultid>5</canonical_resultid>{STDERR}")
        assert collection.fetch(["job"]) == [] and jobs.unreported() == ["job"]
        rpc.completed_job.return_value = Fields("<error_mask>0</error_mask>")
        assert collection.fetch(["job"]) == [] and jobs.running(["job"]) == ["job"]
        jobs.update({"job": DONE})
        failed = f"<error_mask>2</error_mask><exit_status>206</exit_status>{STDERR}"
        rpc.completed_job.return_value = Fields(failed)
        (ended,) = collection.fetch(["job"])
    assert ended.exit_status == 206 and "no numpy" in ended.stderr


def test_the_reason_of_a_failure_comes_from_the_pages_of_its_results(tmp_path: Path) -> None:
    """The stock server's own report breaks off. These replies are a real server's."""
    data, jobs, cookies = Path(__file__).with_name("data"), JobStates(), set()
    jobs.add(RemoteBatch("batch", 1, {"job"}, {"job": 1}), {"job": ERROR})

    def ask(method: str, path: str, body: bytes | None, headers: dict[str, str]) -> Reply:
        if path.startswith("result.php"):
            cookies.add(headers["Cookie"])
            return Reply(200, "text/html", (data / "result_page.html").read_bytes())
        name = "completed_job_failed.xml" if b"query_completed_job" in (body or b"") else "instances.xml"
        return Reply(200, "text/xml", (data / name).read_bytes().replace(b">18<", b">2<"))  # not cancelled

    rpc = Rpc(mock.Mock(ask=ask, url="lab"), AccountKey("0" * 32), threading.Event(), 0.0)
    with ThreadPoolExecutor(1) as executor:
        (ended,) = Collection(rpc, jobs, tmp_path, executor).fetch(["job"])
    assert ended.exit_status == 195 and ended.stderr.count("exit status 7") >= 3
    assert cookies == {f"auth={'0' * 32}"}
