"""Unpacking under faults on 32-bit Windows, as far as Wine shows it."""

import random
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest
from pymw_packager.files import sha256_of

from tests.faults.plugin import Held
from tests.launcher.embedded import age, flip, leftovers
from tests.launcher.mounts import mounted, read_only
from tests.launcher.windows import WindowsApplication, embed, user_cache
from tests.support import soak
from tests.support.chroot import leash


def content(folder: Path) -> dict[str, str]:
    """The hashes of a runtime's files: pytest needs gigabytes to show how their bytes differ."""
    return {
        path.relative_to(folder).as_posix(): sha256_of(path)
        for path in folder.rglob("*")
        if path.is_file() and not path.name.startswith(".pymw_")
    }


@pytest.mark.soak
@pytest.mark.fault("killed at every step of unpacking", "kill -9 of the launcher")
def test_killed_at_any_moment_the_next_start_works(
    windows: WindowsApplication, runtime: Path, held: Held
) -> None:
    embed(windows, runtime)
    number = soak.rounds(4, 30)
    result = windows.drive(
        runtime,
        f"""
import glob, random, shutil
def content(folder):
    found = dict()
    for path, _, names in os.walk(folder):
        for name in names:
            if not name.startswith(".pymw_"):
                whole = os.path.join(path, name)
                found[os.path.relpath(whole, folder)] = open(whole, "rb").read()
    return found
wanted = content({windows.wine.path(runtime)!r})
usual, launcher = os.path.split(command[0])
result["statuses"], result["left"], result["whole"], result["seen half made"] = [], [], 0, 0
for number in range({number}):
    project = usual + str(number)
    shutil.copytree(usual, project)
    command[0] = os.path.join(project, launcher)
    killed = subprocess.Popen(command)
    if number % 2:  # at a moment that is surely in the middle, however slow the machine is
        while killed.poll() is None and not glob.glob(os.path.join(project, "*.tmp")):
            time.sleep(0.001)
    else:
        time.sleep(random.Random(number).uniform(0, 0.4))
    killed.kill()
    killed.wait()
    result["seen half made"] += bool(glob.glob(os.path.join(project, "*.tmp")))
    result["statuses"].append(subprocess.call(command))
    result["left"] += glob.glob(os.path.join(project, "*.tmp"))
    (made,) = [path for path in glob.glob(os.path.join(project, "pymw_runtime_*")) if os.path.isdir(path)]
    result["whole"] += content(made) == wanted
    # A Python that was killed with its launcher may keep its file for a while.
    shutil.rmtree(project, ignore_errors=True)
""",
        timeout=30 * number,  # each round unpacks a Python twice
    )
    assert result["statuses"] == [0] * number
    assert (result["whole"], result["left"]) == (number, [])
    assert result["seen half made"] > 0
    held("kills of the launcher on Windows", number)


@pytest.mark.soak
@pytest.mark.fault("two slots unpack the same runtime at once", "32 starts at once")
def test_starts_at_once_unpack_once_and_a_killed_one_leaves_nothing_half_made(
    windows: WindowsApplication, runtime: Path, held: Held
) -> None:
    embed(windows, runtime)
    number = soak.rounds(6, 32)
    result = windows.drive(
        runtime,
        f"""
import glob
work = os.path.join(os.path.dirname(command[0]), "*.tmp")
killed = subprocess.Popen(command)
deadline = time.monotonic() + 60
while not glob.glob(work) and time.monotonic() < deadline:
    time.sleep(0.001)
killed.kill()
result["killed"] = killed.wait()
result["left"] = len(glob.glob(work))
running = [subprocess.Popen(command, cwd=another_slot(), stderr=subprocess.PIPE) for _ in range({number})]
said = [process.communicate()[1] for process in running]
result["statuses"] = [process.returncode for process in running]
result["unpacked"] = sum(b"unpacked" in text for text in said)
result["left after"] = len(glob.glob(work))
""",
    )
    assert result["left"] == 1
    assert result["statuses"] == [0] * number
    assert (result["unpacked"], result["left after"]) == (1, 0)
    held("starts at once on Windows", number)


