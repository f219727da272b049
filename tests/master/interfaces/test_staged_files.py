"""A program forgets the code of long ago, but no job lacks a file."""

import random

import pytest
from pymw.errors import ProjectError
from pymw.interfaces.boinc import staged_files
from pymw.interfaces.boinc.staged_files import StagedFiles
from pymw.system.recent import Recent


class Project:
    """Deletes what it is told to, as a stock server does. Sometimes its reply is lost."""

    def __init__(self, chance):
        self.files, self.stagings, self._chance = set(), 0, chance

    def stage(self, name):
        self.files.add(name)
        self.stagings += 1
        return name

    def release_blobs(self, names, batch):
        self.files -= set(names)
        if self._chance.random() < 0.2:
            raise ProjectError("the reply is lost")
        return names


@pytest.mark.parametrize("seed", range(5))
def test_unfinished_jobs_have_their_files_and_the_others_are_bounded(seed, monkeypatch):
    monkeypatch.setattr(staged_files, "MOST_IDLE", 5)
    chance = random.Random(seed)
    project = Project(chance)
    files, unfinished = StagedFiles(project, str), {}
    for number in range(3000):
        key = max(0, number // 3 - int(chance.expovariate(0.1)))
        name = f"file{key // 2}"  # two keys may have one file
        unfinished[f"b_{number}"] = files.use(key, f"b_{number}", lambda name=name: project.stage(name))
        if len(unfinished) > 10:
            del unfinished[chance.choice(sorted(unfinished))]
        if chance.random() < 0.01:
            files.stage_again()
        if files.is_due:
            try:
                files.release_unused(unfinished)
            except ProjectError:
                continue
            assert len(project.files) <= len(files._files) <= 15
        assert set(unfinished.values()) <= project.files


def test_a_program_that_takes_turns_with_many_functions_stages_each_once():
    project = Project(random.Random(0))
    files = StagedFiles(project, str)
    for number in range(2000):
        key = number % 150
        files.use(key, f"b_{number}", lambda key=key: project.stage(f"file{key}"))
        if files.is_due:
            files.release_unused(())
    assert project.stagings == 150


def test_a_cache_forgets_what_was_used_longest_ago():
    cache = Recent(2)
    cache.put("a", 1)
    cache.put("b", 2)
    assert cache.get("a") == 1
    cache.put("c", 3)
    assert (cache.get("b"), sorted(cache.values())) == (None, [1, 3])
