"""What the launcher leaves in a slot on Windows: nothing that the client would follow, or could not enter.

Wine shows a link of Linux's as a junction while its target exists. It cannot remove the link itself: it
removes the target instead, if that is empty. So a link to an empty folder shows that links are removed, and
one to a full folder shows that they are not followed.
"""

import shutil
import stat
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.launcher.windows import application_in, install_python
from tests.support.chroot import Chroot
from tests.support.wine import Wine

ROOT = Path(__file__).parents[2]
# When the links appear, and which process is then killed.
ENDINGS = ("before the start", "worker", "launcher")
# The slot of the worker's own removal of folders.
REMOVED = "removed"
TO_FULL_FOLDER = ["full", "within/full", "within/λ"]
LINKS = ("link", "pymw_task/link", "pymw_task/λ/λ", "pymw_task/closed/link")
DRIVER = """
def wait_for(condition):
    deadline = time.monotonic() + 100
    while not condition():
        assert time.monotonic() < deadline, condition
        time.sleep(0.02)
def has_started():
    return os.path.exists("started.txt") and open("started.txt").read().endswith("}")
def is_freed():
    try:
        os.remove("pymw_claim")
    except PermissionError:
        return False
    return True
def make_links(slot):
    os.rename("C:/later/" + slot, "C:/targets/" + slot)
def links():
    found = [os.path.join(folder, name) for folder, names, _ in os.walk(".") for name in names]
    found = [path for path in found if ctypes.windll.kernel32.GetFileAttributesW(path) & 0x400]
    return [path[2:].replace(os.sep, "/") for path in found]
os.environ["TEST_WAIT"] = "600"
own_slot = os.getcwd()
for ending in ENDINGS:
    os.chdir(os.path.join(own_slot, "..", ending))
    if ending == "before the start":
        make_links(ending)
    launcher = subprocess.Popen(command)
    wait_for(has_started)
    if ending != "before the start":
        make_links(ending)
    result[ending] = {"while it runs": len(links())}
    os.kill(launcher.pid if ending == "launcher" else eval(open("started.txt").read())["pid"], 9)
    launcher.wait()
    wait_for(is_freed)
    result[ending]["afterwards"] = links()
os.chdir(own_slot)

sys.path.insert(0, "C:/worker")
from pymw_worker.supervisor import workspace
make_links(REMOVED)
for name in ("link", "pymw_task", "full", "within"):
    try:
        workspace.remove(os.path.join("..", REMOVED, name))
    except OSError:  # Wine removes no folder that has had a link
        pass
os.chdir(os.path.join("..", REMOVED))
result[REMOVED] = links()
os.chdir(own_slot)
"""


@dataclass(frozen=True)
class Aftermath:
    """The slots, the targets of their links, and what was seen inside Windows, each by the slot's name."""

    slots: Path
    targets: Path
    seen: dict


def plant(slot, targets, later):
    """Fill a slot with links. They are invisible until the folder `later` is renamed to `targets`."""
    for number, name in enumerate(LINKS):
        (later / str(number)).mkdir(parents=True)
        link(slot / name, targets / str(number))
    (slot / "pymw_task/closed").chmod(0o300)
    (later / "full/λ").mkdir(parents=True)
    (later / "full/thesis.txt").write_text("the only copy")
    (later / "full/λ").chmod(0o500)
    for name in TO_FULL_FOLDER:
        link(slot / name, targets / "full")
    (slot / "init_data.xml").write_text("<app_init_data/>")


def link(path, target):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.symlink_to("/" + target.as_posix())


@pytest.fixture(scope="module")
def aftermath(chroot: Chroot, runtime: Path) -> Iterator[Aftermath]:
    with chroot.folder() as folder:
        wine = Wine.create(chroot, folder / "windows")
        windows = application_in(wine, wine.c / "BOINC")
        install_python(runtime, wine.c / "Python25")
        shutil.copytree(ROOT / "worker", wine.c / "worker")
        targets = wine.c / "targets"
        targets.mkdir()
        for name in (*ENDINGS, REMOVED):
            inside = (targets / name).relative_to(chroot.path)
            plant(windows.slot.with_name(name), inside, wine.c / "later" / name)
        seen = windows.drive(runtime, f"ENDINGS, REMOVED = {ENDINGS}, {REMOVED!r}\n{DRIVER}", timeout=400)
        yield Aftermath(windows.slot.parent, targets, seen)


@pytest.mark.parametrize("ending", ENDINGS)
def test_links_to_folders_are_removed(aftermath, ending):
    seen = aftermath.seen[ending]
    assert sorted(seen["afterwards"]) == TO_FULL_FOLDER
    assert seen["while it runs"] == len(TO_FULL_FOLDER) + (0 if ending == "before the start" else len(LINKS))


def test_the_worker_removes_links_with_its_folders(aftermath):
    assert sorted(aftermath.seen[REMOVED]) == TO_FULL_FOLDER


@pytest.mark.parametrize("slot", [*ENDINGS, REMOVED])
def test_no_link_is_followed(aftermath, slot):
    full = aftermath.targets / slot / "full"
    assert sorted(path.name for path in full.iterdir()) == ["thesis.txt", "λ"]
    assert stat.S_IMODE((full / "λ").stat().st_mode) == 0o500


@pytest.mark.parametrize("ending", ENDINGS)
def test_a_closed_folder_gets_the_permissions_of_the_slot(aftermath, ending):
    closed = aftermath.slots / ending / "pymw_task/closed"
    assert closed.stat().st_mode & stat.S_IRWXU == stat.S_IRWXU
