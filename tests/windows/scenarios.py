"""A fake BOINC client inside Windows: `python scenarios.py FILE`, where the JSON in FILE says what to do.

FILE holds a list, each with `scenario` (the name of a function below), `slot`, `fields` (of init_data.xml),
`memory` (whether there is some to share), `links` (logical name: path) and `command`. They run one
after the other; what they saw is printed as a list in JSON. After each, the client must be able to empty the
slot; what was directly in it is copied to the folder `kept` before.
"""

import contextlib
import ctypes
import json
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from tests.support import fake_client  # copied too, into the same folders

SECONDS = 200


def finish(client: Any, process: subprocess.Popen[bytes]) -> int:
    """Send heartbeats, throttle and read reports until the application has ended; return its exit status."""

    def over() -> bool:
        client.heartbeat()
        client.throttle()
        client.receive()
        return process.poll() is not None

    fake_client.wait_for(over, SECONDS, "the application to end")
    return int(process.wait())


def wait_for_progress(client: Any) -> float:
    """Wait until the application reports that something is done; return how much."""
    done = 0.0

    def progressed() -> bool:
        nonlocal done
        done = float(client.status(SECONDS)["fraction_done"])
        return done > 0

    fake_client.wait_for(progressed, SECONDS, "progress")
    return done


def run(client: Any, command: list[str]) -> dict[str, Any]:
    """Let the task run to its end."""
    return {"exit": finish(client, client.start(command))}


def suspend_and_resume(client: Any, command: list[str]) -> dict[str, Any]:
    """Suspend the task when it has reported progress, wait for 3 s without messages, and resume it."""
    process = client.start(command)
    before = wait_for_progress(client)
    obeyed = client.send("<suspend/>")
    client.receive()  # one thread reads requests and reports, so any report is from before the request
    time.sleep(3)
    silent = client.receive() == ""
    client.send("<resume/>")
    after = float(client.status()["fraction_done"])
    Path(client.slot, "enough").touch()
    return {
        "obeyed": obeyed,
        "before": before,
        "silent": silent,
        "after": after,
        "exit": finish(client, process),
    }


def quit_and_start_again(client: Any, command: list[str]) -> dict[str, Any]:
    """Make the application quit when it has saved a checkpoint, and start it again in the same slot."""
    process = client.start(command)

    def has_saved() -> bool:
        client.heartbeat()
        is_reported = client.status(SECONDS)["checkpoint_cpu_time"] > 0
        # A job that stays does not report the checkpoints of a short task.
        return bool(is_reported or list(Path(client.slot).glob("*.kpt/pymw_checkpoint")))

    fake_client.wait_for(has_saved, SECONDS, "a checkpoint")
    client.send("<quit/>")
    first = finish(client, process)
    finished = client.read("boinc_finish_called")
    return {"quit": first, "finish file": finished, "exit": finish(client, client.start(command))}


def abort(client: Any, command: list[str]) -> dict[str, Any]:
    """Abort the task when it has reported progress."""
    process = client.start(command)
    wait_for_progress(client)
    client.send("<abort/>")
    return {"exit": finish(client, process), "left": list(others())}


def kill_the_launcher(client: Any, command: list[str]) -> dict[str, Any]:
    """Kill only the main program, as a client does after its time limit."""
    process = client.start(command)
    wait_for_progress(client)
    running = list(others())
    process.kill()
    process.wait()
    deadline = time.monotonic() + 10
    while others() and time.monotonic() < deadline:
        time.sleep(0.05)
    return {"running": running, "left": list(others())}


def kill_all(client: Any, command: list[str]) -> dict[str, Any]:
    """Kill the main program and then all else that a client knows, as it does if <abort/> is not obeyed."""
    process = client.start(command)
    wait_for_progress(client)
    for victim in [process.pid, client.other_pid, *descendants(process.pid)]:
        with contextlib.suppress(OSError):  # it has ended with the main program
            os.kill(victim, 194)
    return {"exit": process.wait()}


def quit_and_note_ids(client: Any, command: list[str]) -> dict[str, Any]:
    """Make the application quit; return the ids that a client counts, and those that it would kill later."""
    process = client.start(command)
    wait_for_progress(client)
    counted = [client.other_pid, *descendants(client.other_pid)]
    uncounted = [pid for pid in others() if pid not in counted]
    noted = descendants(process.pid)
    client.send("<quit/>")
    status = finish(client, process)
    client.receive()
    return {
        "exit": status,
        "uncounted": uncounted,
        "stale": [*noted, client.other_pid],
        "left": list(others()),
    }


def kill_the_worker(client: Any, command: list[str]) -> dict[str, Any]:
    """Kill the worker when its task has reported progress; its launcher ends with it."""
    return kill(client, command, lambda parent: parent not in others())


def kill_the_task(client: Any, command: list[str]) -> dict[str, Any]:
    """Kill the task's process when it has reported progress."""
    return kill(client, command, lambda parent: parent in others())


def kill(client: Any, command: list[str], condition: Callable[[int], bool]) -> dict[str, Any]:
    """Kill the one Python whose parent is such a process."""
    process = client.start(command)
    wait_for_progress(client)
    (victim,) = [pid for pid, parent in others().items() if condition(parent)]
    os.kill(victim, 9)  # the exit status of what it terminates
    return {"exit": finish(client, process), "left": list(others())}


def throttle(client: Any, command: list[str]) -> dict[str, Any]:
    """Suspend and resume the task each second, then let it run to its end."""
    process = client.start(command)
    wait_for_progress(client)
    delays = []
    for _ in range(2):
        for message in ("<suspend/>", "<resume/>"):
            delays.append(client.send(message))
            client.receive()
            time.sleep(1)
    Path(client.slot, "enough").touch()
    return {"slowest": max(delays), "exit": finish(client, process)}


