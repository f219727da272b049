"""Pythons that Windows hides or does not start, and folders that old programs know badly."""

import shutil
from pathlib import Path

import pytest

from tests.launcher.embedded import leftovers
from tests.launcher.pythons import NOT_THIS
from tests.launcher.windows import WindowsApplication, application_in, embed, install_python, user_cache
from tests.support.wine import Wine


def choice(windows: WindowsApplication) -> str:
    """Return what the launcher would start."""
    return windows.run("--explain").stdout.splitlines()[-1].removeprefix("choice: ")


def test_a_semicolon_in_a_quoted_entry_of_path_belongs_to_the_folder(
    windows: WindowsApplication, runtime: Path
) -> None:
    python = install_python(runtime, windows.wine.c / "tools; more" / "Python 3")
    code = f"""
os.environ["PATH"] = 'C:\\\\nothing;"{{}}";'.format({windows.wine.path(python)!r}) + os.environ["PATH"]
result["said"] = subprocess.run(command, stdout=-1, text=True).stdout
"""
    said = windows.drive(runtime, code, "--explain")["said"]
    # What it is does not matter here: in such a folder, Python itself does not find all of its modules.
    assert "\nC:\\tools; more\\Python 3\\python.exe  " in said


KEY = "HKCU\\Software\\Python\\{}\\3.11\\InstallPath"


def test_the_registry_may_name_variables(windows: WindowsApplication, runtime: Path) -> None:
    install_python(runtime, windows.wine.c / "windows-python")
    value = "%SystemDrive%\\windows-python"
    windows.wine.set_registry(KEY.format("PythonCore"), "", value, "REG_EXPAND_SZ")
    assert choice(windows).lower() == "c:\\windows-python\\python.exe"


def test_a_program_that_was_moved_is_found_by_its_folder_in_the_registry(
    windows: WindowsApplication, runtime: Path
) -> None:
    install_python(runtime, windows.wine.c / "moved")
    windows.wine.set_registry(KEY.format("PythonCore"), "ExecutablePath", "C:\\before\\python.exe")
    windows.wine.set_registry(KEY.format("PythonCore"), "", "C:\\moved\\")
    assert choice(windows) == "C:\\moved\\python.exe"


# Which file of the payload does not fit this Windows, what in it is changed, and what is said then. Windows 7
# lacks the library of the first, as the Pythons of today find out.
PATHS = b"api-ms-win-core-path-l1-1-0.dll"
SPOILED = {
    "a missing DLL": ("python3*[0-9].dll", PATHS, PATHS.replace(b"path", b"none"), "(error 126)"),
    "no program": ("python.exe", b"MZ", b"ZZ", "(error 193)"),
}


@pytest.mark.parametrize("what", SPOILED)
def test_a_python_that_windows_does_not_start_is_replaced_by_an_installed_one(
    windows: WindowsApplication, runtime: Path, what: str
) -> None:
    pattern, before, after, reason = SPOILED[what]
    spoiled = windows.wine.c / "spoiled"
    shutil.copytree(runtime, spoiled)
    (path,) = spoiled.glob(pattern)
    content = path.read_bytes()
    assert before in content
    path.write_bytes(content.replace(before, after))
    windows.settings["prefer"] = "embedded"
    embed(windows, spoiled)
    done = windows.run()
    assert (done.returncode, windows.started()) == (206, None)
    assert "failed to start the Python of " in done.stderr and reason in done.stderr.splitlines()[-2]
    python = install_python(runtime, windows.wine.c / "Python25")
    done = windows.run()
    facts = windows.started()
    assert facts is not None, done.stderr
    assert facts["executable"] == windows.wine.path(python / "python.exe")
    assert leftovers(windows.project) == [] and not windows.runtime().exists()


def test_a_payload_that_does_not_start_is_not_unpacked_at_each_start(
    windows: WindowsApplication, runtime: Path
) -> None:
    windows.add_payload({"python.exe": b"MZ, but no program"}, NOT_THIS, "python.exe")
    windows.configure()
    windows.under_client()
    code = "result['said'] = [subprocess.run(command, stderr=-1).stderr for _ in range(2)]"
    first, second = windows.drive(runtime, code, "--python", NOT_THIS)["said"]
    assert b"(error 193)" in first and b"(error 193)" in second
    (refused, *_) = windows.project.glob("*.refused")
    assert "(error 193)" in refused.read_text()


@pytest.mark.parametrize(
    ("folder", "is_deep"),
    [
        pytest.param("Данные", False, marks=pytest.mark.fault("letters that are not ASCII in paths")),
        # 240 characters; Windows starts no program from a runtime below it.
        pytest.param(
            "x" * 117 + "/" + "y" * 117, True, marks=pytest.mark.fault("paths of more than 260 characters")
        ),
    ],
)
def test_a_python_is_unpacked_and_runs_whatever_the_project_folder(
    wine: Wine, runtime: Path, folder: str, is_deep: bool
) -> None:
    windows = application_in(wine, wine.c / "B", folder)
    windows.settings["prefer"] = "embedded"
    embed(windows, runtime)
    done = windows.run()
    facts = windows.started()
    assert facts is not None, done.stderr
    assert "failed" not in done.stderr
    place = user_cache(windows) if is_deep else windows.project
    assert facts["executable"] == wine.path(windows.runtime(place) / "python.exe")
