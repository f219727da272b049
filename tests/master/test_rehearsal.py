"""What would fail for a volunteer still works on generic, and gets a warning."""

import logging
import multiprocessing
import os
import subprocess
import sys
from multiprocessing import shared_memory

import pymw
import pytest
from pymw.dispatching.repairs import local_objects
from pymw.tasks import ending
from pymw.tasks.ending import Ending

pytestmark = [pytest.mark.slow, pytest.mark.only_if(os.name == "posix", reason="it runs scripts for sh")]


@pytest.fixture(autouse=True)
def laptop(tmp_path, monkeypatch, caplog):
    caplog.set_level(logging.WARNING, "pymw")
    (tmp_path / "solver").write_text("#!/bin/sh\necho solved\n")
    (tmp_path / "solver").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.environ['PATH']}")
    monkeypatch.setenv("LAB_DATA", "solved")
    monkeypatch.setattr(sys, "argv", ["program.py", "solved"])


def tasks():
    """Return functions that are sent by value, with what their warning says."""
    return [
        (lambda: sys.argv[1], "may read sys.argv"),
        (lambda: os.environ.get("LAB_DATA"), "environment variable LAB_DATA"),
        (lambda: subprocess.check_output(["solver"], text=True).strip(), "has looked for solver"),
        (lambda: subprocess.getoutput("echo | solver | cat"), "has looked for solver"),
        (lambda: os.system("solver > /dev/null") or "solved", "has looked for solver"),
        (lambda: subprocess.getoutput("echo solved | cat") if os.environ["HOME"] else "", ""),
    ]


@pytest.mark.parametrize(("task", "words"), tasks())
def test_a_task_that_needs_this_computer_gets_one_warning(task, words, caplog):
    with pymw.Master("generic", max_workers=1) as master:
        assert [master.submit(task).result(60) for _ in range(2)] == ["solved"] * 2
    assert [words in message for message in caplog.messages] == [True] * bool(words)


def test_the_advice_for_a_program_ends_its_warning(tmp_path, caplog):
    task, _ = tasks()[2]
    with pymw.Master("generic", max_workers=1) as master:
        master.submit(task).result(60)
        (message,) = caplog.messages
        advised = eval(f"dict({message.partition(', set ')[2]})")
        caplog.clear()
        assert master.options(**advised).submit(task).result(60) == "solved"
    assert "solver" not in "".join(message for message in caplog.messages if "can read" not in message)


ONLY_HERE = "needs something that exists only on this computer"


def told(error, caplog):
    """Return an exception's notes, and the warnings."""
    return "".join(getattr(error, "__notes__", ())) + caplog.text


def test_the_error_for_a_manager_s_proxy_says_that_it_exists_only_here(caplog):
    with multiprocessing.get_context("spawn").Manager() as manager, pymw.Master("generic") as master:
        error = master.submit(len, manager.list()).exception(60)
    assert f"{ONLY_HERE}: another process, such as that of a multiprocessing.Manager" in told(error, caplog)


def test_the_program_s_shared_memory_gets_a_warning_and_missing_memory_a_note(caplog):
    def first_byte(name):
        memory = shared_memory.SharedMemory(name)
        return memory.buf[0]

    def with_own_memory():
        own = shared_memory.SharedMemory(create=True, size=1)
        child = multiprocessing.get_context("spawn").Process(target=type(own), args=(own.name,))
        child.start()
        child.join()
        first_byte(own.name)
        own.unlink()

    memory = shared_memory.SharedMemory(create=True, size=1)
    with pymw.Master("generic", max_workers=1) as master:
        try:
            master.submit(with_own_memory).result(60)
            assert [master.submit(first_byte, memory.name).result(60) for _ in range(3)] == [0] * 3
        finally:
            memory.unlink()
        (message,) = caplog.messages
        assert message.startswith("first_byte would fail on volunteers' computers") and ONLY_HERE in message
        caplog.clear()
        error, _ = master.map(first_byte, [memory.name] * 2, chunksize=2, errors="return")  # as for them
    assert type(error) is FileNotFoundError and f"{ONLY_HERE}: a block of Shared" in told(error, caplog)


@pytest.mark.parametrize("line_end", ["\n", "\r\n"])
def test_a_volunteer_s_job_without_a_result_gets_the_note_from_its_stderr(line_end):
    lines = [
        r'  File "multiprocessing\connection.py", line 516, in Client',
        r'  File "multiprocessing\connection.py", line 646, in SocketClient',
        "    s.connect(address)",
        "PermissionError: [Errno 13] Permission denied",
    ]
    end = Ending(ending.UNLOADABLE, stderr=line_end.join(lines))
    assert ONLY_HERE in local_objects.of_failure(end)
    end.traceback = "PermissionError: another one"
    assert local_objects.of_failure(end) == ""


def test_so_does_one_on_windows_which_does_not_know_the_proxy_s_kind_of_address():
    lines = [
        r'  File "multiprocessing\connection.py", line 514, in Client',
        r'  File "multiprocessing\connection.py", line 94, in _validate_family',
        "ValueError: Family AF_UNIX is not recognized.",
    ]
    assert ONLY_HERE in local_objects.of_failure(Ending(ending.UNLOADABLE, stderr="\r\n".join(lines)))
