"""Fetching results: twice, as by a continued run and by the thread that polls, and if some fail."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import IO, Any

from pymw.boinc.protocol.backend import Unreachable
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


def test_results_that_cannot_be_fetched_hold_up_no_others(tmp_path: Path) -> None:
    class Damaged(Project):
        def completed_job(self, name: str) -> Fields:
            if name.startswith("bad"):
                raise Unreachable("status 500")
            return super().completed_job(name)

    names = [*(f"bad{number}" for number in range(250)), "good"]
    jobs = JobStates()
    jobs.add(RemoteBatch("batch", 1, set(names), dict.fromkeys(names, 1)), dict.fromkeys(names, DONE))
    project: Any = Damaged()
    with ThreadPoolExecutor(1) as executor:
        collection = Collection(project, jobs, tmp_path, executor)
        assert [job.name for _ in range(3) for job in collection.fetch_some(names)] == ["good"]


def test_a_batch_that_cannot_be_queried_warns_and_ends_and_holds_up_no_other(tmp_path, caplog, monkeypatch):
    class Damaged(Project):
        def job_ids(self, batch: int) -> dict[str, int]:
            if batch == 1:
                raise Unreachable("query_batch fails")
            return {"good": 2}

    jobs = JobStates()
    jobs.add(RemoteBatch("first", 1, {"bad"}), {"bad": DONE})
    jobs.add(RemoteBatch("second", 2, {"good"}), {"good": DONE})
    project: Any = Damaged()
    with ThreadPoolExecutor(1) as executor:
        collection = Collection(project, jobs, tmp_path, executor)
        assert [job.name for job in collection.fetch_some(["bad", "good"])] == ["good"]
        assert "query_batch fails" in caplog.text
        monkeypatch.setattr("pymw.boinc.remote.collection._GIVE_UP", -1.0)
        (failure,) = collection.fetch_some(["bad"])
    assert "query_batch fails" in failure.reason