def quit_while_suspended(client: Any, command: list[str]) -> dict[str, Any]:
    """Make the application quit while it is suspended."""
    process = client.start(command)
    wait_for_progress(client)
    client.send("<suspend/>")
    client.send("<quit/>")
    return {"exit": finish(client, process), "left": list(others())}


def run_finished(client: Any, command: list[str]) -> dict[str, Any]:
    """Run it where there is a finish file already."""
    Path(client.slot, "boinc_finish_called").write_text("0\n", encoding="ascii")
    return run(client, command)


def run_with_half_an_init_data(client: Any, command: list[str]) -> dict[str, Any]:
    """Run it where init_data.xml is truncated."""
    path = Path(client.slot, "init_data.xml")
    path.write_bytes(path.read_bytes()[:200])
    return run(client, command)


def run_beside_a_scanner(client: Any, command: list[str]) -> dict[str, Any]:
    """Keep the folder of a new layer from being renamed until a second after its modules were compiled."""
    kernel: Any = ctypes.windll.kernel32  # type: ignore[attr-defined,unused-ignore]
    project = Path("\\\\?\\" + client.fields["project_dir"])
    process = client.start(command)

    def unfinished() -> list[Path]:
        return [path for path in project.glob("*.tmp") if path.is_dir()]

    fake_client.wait_for(lambda: bool(unfinished()), SECONDS, "a layer to be unpacked")
    (folder,) = unfinished()
    reading, all_but_renaming, existing, for_folders = 1, 3, 3, 0x02000000
    handle = kernel.CreateFileW(str(folder), reading, all_but_renaming, None, existing, for_folders, None)
    supervisor_and_unpacker = 2
    fake_client.wait_for(lambda: any(folder.rglob("*.pyc")), SECONDS, "a module to be compiled")
    fake_client.wait_for(lambda: len(others()) <= supervisor_and_unpacker, SECONDS, "the compiler to end")
    time.sleep(1)
    was_held = folder.exists()
    kernel.CloseHandle(handle)
    return {"was held": was_held, "exit": finish(client, process)}


def others() -> dict[int, int]:
    """The processes that run a Python other than this one, and their parents."""
    pythons = {pid: parent for pid, (name, parent) in processes().items() if name == b"python.exe"}
    del pythons[os.getpid()]
    return pythons


def descendants(ancestor: int) -> list[int]:
    parents = {pid: parent for pid, (_, parent) in processes().items()}
    found = [ancestor]
    for each in found:
        found += [pid for pid, parent in parents.items() if parent == each]
    return found[1:]


def processes() -> dict[int, tuple[bytes, int]]:
    """The name and the parent of each process."""
    kernel: Any = ctypes.windll.kernel32  # type: ignore[attr-defined,unused-ignore]
    snapshot = kernel.CreateToolhelp32Snapshot(2, 0)
    entry = ProcessEntry()
    entry.size = ctypes.sizeof(entry)
    found = {}
    more = kernel.Process32First(snapshot, ctypes.byref(entry))
    while more:
        found[int(entry.pid)] = entry.name.lower(), int(entry.parent)
        more = kernel.Process32Next(snapshot, ctypes.byref(entry))
    kernel.CloseHandle(snapshot)
    return found


class ProcessEntry(ctypes.Structure):
    """PROCESSENTRY32 of Windows' tlhelp32.h."""

    _fields_ = [
        ("size", ctypes.c_ulong),
        ("usage", ctypes.c_ulong),
        ("pid", ctypes.c_ulong),
        ("heap", ctypes.c_size_t),
        ("module", ctypes.c_ulong),
        ("threads", ctypes.c_ulong),
        ("parent", ctypes.c_ulong),
        ("priority", ctypes.c_long),
        ("flags", ctypes.c_ulong),
        ("name", ctypes.c_char * 260),
    ]


SCENARIOS: tuple[Callable[[Any, list[str]], dict[str, Any]], ...] = (
    run,
    suspend_and_resume,
    quit_and_start_again,
    abort,
    kill_the_launcher,
    kill_all,
    quit_and_note_ids,
    kill_the_worker,
    kill_the_task,
    throttle,
    quit_while_suspended,
    run_finished,
    run_with_half_an_init_data,
    run_beside_a_scanner,
)


def keep(slot: Path, kept: Path) -> None:
    """Copy the files that are directly in a slot, and its folders without their contents."""
    shutil.rmtree(kept, ignore_errors=True)
    kept.mkdir(parents=True)
    for path in slot.iterdir():
        with contextlib.suppress(OSError):  # the launcher's guard may still be at work
            if path.is_dir():
                (kept / path.name).mkdir()
            else:
                (kept / path.name).write_bytes(path.read_bytes())


def empty_slot(client: Any, scenario: str) -> None:
    """Try once a second, as a client that needs a slot does: each try deletes what the guard has begun."""
    deadline = time.monotonic() + SECONDS
    while not client.clean():
        assert time.monotonic() < deadline, f"the slot cannot be emptied after {scenario}"
        time.sleep(1)


def main() -> None:
    """Run the scenarios in the file."""
    scenarios = {scenario.__name__: scenario for scenario in SCENARIOS}
    seen = []
    for what in json.loads(Path(sys.argv[1]).read_text(encoding="utf-8")):
        client = fake_client.FakeClient(what["slot"], what["fields"], what["memory"])
        for logical, path in what["links"].items():
            client.link(logical, path)
        seen.append(scenarios[what["scenario"]](client, what["command"]))
        keep(Path(client.slot), Path("kept", Path(client.slot).name))
        empty_slot(client, what["scenario"])
    print(json.dumps(seen))


if __name__ == "__main__":
    main()
