"""What is installed is what the target platform needs, whatever this machine is and pip is told."""

import importlib.metadata
import warnings
from pathlib import Path

import installer
import pymw_platforms
import pytest
from pymw_packager.errors import FetchError, FormatError, InterpreterError
from pymw_packager.files import sha256_of
from pymw_packager.interpreters import installation, library, markers
from pymw_packager.interpreters.runtime import Prefix

from tests.packager.interpreters import small_wheels
from tests.packager.interpreters.small_wheels import installed

pytestmark = pytest.mark.slow

WINDOWS, LINUX, MAC = "windows_x86_64", "x86_64-pc-linux-gnu", "arm64-apple-darwin"


ON_WINDOWS = 'windowish ; sys_platform == "win32"'
ON_OTHERS = 'unixoid ; sys_platform != "win32"'


@pytest.mark.parametrize(
    ("platform", "package"), [(WINDOWS, "windowish"), (LINUX, "unixoid"), (MAC, "unixoid")]
)
def test_markers_are_judged_by_the_platform(
    platform: str, package: str, wheels: Path, tmp_path: Path
) -> None:
    small_wheels.make(wheels, "server", needs=[ON_WINDOWS, ON_OTHERS, 'absent ; extra == "more"'])
    assert installed(tmp_path / "named", platform, "everywhere", ON_WINDOWS, ON_OTHERS) == {
        "everywhere",
        package,
    }
    assert installed(tmp_path / "needed", platform, "server") == {"server", package}


def test_what_only_this_machine_needs_stays_behind(wheels: Path, tmp_path: Path) -> None:
    """pip fetches it, since its wheel runs anywhere."""
    small_wheels.make(wheels, "terminal", needs=["everywhere"])
    small_wheels.make(wheels, "shell", needs=['terminal ; sys_platform != "win32"'])
    assert installed(tmp_path, WINDOWS, "shell") == {"shell"}


def test_what_an_extra_needs_comes_along(wheels: Path, tmp_path: Path) -> None:
    for_windows = 'windowish ; sys_platform == "win32" and extra == "more"'
    small_wheels.make(wheels, "server", needs=[for_windows, 'everywhere ; extra == "others"'])
    assert installed(tmp_path / "plain", WINDOWS, "server") == {"server"}
    assert installed(tmp_path / "more", WINDOWS, "server[more]") == {"server", "windowish"}


def test_a_package_finds_its_own_files_and_none_that_stayed_behind(wheels: Path, tmp_path: Path) -> None:
    files = {"searcher/tests/test_it.py": "", "searcher.libs/libsearcher.so": "", "searcher/a,b.txt": ""}
    files["searcher-1.0.data/data/lib/libdata.so"] = ""
    small_wheels.make(wheels, "searcher", files=files)
    installed(tmp_path, LINUX, "searcher")
    packages = tmp_path / LINUX / "site-packages"
    (project,) = importlib.metadata.distributions(path=[str(packages)])
    assert project.files is not None
    found = {path.as_posix() for path in project.files if ".dist-info" not in path.as_posix()}
    assert found == {
        "searcher/__init__.py",
        "searcher.libs/libsearcher.so",
        "searcher/a,b.txt",
        "../lib/libdata.so",
    }
    assert all(Path(path.locate()).is_file() for path in project.files)


def test_a_wheel_that_pip_installs_is_installed_the_same_way(wheels: Path, tmp_path: Path) -> None:
    commands = "[console_scripts]\nrun = odd:first\nrun = odd:last [more]\n[other]\na = 100%\n[other]\n"
    files = {"ODD-1.0.data/purelib/extra.py": "", "odd-1.0.dist-info/entry_points.txt": commands}
    small_wheels.make(wheels, "odd", files=files)
    assert installed(tmp_path, LINUX, "odd") == {"odd", "extra.py", "__pycache__"}
    assert "from odd import last" in (tmp_path / LINUX / "bin/run").read_text()