@pytest.mark.fault("old runtimes are removed")
def test_a_runtime_is_removed_when_long_unused_but_never_in_use(
    windows: WindowsApplication, runtime: Path
) -> None:
    embed(windows, runtime)
    assert windows.run().returncode == 0
    first = windows.runtime()
    launcher = windows.project / windows.launcher
    kept = shutil.copy2(launcher, windows.root / "kept")
    embed(windows, runtime, {"newer": b"x"})
    launcher.rename(launcher.with_name(launcher.name.replace("1.00", "2.00")))
    shutil.copy2(kept, launcher)
    result = windows.drive(
        runtime,
        f"""
folder = {windows.wine.path(first)!r}
slot = another_slot()
launcher = subprocess.Popen(command, cwd=slot, env=dict(os.environ, TEST_WAIT="600"))
deadline = time.monotonic() + 60
while not os.path.exists(os.path.join(slot, "started.txt")) and time.monotonic() < deadline:
    time.sleep(0.02)
result["touched"] = abs(time.time() - os.stat(folder).st_mtime) < 60
newer = [command[0].replace("1.00", "2.00")]
result["stays"] = []
for days in (0, 15):
    os.utime(folder, (time.time() - days * 86400,) * 2)
    subprocess.check_call(newer)
    result["stays"].append(os.path.exists(folder + "\\\\python.exe"))
launcher.kill()
launcher.wait()
subprocess.check_call(newer)
result["goes"] = not os.path.exists(folder)
""",
    )
    assert result == {"touched": True, "stays": [True, True], "goes": True}
    assert leftovers(windows.project) == []


@pytest.mark.fault(
    "one bit of an unpacked runtime flipped", "the runtime is deleted or damaged between two starts"
)
def test_a_runtime_with_a_flipped_bit_is_unpacked_again(windows: WindowsApplication, runtime: Path) -> None:
    embed(windows, runtime)
    windows.run()
    names = sorted(name for name in content(windows.runtime()) if (windows.runtime() / name).stat().st_size)
    chance = random.Random(1)
    for name in chance.sample(names, 2):
        flip(windows.runtime() / name, chance)
        age(windows.runtime() / ".pymw_read", 2 * 3600)
        done = windows.run()
        assert "is damaged; it is unpacked again" in done.stderr, name
        assert content(windows.runtime()) == content(runtime)


@pytest.mark.fault("one bit of an unpacked runtime flipped")
def test_after_a_start_that_crashed_the_whole_runtime_is_read(
    windows: WindowsApplication, runtime: Path
) -> None:
    embed(windows, runtime)
    windows.run()
    result = windows.drive(
        runtime,
        f"""
def start():
    done = subprocess.run(command, stderr=-1)
    return done.returncode == 0, done.stderr
path = {windows.wine.path(windows.runtime() / "python.exe")!r}
start()
before = os.stat(path)
with open(path, "r+b") as file:
    file.write(b"X")
os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
result["starts"] = [start() for _ in range(3)]
""",
    )
    works, said = zip(*result["starts"], strict=True)
    assert works == (True, True, True)
    assert b"(error 193)" in said[0] and b"is damaged; it is unpacked again" in said[0]
    assert said[1:] == (b"", b"")


# For several starts in one session of Windows: under Wine its registry is lost with the last program.
RUNTIME = """
import glob, shutil
project, launcher = os.path.split(command[0])
(folder,) = [path for path in glob.glob(os.path.join(project, "pymw_runtime_*")) if os.path.isdir(path)]
def said(program=command[0]):
    done = subprocess.run([program], stderr=-1)
    assert done.returncode == 0, done.stderr
    return done.stderr.decode()
"""


@pytest.mark.fault("the power fails after a runtime was unpacked")
def test_what_a_power_failure_left_is_read_and_unpacked_again(
    windows: WindowsApplication, runtime: Path
) -> None:
    embed(windows, runtime)
    windows.run()
    assert (windows.runtime() / ".pymw_read").read_text() != "synced\n"
    result = windows.drive(
        runtime,
        RUNTIME
        + """
def fail_power():
    open(os.path.join(folder, ".pymw_read"), "w").write("0123\\n")
result["new seal"] = said()
result["nothing"] = said()
fail_power()
result["whole"] = said()
path = os.path.join(folder, "python.exe")
before = os.stat(path)
open(path, "wb").write(bytes(before.st_size))
os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
fail_power()
result["damaged"] = said()
""",
    )
    assert result["nothing"] == ""
    assert "verified the runtime" in result["whole"]
    assert "is damaged; it is unpacked again" in result["damaged"]
    assert content(windows.runtime()) == content(runtime)


