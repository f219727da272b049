"""A call that is always killed fails with OutOfMemory on every road, and the calls beside it succeed."""

import os
from contextlib import closing

import pymw
import pytest
from pymw.interfaces.packing.job import PackedJob

from tests.roads import roads
from tests.roads.labs import WIDE, Labs

pytestmark = pytest.mark.slow

KILLED = 150


def act(number):
    return os.kill(os.getpid(), 9) if number == KILLED else number


@pytest.fixture(scope="module")
def labs(tmp_path_factory, packages):
    with closing(Labs(tmp_path_factory.mktemp("labs"), packages)) as labs:
        yield labs


@pytest.mark.parametrize("has_run", [False, True], ids=["plain", "run"])
@pytest.mark.parametrize("place", [roads.WITH_STAYS[1], roads.WITHOUT_STAYS[0]], ids=lambda place: place.name)
def test_it_fails_alone_in_a_map(labs, place, has_run, tmp_path, monkeypatch):
    site = labs.get(place, (WIDE,))
    groups, complete = [], PackedJob.complete
    monkeypatch.setattr(
        PackedJob, "complete", lambda job: groups.append([*job.tasks.values()]) or complete(job)
    )
    options = {"run": tmp_path / "run"} if has_run else {}
    with pymw.Master("boinc", site.url if place.by_url else site.project.folder, **options) as master:
        values = list(master.map(act, range(200), errors="return"))
    assert isinstance(values.pop(KILLED), pymw.OutOfMemory)
    assert values == [number for number in range(200) if number != KILLED]
    assert max(map(len, groups)) > 1
