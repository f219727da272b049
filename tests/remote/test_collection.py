"""The files of a job that is fetched twice, as by a continued run and by the thread that polls."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import IO, Any

from pymw.boinc.protocol.markup import Fields
from pymw.boinc.remote.collection import Collection
from pymw.boinc.remote.job_states import DONE, JobStates, RemoteBatch
from pymw.boinc.remote.rpc import JobResult


class Project:
    """The calls for one job that has succeeded."""

    def completed_job(self, name: str) -> Fields:
        return Fields("<canonical_resultid>1</canonical_resultid>")

    def results(self, job: int) -> list[JobResult]:
        return [JobResult(1, "job_0", "Completed and validated", outputs=1, host=0)]

    def output(self, result: str, number: int, file: IO[bytes], max_nbytes: int) -> None:
        file.write(b"value")


def test_each_fetch_has_its_own_files(tmp_path: Path) -> None:
    jobs = JobStates()
    jobs.add(RemoteBatch("batch", 1, {"job"}, {"job": 1}), {"job": DONE})
    project: Any = Project()
    with ThreadPoolExecutor(1) as executor:
        collection = Collection(project, jobs, tmp_path, executor)
        (adopted,) = collection.fetch(["job"])
        (polled,) = collection.fetch(["job"])
    assert adopted.result and polled.result
    polled.result.unlink()
    assert adopted.result.read_bytes() == b"value"
