"""The master on Windows, as the wheel brings it."""

from __future__ import annotations

import json
import shutil
import socket
import struct
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path, PureWindowsPath

import httpx
import pytest
from pymw_packager import payload, usual
from pymw_packager.client_process import free_port
from pymw_packager.interpreters import runtime

from tests.packager.conda_mirror import mirror
from tests.remote.volunteers import volunteers
from tests.support.chroot import Chroot
from tests.support.packages import LEVEL
from tests.support.soak import only_soaking
from tests.windows import programs
from tests.windows.scientist import Scientist, scientist
from tests.windows.waiting import wait_for

LINUX = "x86_64-pc-linux-gnu"


@pytest.fixture(scope="module")
def computer(chroot: Chroot, wheel: Path) -> Iterator[Scientist]:
    with scientist(chroot, wheel) as made:
        shutil.copy(programs.__file__, made.folder)
        (made.wine.prefix / "dosdevices/unc/server/share").mkdir(parents=True)  # Wine's \\server\share
        yield made


def test_programs_use_all_cores_and_commands_show_their_runs(computer: Scientist) -> None:
    said = ascii("größer λ")
    expected = [f"{name} 3 {said}" for name in ("multicore", "generic", "executor")]
    assert computer.run("python", "programs.py", "interfaces").splitlines() == expected
    ended = computer.run("python", "programs.py", "endings").splitlines()
    assert ended == ["3000000 499500", "WorkerDied", "TimeLimitExceeded", "True"]
    assert "прогон" in computer.run("pymw", "runs", "--folder", str(PureWindowsPath(programs.RUN).parent))
    computer.run("pymw", "export", programs.RUN, "--output", "λ.jsonl")
    assert json.loads((computer.folder / "λ.jsonl").read_text(encoding="utf-8"))["value"] == 3


def test_short_calls_share_a_comparison_unless_a_file_is_open(computer: Scientist) -> None:
    kinds = ("short {1000} True", "long {1000} True", "file {1000} False")
    expected = [f"{interface} {kind}" for interface in ("multicore", "generic") for kind in kinds]
    assert computer.run("python", "programs.py", "repeated").splitlines() == expected


def test_windows_own_checks_of_paths_find_the_files_of_a_task(computer: Scientist) -> None:
    assert computer.run("python", "programs.py", "files").strip() == "[True, True]"


@only_soaking("test_executor.py has the promises on Linux")
def test_an_executor_keeps_its_promises(computer: Scientist) -> None:
    assert computer.run("python", "programs.py", "executor").splitlines() == [
        "shared: 4950 begun",
        "raised: ValueError",
        "died: WorkerDied",
        "child ended: True",
        "processes: 2",
        "broken: True",
        "the end waits",
    ]


def test_32_bits_are_enough_for_the_compressor(computer: Scientist) -> None:
    assert computer.run("python", "programs.py", "compress").strip() == "[True]"


@pytest.fixture
def quick_compression(computer: Scientist) -> Iterator[None]:
    """Lower the level of the installed packager: a whole Python takes it a minute at the usual one."""
    (module,) = (computer.wine.c / "python").rglob("pymw_packager/payload.py")
    shipped = module.read_bytes()
    module.write_bytes(shipped + b"LEVEL = %d\n" % LEVEL)
    yield
    module.write_bytes(shipped)


@pytest.mark.timeout(1600)
@pytest.mark.usefixtures("quick_compression")
@only_soaking("builds an app version under Wine; CI has these steps on Linux")
def test_the_readmes_two_commands_give_volunteers_a_python_and_tasks(
    computer: Scientist, tmp_path: Path
) -> None:
    port = free_port()
    url, project, log = (
        f"http://127.0.0.1:{port}/pymw/",
        computer.folder / "Проект",
        computer.folder / "server.log",
    )
    assert project.name in computer.run("pymw", "project", "create", project.name, "--url", url)
    key = (project / "keys" / "owner_key").read_text("ascii").strip()
    mirror(computer.folder / "mirror", LINUX)  # the build for Windows itself fails at once
    with ThreadPoolExecutor() as threads:
        serving = threads.submit(
            computer.run, "python", "programs.py", "boinc", project.name, url, timeout=1500
        )
        with ExitStack() as attached:
            try:
                with httpx.Client(trust_env=False, timeout=120) as http:
                    wait_for(lambda: answers(http, url), serving)
                    reset_connections(port)
                    attached.enter_context(volunteers(url, key, 1, tmp_path))
                    wait_for(lambda: b" added " in log.read_bytes(), serving)
                    assert answers(http, url)
            finally:
                (computer.folder / "built").touch()
            assert (project / "apps/pymw" / usual.VERSION / LINUX).is_dir(), log.read_text(errors="replace")
            wait_for((computer.folder / "done").exists, serving)
        (computer.folder / "gone").touch()
        assert serving.result().splitlines()[-2:] == ["[0, 2, 4]"] * 2
    (packed,) = project.glob(f"apps/pymw/*/{LINUX}/*.tar.zst")
    for member, content in payload.read(packed):
        if content:
            runtime.write(tmp_path / "runtime" / member.name, content.read(), member.executable)
    subprocess.run([tmp_path / "runtime/python", "-E", "-c", "import json, sqlite3, ssl"], check=True)


def reset_connections(port: int) -> None:
    """Connect and reset at once, as port scanners do; asyncio's server on Windows would stop accepting."""
    for _ in range(20):
        with socket.create_connection(("127.0.0.1", port), timeout=60) as connection:
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))


def answers(http: httpx.Client, url: str) -> bool:
    """Whether a server is there."""
    try:
        return http.get(url).is_success
    except httpx.TransportError:
        return False