def test_what_a_server_writes_into_the_project_folder_is_not_trusted(
    windows: WindowsApplication, runtime: Path
) -> None:
    embed(windows, runtime)
    windows.run()
    result = windows.drive(
        runtime,
        RUNTIME
        + """
import winreg
def sealed():
    with winreg.OpenKey(winreg.HKEY_CURRENT_USER, "Software\\PyMW\\Seals") as key:
        return [winreg.EnumValue(key, index)[0] for index in range(winreg.QueryInfoKey(key)[1])]
said()
open(os.path.join(folder, "python310.dll"), "wb").write(b"MZ")  # which would be the first of its kind
result["added"] = said()
path = os.path.join(folder, "python.exe")
open(path, "r+b").write(b"X")
result["overwritten"] = said()
result["left alone"] = said()
# All that a genuine launcher leaves in a folder, in one where none has been yet.
other = project + " of another volunteer"
shutil.copytree(project, other)
result["copied"] = said(os.path.join(other, launcher))
result["seals"] = [len(sealed())]
shutil.rmtree(other)
shutil.rmtree(folder)
said()
result["seals"].append(len(sealed()))
""",
    )
    for change in ("added", "overwritten", "copied"):
        assert "is damaged; it is unpacked again" in result[change], change
    assert result["left alone"] == ""
    assert result["seals"] == [2, 1]
    assert content(windows.runtime()) == content(runtime)


@pytest.mark.fault("the runtime is deleted while in use")
def test_a_damaged_runtime_that_is_in_use_is_unpacked_elsewhere(
    windows: WindowsApplication, runtime: Path
) -> None:
    embed(windows, runtime, {"unused": b"x"})
    windows.run()
    result = windows.drive(
        runtime,
        f"""
folder = {windows.wine.path(windows.runtime())!r}
slot = another_slot()
launcher = subprocess.Popen(command, cwd=slot, env=dict(os.environ, TEST_WAIT="600"))
deadline = time.monotonic() + 60
while not os.path.exists(os.path.join(slot, "started.txt")) and time.monotonic() < deadline:
    time.sleep(0.02)
os.remove(folder + "\\\\unused")
result["status"] = subprocess.call(command)
result["goes on"] = launcher.poll() is None and os.path.exists(folder + "\\\\python.exe")
launcher.kill()
""",
    )
    assert result == {"status": 0, "goes on": True}
    other = windows.runtime(user_cache(windows))
    assert (other / "unused").exists()
    facts = windows.started()
    assert facts is not None and facts["executable"] == windows.wine.path(other / "python.exe")


def read_only_project(windows: WindowsApplication) -> list[str]:
    """The mounts that make the project folder read-only."""
    return [read_only(windows.project)]


def small_project(windows: WindowsApplication) -> list[str]:
    """The mounts for a disk that fills up: it is 1 MB too small, but the configuration says otherwise."""
    entry = windows.settings["payload"]
    windows.settings["payload"] = type(entry)(**{**vars(entry), "size": 1000})
    windows.configure()
    size = sum(path.stat().st_size for path in windows.project.iterdir()) + entry.size - 1_000_000
    kept = windows.root / "kept"
    shutil.copytree(windows.project, kept)
    return [
        f"mount -t tmpfs -o size={size} none '{windows.project}'",
        f"cp -r '{kept}/.' '{windows.project}'",
    ]


@pytest.mark.parametrize(
    "mounts",
    [
        pytest.param(read_only_project, marks=pytest.mark.fault("the folder for the runtime is read-only")),
        pytest.param(
            small_project, marks=pytest.mark.fault("the disk is full while the runtime is unpacked")
        ),
    ],
)
def test_where_the_project_folder_takes_no_runtime_the_user_s_cache_does(
    windows: WindowsApplication, runtime: Path, mounts: Callable[[WindowsApplication], list[str]]
) -> None:
    embed(windows, runtime)
    wine = windows.wine
    ending = f"ls '{windows.project}'"
    with leash() as held:
        prefix = wine.chroot.prefix(windows.slot, wine.environment(windows.variables()))
        before = [*mounted(*mounts(windows)), "sh", "-c", f'"$@"; status=$?; {ending}; exit $status', "sh"]
        done = subprocess.run(
            [*before, *prefix, "wine", windows.program()],
            stdin=held,
            capture_output=True,
            text=True,
            timeout=120,
            check=False,
        )
    assert windows.started() is not None, done.stderr
    assert content(windows.runtime(user_cache(windows))) == content(runtime)
    assert [name for name in done.stdout.split() if "pymw_runtime" in name and ".lock" not in name] == []


class TestManyFiles:
    pytestmark = soak.only_soaking("Wine takes minutes for so many files")

    @pytest.mark.timeout(3600)
    def test_a_hundred_thousand_files_do_not_exhaust_32_bits(
        self, windows: WindowsApplication, runtime: Path
    ) -> None:
        embed(windows, runtime, {f"Lib/site-packages/p{n // 100}/module_{n}.py": b"" for n in range(100_000)})
        # In one session: Wine loses the registry, and the runtime's seal in it, with the last program.
        starts = "result['starts'] = [subprocess.run(command, stderr=-1, check=True).stderr for _ in (1, 2)]"
        first, second = windows.drive(runtime, starts, timeout=3000)["starts"]
        assert b"unpacked" in first and b"unpacked" not in second
        assert windows.started() is not None
