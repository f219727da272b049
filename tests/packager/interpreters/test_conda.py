"""Runtimes for the 64-bit platforms, made of conda-forge's packages."""

import functools
import http.server
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pymw_platforms
import pytest
from pymw_packager import app_version, interpreters, payload, tools
from pymw_packager.errors import FetchError, FormatError, InterpreterError
from pymw_packager.executables.missing_libraries import LibrarySearch
from pymw_packager.files import sha256_of
from pymw_packager.interpreters import library, wheels
from pymw_packager.interpreters.conda import channel, condarc, parts, targets
from pymw_packager.progress import Progress
from pymw_packager.recipes import Recipe

from scripts import pin_pythons
from tests.support.soak import SOAKING, only_soaking

pytestmark = pytest.mark.slow

LINUX = pymw_platforms.load("x86_64-pc-linux-gnu")
PLATFORMS = [platform for platform in pymw_platforms.all_platforms() if platform.interpreter == "conda"]


def quiet(step: str) -> None:
    """Show nothing."""


def test_every_python_is_pinned_for_every_platform() -> None:
    assert {platform.name for platform in PLATFORMS} == set(targets.TARGETS)
    for name in (*targets.TARGETS, "windows_intelx86"):
        pinned = channel.pinned(name).items()
        pythons = [(minor, pin.version) for minor, pins in pinned for pin in pins if pin.package == "python"]
        assert all(version.startswith(f"{minor}.") for minor, version in pythons)
        assert [minor for minor, _ in pythons if minor not in pin_pythons.NEW_MINORS] == list(
            pin_pythons.MINORS
        )
    assert dict(pythons) == wheels.releases(), "the library is of the interpreter's release"


@pytest.mark.soak
@pytest.mark.parametrize("minor", pin_pythons.MINORS if SOAKING else [library.RUNNING])
@pytest.mark.parametrize("name", targets.TARGETS if SOAKING else ["windows_x86_64"])
def test_a_python_has_all_libraries_that_its_system_lacks(name: str, minor: str) -> None:
    platform = pymw_platforms.load(name)
    python = parts.python(platform, minor, quiet)
    search = LibrarySearch(platform)
    programs = [
        file for file in python.folder.rglob("*.*") if {".so", ".pyd", ".dll", ".dylib"} & {*file.suffixes}
    ]
    for file in programs:
        search.add(file.name, file.read_bytes())
    assert len(programs) > 20
    assert (list(search.missing()), search.damaged) == ([], [])


