"""On Windows: files that a virus scanner holds, other users' folders, and programs that are not Python."""

import os
import shutil
import sys
from pathlib import Path

import pytest
from pymw_packager import worker_archive

from tests.launcher.windows import WindowsApplication, application_in, embed, install_python
from tests.support.require import require
from tests.support.wine import Wine

OLD = "import sys\nsys.version_info = (2, 7, 18, 'final', 0)\n"


def test_a_file_that_a_scanner_holds_is_not_taken_for_damage(
    windows: WindowsApplication, runtime: Path
) -> None:
    embed(windows, runtime)
    code = """
import glob, threading
kernel32 = ctypes.windll.kernel32
kernel32.CreateFileW.restype = ctypes.c_void_p
subprocess.check_call(command)
names = glob.glob(os.path.dirname(command[0]) + "/pymw_runtime_*")
folder = [name for name in names if os.path.isdir(name)][0]
then = time.time() - 7200
os.utime(folder + "/.pymw_read", (then, then))
read, nobody_else, existing = 0x80000000, 0, 3
held = kernel32.CreateFileW(folder + "/LICENSE.txt", read, nobody_else, None, existing, 0, None)
result["held"] = held != ctypes.c_void_p(-1).value
release = threading.Timer(0.5, kernel32.CloseHandle, [ctypes.c_void_p(held)])
release.start()
result["said"] = subprocess.run(command, stderr=-1).stderr.decode()
"""
    found = windows.drive(runtime, code)
    assert found["held"]
    assert "verified the runtime" in found["said"] and "damaged" not in found["said"]


def test_a_runtime_that_another_user_has_planted_is_not_used(
    windows: WindowsApplication, runtime: Path
) -> None:
    require(os.getuid() == 0, "root, to make another user's folder")
    embed(windows, runtime)
    (windows.slot / "init_data.xml").unlink()
    everybody_s = windows.wine.c / "everybody"
    everybody_s.mkdir()
    code = """
os.environ.pop("LOCALAPPDATA", None)
os.environ["TEMP"] = "C:\\\\everybody"
done = subprocess.run(command, stderr=-1)
result["ended"], result["said"] = done.returncode, done.stderr.decode()
"""
    found = windows.drive(runtime, code)
    (folder,) = everybody_s.iterdir()
    assert found["ended"] == 0 and f"unpacked {windows.settings['payload'].name} in" in found["said"]
    assert windows.runtime(folder).is_dir()
    os.chown(folder, 65534, 65534)
    found = windows.drive(runtime, code)
    assert found["ended"] == 206 and "belongs to another user" in found["said"]


@pytest.mark.fault("letters that are not ASCII in paths")
def test_a_python_2_is_not_used_if_its_code_page_cannot_spell_the_folder(wine: Wine, runtime: Path) -> None:
    old = install_python(runtime, wine.c / "old")
    (old / "Lib" / "site-packages").mkdir(parents=True, exist_ok=True)
    (old / "Lib" / "site-packages" / "sitecustomize.py").write_text(OLD)
    install_python(runtime, wine.c / "Python25")
    chosen = []
    for name in ("BOINC", "Programme 日本"):
        windows = application_in(wine, wine.c / name)
        windows.path = [wine.path(old)]
        done = windows.run("--explain")
        chosen.append(done.stdout.splitlines()[-1])
    assert chosen == ["choice: C:\\old\\python.exe", "choice: C:\\Python25\\python.exe"]
    assert "it is 2.7, which cannot open files in a folder with these letters" in done.stdout


def test_the_python_install_manager_is_not_started(windows: WindowsApplication, runtime: Path) -> None:
    manager = windows.wine.c / "PyManager"
    manager.mkdir()
    for name in ("python.exe", "pymanager.exe"):
        shutil.copy2(runtime / "python.exe", manager / name)
    windows.path = [windows.wine.path(manager)]
    shown = windows.run("--explain").stdout
    assert "C:\\PyManager\\python.exe  it is the Python install manager, which may download one" in shown


def test_a_task_has_no_folders_that_other_programs_have_registered(wine: Wine, runtime: Path) -> None:
    python = install_python(runtime, wine.c / "embedded")
    (wine.c / "others").mkdir()
    key = "HKCU\\Software\\Python\\PythonCore\\{}.{}-32\\PythonPath\\others".format(*sys.version_info[:2])
    wine.set_registry(key, "", "C:\\others")
    archive = wine.c / "worker.zip"
    archive.write_bytes(worker_archive.build()[1])
    # What a task's process does first of all.
    code = (
        "import sys; sys.path[0] = sys.argv[1]; before = sys.path[:]\n"
        "from pymw_worker.task_process import confinement; confinement.use_own_packages()\n"
        "gone = [path for path in before if path not in sys.path]\n"
        "print('C:\\\\others' in before, 'C:\\\\others' in gone, len(sys.path) > 2)"
    )
    done = wine.run([wine.path(python / "python.exe"), "-s", "-c", code, wine.path(archive)])
    assert done.stdout.split("\n")[0].strip() == "True True True", done.stderr
