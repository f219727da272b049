"""A stock project takes a failure for a success at first; a program waits for pymw_assimilator to undo it."""

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

from pymw.boinc.protocol.markup import Fields
from pymw.boinc.remote.collection import Collection
from pymw.boinc.remote.job_states import DONE, JobStates, RemoteBatch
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
