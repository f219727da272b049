"""The worker tells which modules and programs a task has looked for in vain."""

import random

import pytest
from pymw_worker.formats import bundle, missing_list

from tests.worker.job import Job, Jobs

pytestmark = pytest.mark.slow

LOOKS = """
import importlib.metadata, importlib.util, multiprocessing, os, pickle, shutil, subprocess, sys

class Appended:
    def find_spec(self, name, path, target=None):
        if name == "virtual":
            return importlib.util.spec_from_loader(name, None, is_package=True)
        for finder in sys.meta_path:
            if finder is not self and finder.find_spec(name, path, target):
                raise AssertionError(name)

def attempt(function, *args, **options):
    try:
        function(*args, **options)
    except (ImportError, OSError):
        pass

def task():
    sys.meta_path.append(Appended())
    import virtual
    attempt(__import__, "no_caught")
    attempt(__import__, "no_space.inner")
    attempt(__import__, "winreg")
    importlib.util.find_spec("no_probed")
    attempt(importlib.metadata.version, "no-metadata")
    list(importlib.metadata.distributions())
    shutil.which("no-which"), shutil.which("sh")
    attempt(subprocess.run, ["no-started", "--version"])
    attempt(subprocess.run, ["./no/path"])
    attempt(subprocess.run, ["true"], cwd="no-folder")
    subprocess.run("A=1 no-piped x | cat", shell=True, capture_output=True)
    child = multiprocessing.get_context("spawn").Process(target=attempt, args=(__import__, "no_in_child"))
    child.start()
    child.join()
    return pickle.loads(pickle.dumps(shutil.which)) is shutil.which
"""


def lacking(job: Job) -> list[str]:
    return job.log().facts.get(missing_list.FACT, "").split()


@pytest.mark.forks_too
def test_the_log_has_each_failed_lookup_although_the_task_has_caught_it(jobs: Jobs) -> None:
    job = jobs(LOOKS, client=False)
    assert job.run() == 0
    assert job.value() is True
    modules = ["no_caught", "no_space", "no_space.inner", "no_probed"]
    programs = ["no-which", "no-started", "no-piped"]
    expected = [f"module:{name}" for name in modules] + ["package:no-metadata"]
    expected += [f"program:{name}" for name in programs]
    # The environment's .pth files may try imports, too.
    assert [entry for entry in lacking(job) if "no" in entry] == [*expected, "module:no_in_child"]
    assert "module:virtual" not in lacking(job) and "module:winreg" not in lacking(job)
    assert job.log().stderr == b""


def test_stderr_has_them_if_the_project_keeps_no_log(jobs: Jobs) -> None:
    source = (
        "import importlib.util, os\ndef task():\n    importlib.util.find_spec('no_module')\n    os._exit(3)"
    )
    job = jobs(source)
    assert job.run() != 0
    assert f"\n{missing_list.LINE}module:no_module\n" in f"\n{job.stderr()}"


def test_a_program_among_the_files_starts_by_its_bare_name(jobs: Jobs) -> None:
    source = b"import subprocess\ndef task():\n    return subprocess.check_output(['sent-tool'])\n"
    files = {"sent-tool": b"#!/bin/sh\necho here\n"}
    facts = {bundle.EXECUTABLE: "sent-tool"}
    job = jobs("", code=bundle.pack("source", "task", "3.6-", source, files=files, file_facts=facts))
    assert job.run() == 0
    assert job.value() == b"here\n"


def test_any_text_gives_only_a_few_names_that_are_not_paths() -> None:
    chance = random.Random(66)
    pieces = ["module:", "program:", " ", "\n", "a", "b.c", "..", "/", "\\", "~", ":", "\0", "é", "x" * 60]
    found = 0
    for _ in range(300):
        entries = missing_list.parse("".join(chance.choices(pieces, k=chance.choice([5, 50, 5000]))))
        assert len(set(entries)) == len(entries) <= missing_list.MAX_ENTRIES
        for _, name in entries:
            assert name.isascii() and name[0].isalnum() and len(name) <= missing_list.MAX_NAME
            assert not set(name) & set("/\\~: \n\0")
        found += len(entries)
    assert found