@only_soaking("compiles a library for each")
@pytest.mark.parametrize("minor", pin_pythons.MINORS)
def test_any_version_is_built_without_a_python_of_that_version(
    minor: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(payload, "LEVEL", 1)
    recipe = Recipe(platform=LINUX, version="1.00", python_version=minor, requirements=("numpy",))
    assert (app_version.build(recipe, tmp_path, Progress()).python or "").startswith(f"{minor}.")


def test_a_version_that_is_not_pinned_is_one_sentence_naming_those_that_are(tmp_path: Path) -> None:
    with pytest.raises(InterpreterError, match=r"has Python 3\.10, 3\.11, .* not 3\.2; choose one with"):
        interpreters.build(LINUX, "auto", "3.2", [], tmp_path / "runtime", quiet)
    assert list(tmp_path.iterdir()) == []


def test_a_newer_python_than_all_pinned_ones_gets_the_newest(monkeypatch: pytest.MonkeyPatch) -> None:
    windows = pymw_platforms.load("windows_intelx86")
    monkeypatch.setattr(parts, "sys", SimpleNamespace(version_info=SimpleNamespace(major=3, minor=15)))
    assert (parts.usual_minor(LINUX, quiet), parts.usual_minor(windows, quiet)) == ("3.15", "3.14")


@pytest.mark.parametrize(
    ("name", "library_name"),
    [("windows_x86_64", "msvcp140_1.dll"), ("arm64-apple-darwin", "lib/libomp.dylib")],
)
def test_a_python_has_what_onnxruntime_and_lightgbm_expect(name: str, library_name: str) -> None:
    assert (parts.python(pymw_platforms.load(name), library.RUNNING, quiet).folder / library_name).is_file()


def test_no_part_of_glibc_that_a_wheel_may_use_comes_from_the_system() -> None:
    python = parts.python(LINUX, library.RUNNING, quiet)
    names = [
        "libresolv.so.2",  # psycopg2's
        "libanl.so.1",
        "libnsl.so.1",
        "libutil.so.1",
        "librt.so.1",
        "libmvec.so.1",
        "libatomic.so.1",
        "libstdc++.so.6",
    ]
    code = f"import ctypes; [ctypes.CDLL(name) for name in {names}]; print(open('/proc/self/maps').read())"
    command: list[str | Path] = [python.folder / "python", "-E", "-c", code]
    mapped = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    libraries = {word for word in mapped.split() if ".so" in word}
    assert set(names) <= {Path(path).name for path in libraries}
    assert [path for path in libraries if not path.startswith(str(python.folder))] == []


def test_a_drivers_library_is_found_by_the_library_path_but_replaces_none_of_ours(tmp_path: Path) -> None:
    python = parts.python(LINUX, library.RUNNING, quiet)
    (tmp_path / "libdriver.so.1").write_bytes((python.folder / "lib/libatomic.so.1").read_bytes())
    (tmp_path / "libc.so.6").write_bytes(b"damaged")
    command: list[str | Path] = [
        python.folder / "python",
        "-c",
        "import ctypes; ctypes.CDLL('libdriver.so.1')",
    ]
    subprocess.run(command, env={"LD_LIBRARY_PATH": str(tmp_path)}, check=True)


def test_the_python_in_the_cache_runs_as_it_is() -> None:
    python = parts.python(LINUX, library.RUNNING, quiet)
    code = "import ctypes, platform, ssl, sqlite3; print(platform.python_version())"
    command: list[str | Path] = [python.folder / "python", "-E", "-c", code]
    assert subprocess.run(command, capture_output=True, text=True, check=True).stdout == f"{python.version}\n"


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """An empty home folder and cache, with the tools that read settings."""
    tools.load("pyyaml", "yaml", quiet)
    tools.load("py-rattler", "rattler", quiet)
    tools.load("packageurl-python", "packageurl", quiet)
    for name in ("CONDA_CHANNEL_ALIAS", "CONDARC", "MAMBA_ROOT_PREFIX", "XDG_CONFIG_HOME", "PIXI_HOME"):
        monkeypatch.delenv(name, raising=False)
    for name in ("CONDA_PREFIX", "CONDA_EXE", "CONDA_ROOT"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    return tmp_path


@pytest.fixture
def pin(home: Path) -> channel.Pin:
    """A file in the folder `served/conda-forge`."""
    file = home / "served/conda-forge/noarch/tiny-1.0-0.conda"
    file.parent.mkdir(parents=True)
    file.write_bytes(b"a package")
    return channel.Pin(f"noarch/{file.name}", sha256_of(file))


@pytest.fixture
def mirror(home: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """The address of a server of the folder `served`."""
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=str(home / "served"))
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        yield f"http://127.0.0.1:{server.server_address[1]}"
        server.shutdown()
        thread.join()


@pytest.mark.parametrize(
    ("file", "text"),
    [
        (".condarc", "channel_alias: {mirror}/"),
        (".condarc", "channel_alias: {disk}"),
        (".condarc", "custom_channels:\r\n  conda-forge: {mirror}"),
        (".config/conda/condarc", "channels: [defaults, '{mirror}/conda-forge/']"),
        (".mambarc", "mirrored_channels:\n  conda-forge: ['{mirror}/gone', '{mirror}/conda-forge']"),
        (".pixi/config.toml", "[mirrors]\n'{usual}' = ['{mirror}/conda-forge']"),
    ],
)
def test_the_users_mirror_is_used(file: str, text: str, home: Path, pin: channel.Pin, mirror: str) -> None:
    (usual,) = channel.addresses({}, quiet)
    (home / file).parent.mkdir(parents=True, exist_ok=True)
    (home / file).write_text(text.format(mirror=mirror, usual=usual, disk=(home / "served").as_uri()))
    assert usual not in channel.addresses(condarc.settings(), quiet)
    (fetched,) = channel.fetch([pin], quiet)
    assert fetched.read_bytes() == b"a package"
    assert channel.fetch([pin], pytest.fail) == [fetched], "it was kept"


def test_conda_s_search_path_is_followed_and_merged(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    variables = {
        "CONDA_EXE": "base/bin/conda",
        "XDG_CONFIG_HOME": "xdg",
        "CONDA_PREFIX": "env",
        "CONDARC": "own",
    }
    for name, path in variables.items():
        monkeypatch.setenv(name, str(home / path))
    files = ["base/.condarc", "base/condarc.d/a.yml", "base/condarc.d/b.yaml", "xdg/conda/condarc"]
    files += [".config/conda/condarc.d/a.yml", ".conda/condarc", ".condarc", "env/.condarc", "own"]
    for file in [*files, "base/condarc.d/a.yml.bak"]:
        (home / file).parent.mkdir(parents=True, exist_ok=True)
        (home / file).write_text(
            f"channel_alias: {file}\nchannels: [{file}, all]\ncustom_channels:\n  {file}: 1\n"
            f"ssl_verify: {file}  #!final\n"
        )
    settings = condarc.settings()
    assert (settings["channel_alias"], settings["ssl_verify"]) == ("own", files[0])
    assert settings["channels"][: len(files) + 1] == ["own", "all", *reversed(files[:-1])]
    assert list(settings["custom_channels"])[-len(files) :] == files


def test_without_settings_the_solvers_address_is_known_without_the_solver(
    home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    usual = tools.load("py-rattler", "rattler").Channel(channel.NAME).base_url.rstrip("/")
    monkeypatch.delitem(sys.modules, "rattler")
    assert channel.addresses({}, pytest.fail) == [usual], "nothing is installed into the empty cache"
    assert "rattler" not in sys.modules


def test_the_solver_is_asked_if_the_program_has_an_old_packageurl(
    home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    usual = channel.addresses({}, quiet)
    monkeypatch.setattr("packageurl.contrib.purl2url.get_download_url", lambda purl: None)
    assert channel.addresses({}, quiet) == usual


@pytest.mark.parametrize("variables", [(), ("XDG_CONFIG_HOME", "PIXI_HOME", "RATTLER_HOME")])
def test_each_file_in_which_the_solver_looks_for_pixis_mirrors_is_known(
    variables: tuple[str, ...], home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in variables:
        monkeypatch.setenv(name, str(home / name))
    searched = tools.load("py-rattler", "rattler").Config.config_search_paths("pixi")
    assert searched and {path for path, _ in searched} <= set(channel.pixi_files())


def test_a_file_with_another_hash_is_refused_without_showing_a_password(
    home: Path, pin: channel.Pin, mirror: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("CONDA_CHANNEL_ALIAS", mirror.replace("//", "//me:secret@"))
    with pytest.raises(FetchError, match=r"from http://me:\*\*\*@.*/tiny.* has SHA-256 .* name a mirror"):
        channel.fetch([pin._replace(sha256="0" * 64)], quiet)
    assert not [path for path in (home / "cache").rglob("*") if path.is_file()]


@pytest.mark.parametrize(
    ("proxy", "cause"),
    [
        ("", r"failed: the connection was refused.* CONDA_CHANNEL_ALIAS\.$"),
        ("odd", r"cannot be downloaded: all_proxy does not name an HTTP proxy: set http_proxy to one"),
    ],
)
def test_a_mirror_that_cannot_be_reached_gets_the_cause(
    proxy: str, cause: str, pin: channel.Pin, closed_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("CONDA_CHANNEL_ALIAS", closed_url)
    monkeypatch.setenv("all_proxy", proxy and closed_url.replace("http", proxy))
    with pytest.raises(FetchError, match=rf"{closed_url}/.* {cause}"):
        channel.fetch([pin], quiet)


def test_settings_that_cannot_be_read_are_named(home: Path, pin: channel.Pin) -> None:
    (home / ".condarc").write_text("channels: [")
    with pytest.raises(FormatError, match=r"\.condarc is not a valid file"):
        channel.fetch([pin], quiet)