def test_a_wheel_s_bytecode_is_left_out_without_a_warning_or_a_filter_that_other_threads_would_see(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    wheel = small_wheels.make(tmp_path, "stale", files={"stale/__pycache__/old.cpython-311.pyc": ""})
    install, meanwhile = installer.install, []
    monkeypatch.setattr(
        installer, "install", lambda *values: (meanwhile.extend(warnings.filters), install(*values))
    )
    prefix = Prefix(tmp_path / "tree", tmp_path / "tree/lib", tmp_path / "tree/python")
    installation.unpack(wheel, pymw_platforms.load(LINUX), prefix)  # a warning is an error in tests
    assert meanwhile == warnings.filters
    assert [path.name for path in (prefix.packages / "stale").iterdir()] == ["__init__.py"]


def test_packages_are_chosen_for_the_patch_release_and_the_build_of_the_runtime(
    wheels: Path, tmp_path: Path
) -> None:
    minor, abi = library.RUNNING, f"cp{library.RUNNING.replace('.', '')}"
    needs = [f'everywhere ; python_full_version == "{minor}.9"']
    small_wheels.make(wheels, "picky", python=f">={minor}.8", needs=needs, tag=f"{abi}-{abi}-win_amd64")
    small_wheels.make(wheels, "picky", "2.0", python=f">={minor}.10")
    small_wheels.make(wheels, "picky", "3.0", tag=f"{abi}-{abi}t-win_amd64")
    assert installed(tmp_path, WINDOWS, "picky") == {"picky", "everywhere"}
    assert (tmp_path / WINDOWS / "site-packages/picky-1.0.dist-info").is_dir()


def test_a_package_that_cannot_be_imported_is_refused(wheels: Path, tmp_path: Path) -> None:
    small_wheels.make(wheels, "older", files={"older/python2.py": "print 1", "older/new.py": "x = 1"})
    installed(tmp_path, LINUX, "older")  # as pip has it: some packages carry what only others can load
    compiled = (tmp_path / LINUX / "site-packages/older/__pycache__").iterdir()
    assert sorted(path.name.partition(".")[0] for path in compiled) == ["__init__", "new"]
    small_wheels.make(wheels, "ancient", files={"ancient/__init__.py": "x = 1\nprint x"})
    with pytest.raises(InterpreterError, match=r"ancient cannot be imported by Python 3.*SyntaxError"):
        installed(tmp_path, MAC, "ancient")


def test_a_lock_file_is_good_for_every_platform(wheels: Path, tmp_path: Path) -> None:
    server = small_wheels.make(wheels, "server", needs=[ON_WINDOWS, ON_OTHERS])
    (windowish,) = wheels.glob("windowish-*")
    unixoids = " ".join(f"--hash=sha256:{sha256_of(path)}" for path in wheels.glob("unixoid-*"))
    (tmp_path / "locks").mkdir()
    (tmp_path / "locks/more.txt").write_text(
        f"windowish==1.0 ; sys_platform == 'win32' \\\n    --hash=sha256:{sha256_of(windowish)}\n"
        "    # via server\n"
    )
    lock = tmp_path / "locks/requirements.txt"
    lock.write_text(
        "# made by a tool\n--require-hashes\n-r more.txt\n"
        f"server==1.0 \\\n    --hash=sha256:{sha256_of(server)}\n"
        f"unixoid==1.0 ; sys_platform != 'win32' \\\n    {unixoids}\n"
    )
    assert installed(tmp_path, WINDOWS, "-r", str(lock)) == {"server", "windowish"}
    assert installed(tmp_path, LINUX, "-r", str(lock)) == {"server", "unixoid"}


def test_constraints_are_judged_by_the_platform_and_ask_for_nothing(wheels: Path, tmp_path: Path) -> None:
    small_wheels.make(wheels, "everywhere", "2.0")
    (tmp_path / "limits.txt").write_text("everywhere<2 ; sys_platform == 'win32'\nabsent==1\n")
    (tmp_path / "wanted.txt").write_text("-c limits.txt\neverywhere\n", encoding="utf-16")
    for platform, version in ((WINDOWS, "1.0"), (LINUX, "2.0")):
        installed(tmp_path, platform, "-r", str(tmp_path / "wanted.txt"))
        assert (tmp_path / platform / f"site-packages/everywhere-{version}.dist-info").is_dir()


def test_pips_own_constraints_are_judged_by_the_platform(
    wheels: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    small_wheels.make(wheels, "everywhere", "2.0")
    limits = tmp_path / "limits.txt"
    limits.write_text("everywhere<2 ; sys_platform == 'win32'\n")
    monkeypatch.setenv("PIP_CONSTRAINT", str(limits))
    installed(tmp_path, WINDOWS, "everywhere")
    assert (tmp_path / WINDOWS / "site-packages/everywhere-1.0.dist-info").is_dir()


@pytest.mark.parametrize(("chosen", "version"), [("1.0", "1.0"), ("1.5", "2.0")])
def test_a_version_that_was_chosen_before_is_taken_if_there_is_one(
    chosen: str, version: str, wheels: Path, tmp_path: Path
) -> None:
    small_wheels.make(wheels, "everywhere", "2.0")
    (tmp_path / "versions.txt").write_text(f"everywhere=={chosen}\nabsent==1\n")
    installed(tmp_path, LINUX, "everywhere", "-c", str(tmp_path / "versions.txt"))
    assert (tmp_path / LINUX / f"site-packages/everywhere-{version}.dist-info").is_dir()


def test_a_file_that_is_no_text_is_one_sentence(tmp_path: Path) -> None:
    (tmp_path / "wanted.txt").write_bytes(b"caf\xe9")
    with pytest.raises(FormatError, match=r"wanted\.txt is not UTF-8 text.* save it as UTF-8\.$"):
        installed(tmp_path, WINDOWS, "-r", str(tmp_path / "wanted.txt"))


@pytest.mark.parametrize(
    ("platform", "machine"),
    [(WINDOWS, "AMD64"), ("windows_intelx86", "x86"), (LINUX, "x86_64"), (MAC, "arm64")],
)
def test_the_machine_is_what_the_platforms_python_calls_it(platform: str, machine: str) -> None:
    assert markers.environment(pymw_platforms.load(platform), "3.11")["platform_machine"] == machine


SETTINGS = ["user=1", "prefix=/nowhere", "dry-run=1", "root=/nowhere", "no-deps=1", "quiet=3", "platform=any"]


@pytest.mark.parametrize("place", ["variable", "file"])
def test_pips_settings_do_not_choose_what_is_installed_or_where(
    place: str, wheels: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    small_wheels.make(wheels, "needy", needs=["everywhere"])
    if place == "file":
        (tmp_path / "pip.conf").write_text("[install]\n" + "\n".join(SETTINGS))
        monkeypatch.setenv("PIP_CONFIG_FILE", str(tmp_path / "pip.conf"))
    else:
        for name, value in (setting.split("=") for setting in SETTINGS):
            monkeypatch.setenv("PIP_" + name.upper().replace("-", "_"), value)
    assert installed(tmp_path, WINDOWS, "needy") == {"needy", "everywhere"}


def test_pips_settings_say_where_packages_are_and_which_versions_are_allowed(
    wheels: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("PIP_FIND_LINKS")
    small_wheels.make(tmp_path / "more wheels", "elsewhere")
    small_wheels.make(wheels, "everywhere", "2.0")
    (tmp_path / "limits.txt").write_text("everywhere<2\n")
    places = f"{wheels}\n    {(tmp_path / 'more wheels').as_uri()}"
    settings = f"[global]\nfind-links = {places}\n[install]\nconstraint = {tmp_path / 'limits.txt'}\n"
    (tmp_path / "pip.conf").write_text(settings)
    monkeypatch.setenv("PIP_CONFIG_FILE", str(tmp_path / "pip.conf"))
    assert installed(tmp_path, WINDOWS, "elsewhere", "everywhere") == {"elsewhere", "everywhere"}
    assert (tmp_path / WINDOWS / "site-packages/everywhere-1.0.dist-info").is_dir()


def test_what_pip_left_out_is_named(wheels: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pymw_packager.interpreters.pip.run", lambda *arguments: None)
    with pytest.raises(FetchError, match=r"left out everywhere>=1; see `pip config list`\.$"):
        installed(tmp_path, WINDOWS, "everywhere>=1")
    assert not (tmp_path / WINDOWS).exists()


def test_settings_that_pip_cannot_read_are_one_sentence(
    wheels: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "pip.conf").write_text("index-url = without a section\n")
    monkeypatch.setenv("PIP_CONFIG_FILE", str(tmp_path / "pip.conf"))
    with pytest.raises(
        FetchError, match=r"^pip cannot read its settings, see `pip config list`: .*index-url"
    ):
        installed(tmp_path, WINDOWS, "everywhere")
