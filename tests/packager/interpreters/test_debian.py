"""Runtimes for Linux, which bring their C library, and Debian's packages for 32 bits."""

import functools
import hashlib
import http.server
import re
import shutil
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pymw_platforms
import pytest
from pymw_packager import interpreters
from pymw_packager.debian import apt, choice
from pymw_packager.errors import FetchError, InterpreterError, MissingToolError
from pymw_packager.executables import elf, machine_types
from pymw_packager.interpreters import Runtime, debian, expected_libraries, fixed_paths
from pymw_packager.interpreters import runtime as runtime_files

from tests.packager.interpreters import probing
from tests.packager.programs import linked
from tests.support.chroot import Chroot
from tests.support.require import require
from tests.support.soak import only_soaking

pytestmark = pytest.mark.slow


def check_in_nothing(runtime: Runtime, bits: int, root: Chroot) -> None:
    """Check a runtime on a system that has a kernel, devices, and not one file."""
    folder = probing.copy(runtime, root.path)
    facts = probing.check(
        lambda argv: root.run(argv, timeout=120),
        root.inside(folder / "python"),
        "/probe.py",
        runtime,
        system="linux",
        bits=bits,
    )
    assert facts["prefix"] == "/a runtime"
    assert all(path.startswith("/a runtime/lib/python3") for path in facts["path"][1:]), facts["path"]


def test_the_64_bit_one_runs_where_there_is_no_c_library(
    x86_64_runtime: Runtime, empty_chroot: Chroot
) -> None:
    check_in_nothing(x86_64_runtime, 64, empty_chroot)


def test_the_32_bit_one_runs_where_there_is_no_c_library(i686_runtime: Runtime, empty_chroot: Chroot) -> None:
    check_in_nothing(i686_runtime, 32, empty_chroot)


def test_it_uses_its_own_libraries_where_the_system_has_others(x86_64_runtime: Runtime) -> None:
    code = "import ssl, sqlite3; print(open('/proc/self/maps').read())"
    command: list[str | Path] = [x86_64_runtime.folder / "python", "-E", "-c", code]
    environment = {"LANG": "de_DE.UTF-8", "PATH": "/usr/bin:/bin"}
    maps = subprocess.run(command, env=environment, capture_output=True, text=True, check=True).stdout
    mapped = set(re.findall(r"(/\S+\.so\S*)", maps))
    assert mapped
    assert {path for path in mapped if not path.startswith(str(x86_64_runtime.folder))} == set()


def test_libraries_can_extend_the_standard_library_s_docstrings(x86_64_runtime: Runtime) -> None:
    """sciris does so when it is imported. pdb joins its own, if they are strings."""
    code = "import pdb, pathlib, json; 'More' + pathlib.Path.__doc__ + json.__doc__ + json.loads.__doc__"
    subprocess.run([x86_64_runtime.folder / "python", "-E", "-c", code], check=True, timeout=60)


def test_a_processor_without_sse4_gets_the_systems_c_library(x86_64_runtime: Runtime) -> None:
    old = ["qemu-x86_64", "-cpu", "qemu64"]  # the default of many virtual machines
    require(shutil.which(old[0]), "QEMU (apt-get install qemu-user)")
    code = "import decimal, ctypes, hashlib, lzma, sqlite3, ssl; print(open('/proc/self/maps').read())"
    # QEMU emulates only the first program, and not the one that this becomes; so try each.
    for program in ("python", "bin/python"):
        command = [*old, str(x86_64_runtime.folder / program), "-E", "-c", code]
        done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
        assert done.returncode == 0, done.stderr
        assert re.search(r" /(usr/)?lib\S*/libc\.so\.6", done.stdout)
        assert f"{x86_64_runtime.folder}/lib/libssl" in done.stdout


def test_everything_that_something_is_linked_to_travels_once(
    x86_64_runtime: Runtime, i686_runtime: Runtime
) -> None:
    for runtime, name in ((x86_64_runtime, "x86_64-pc-linux-gnu"), (i686_runtime, "i686-pc-linux-gnu")):
        platform = pymw_platforms.load(name)
        files = [path for path in runtime.folder.rglob("*") if path.is_file()]
        programs = [path for path in files if machine_types.machines(path)]
        assert all(machine_types.fits(machine_types.machines(path), platform) for path in programs)
        links = {path: elf.links(path.read_bytes(), path.name) for path in programs}
        loader = Path(links[runtime.folder / "bin/python"].loader).name
        libraries = {path.name for path in (runtime.folder / "lib").rglob("lib*.so*")}
        needed = {name for link in links.values() for name in link.needed} - {loader}
        for_wheels = set(expected_libraries.of("linux"))
        if platform.bits == 32:  # glibc has no libmvec there
            for_wheels.remove("libmvec.so.1")
        assert libraries == needed | for_wheels
        assert not [path for path in runtime.folder.rglob("*") if path.is_symlink()]


def test_a_version_that_the_distribution_lacks_is_one_sentence_naming_the_one_it_has(tmp_path: Path) -> None:
    platform = pymw_platforms.load("i686-pc-linux-gnu")
    with pytest.raises(
        InterpreterError, match=r"have Python 3\.\d+ for i686.*, not 3\.2; use --python-version"
    ):
        interpreters.build(platform, "auto", "3.2", [], tmp_path / "runtime", lambda step: None)
    assert list(tmp_path.iterdir()) == []


def test_without_debians_tools_it_says_what_is_missing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(MissingToolError, match=r"has no apt .*--debian-mirror URL"):
        platform = pymw_platforms.load("i686-pc-linux-gnu")
        interpreters.build(platform, "auto", None, [], tmp_path / "runtime", lambda step: None)


def test_without_a_network_and_a_cache_it_says_so(
    closed_url: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    for name in ("http_proxy", "https_proxy"):
        monkeypatch.setenv(name, closed_url)
    with pytest.raises(FetchError, match=r"failed: the connection.*; check the network.* apt's sources\.$"):
        platform = pymw_platforms.load("i686-pc-linux-gnu")
        interpreters.build(platform, "auto", None, [], tmp_path / "runtime", lambda step: None)
    assert not (tmp_path / "runtime").exists()


def test_what_was_fetched_once_is_not_fetched_again_and_64_bits_need_no_apt(
    x86_64_runtime: Runtime, closed_url: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("http_proxy", "https_proxy"):
        monkeypatch.setenv(name, closed_url)
    monkeypatch.setenv("PATH", str(tmp_path))
    platform = pymw_platforms.load("x86_64-pc-linux-gnu")
    again = interpreters.build(platform, "auto", None, [], tmp_path / "runtime", lambda step: None)
    old, new = (
        {path.relative_to(folder): path.read_bytes() for path in folder.rglob("*") if path.is_file()}
        for folder in (x86_64_runtime.folder, again.folder)
    )
    assert old == new
    shutil.rmtree(again.folder)


@pytest.fixture
def source(tmp_path: Path) -> Iterator[apt.Apt]:
    """apt with one package, "tiny", of an index that has SHA-512 beside SHA-256, as Ubuntu's have."""
    if not shutil.which("apt-get"):
        pytest.skip("apt-get is missing")
    package, index = tmp_path / "package", tmp_path / "served"
    (package / "DEBIAN").mkdir(parents=True)
    control = "Package: tiny\nVersion: 1\nArchitecture: all\nMaintainer: A <a@example.org>\nDescription: x\n"
    (package / "DEBIAN" / "control").write_text(control)
    index.mkdir()
    deb = index / "tiny_1_all.deb"
    subprocess.run(["dpkg-deb", "--build", package, deb], check=True, capture_output=True)
    hashes = "".join(
        f"{name}: {hashlib.new(name.lower(), deb.read_bytes()).hexdigest()}\n"
        for name in ("SHA256", "SHA512")
    )
    facts = f"Filename: ./{deb.name}\nSize: {deb.stat().st_size}\n{hashes}"
    (index / "Packages").write_text(control + facts)
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=str(index))
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        thread = threading.Thread(target=server.serve_forever)
        thread.start()
        sources = tmp_path / "sources.list"
        sources.write_text(f"deb [trusted=yes] http://127.0.0.1:{server.server_address[1]} ./\n")
        created = apt.Apt("amd64", tmp_path / "state")
        created._options += [f"-oDir::Etc::sourcelist={sources}", "-oDir::Etc::sourceparts=/dev/null"]
        created._options += ["-oAcquire::http::Proxy=false"]
        yield created
        server.shutdown()
        thread.join()


def test_packages_are_fetched_whatever_hash_apt_prints(
    source: apt.Apt, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.chdir(tmp_path / "served")  # apt skips a file that is already in the current folder
    source.refresh()
    (fetched,) = source.fetch(["tiny"])
    assert fetched.read_bytes() == (tmp_path / "served" / "tiny_1_all.deb").read_bytes()
    (tmp_path / "served" / "tiny_1_all.deb").unlink()
    assert source.fetch(["tiny"]) == [fetched], "it was kept"


def test_a_dead_source_matters_only_if_a_package_is_missing(source: apt.Apt, tmp_path: Path) -> None:
    sources, index = tmp_path / "sources.list", tmp_path / "served" / "Packages"
    sources.write_text(sources.read_text() + sources.read_text().replace(" ./", " old-ppa/"))
    needy = index.read_text().replace("Package: tiny", "Package: needy\nDepends: libelsewhere1")
    index.write_text(f"{index.read_text()}\n{needy}")
    source.refresh()
    assert [package.name for package in source.closure(["tiny"])] == ["tiny"]
    for name in ("absent", "needy"):
        with pytest.raises(FetchError, match=f"{name} for amd64, perhaps because .*could not fetch") as error:
            source.closure([name])
        assert error.value.can_pass
    (tmp_path / "served" / "old-ppa").mkdir()
    revived = needy.replace("needy\nDepends: libelsewhere1", "libelsewhere1\nSection: libs")
    (tmp_path / "served" / "old-ppa" / "Packages").write_text(revived)
    source.refresh()
    assert [package.name for package in source.closure(["needy"])] == ["needy", "libelsewhere1"]
    with pytest.raises(InterpreterError, match="sources lack absent"):
        source.closure(["absent"])


def test_a_source_that_lacks_a_package_is_one_sentence_that_names_it() -> None:
    source = apt.for_architecture("i386")
    assert source.has("zlib1g") and not source.has("libnothing0")
    assert [package.name for package in source.available(["zlib1g", "libnothing0"])] == ["zlib1g"]
    with pytest.raises(InterpreterError, match=r"sources lack libnothing0 for i386; add a source"):
        source.show(["zlib1g", "libnothing0"])


@pytest.mark.parametrize(
    ("named", "file", "is_needed"),
    [
        ("/usr/share/openbabel", "usr/share/openbabel/3.1.1/types.txt", True),
        ("/usr/lib/i386-linux-gnu/openbabel", "usr/lib/i386-linux-gnu/openbabel/smilesformat.so", True),
        ("/usr/lib/i386-linux-gnu/blas", "usr/lib/i386-linux-gnu/blas/libblas.so.3", False),
        ("/usr/share/locale", "usr/share/locale/de/openbabel.mo", False),
        ("/usr/share/fonts", "usr/share/openbabel/types.txt", False),
    ],
)
def test_a_library_needs_the_directories_that_it_names_and_debian_fills(
    tmp_path: Path, named: str, file: str, is_needed: bool
) -> None:
    (tmp_path / file).parent.mkdir(parents=True)
    (tmp_path / file).touch()
    program = b"/usr/share/absent\0?" + named.encode() + b"\0"
    assert fixed_paths.needed_directory(program, tmp_path) == (named if is_needed else None)


def test_a_module_that_wraps_a_library_with_plug_ins_is_refused(tmp_path: Path) -> None:
    """Debian's packages of openbabel, as far as they matter."""
    platform = pymw_platforms.load("i686-pc-linux-gnu")
    plug_ins = "usr/lib/i386-linux-gnu/openbabel/3.1.1"
    files = {
        "usr/lib/python3/dist-packages/openbabel/_openbabel.so": linked(platform, "libopenbabel.so.7"),
        "usr/lib/libopenbabel.so.7": linked(platform) + f"/{plug_ins}\0".encode(),
        f"{plug_ins}/smilesformat.so": linked(platform),
        "DEBIAN/control": b"Package: tiny\nVersion: 1\nArchitecture: all\nMaintainer: A\nDescription: x\n",
    }
    for name, content in files.items():
        runtime_files.write(tmp_path / "package" / name, content)
    deb = tmp_path / "openbabel.deb"
    subprocess.run(["dpkg-deb", "--build", tmp_path / "package", deb], check=True, capture_output=True)
    source = SimpleNamespace(fetch=lambda names: [deb] if "python3-openbabel" in names else [])
    system = debian.System(source, tmp_path / "system", tmp_path / "runtime")
    with pytest.raises(InterpreterError, match=f"Debian's openbabel needs /{plug_ins} at a fixed path"):
        system.install_modules(["python3-openbabel"], tmp_path / "runtime/packages", "3.11")


def test_a_package_is_found_although_debian_names_it_after_its_module() -> None:
    source = apt.for_architecture("i386")
    names = debian._debian_names(source, ["Scikit_Learn", *debian.MODULES], debian._default(source))
    assert names[0] == "python3-sklearn"


def test_packages_that_read_data_at_fixed_paths_are_refused() -> None:
    source = apt.for_architecture("i386")
    for name, data in (("python3-pyproj", "proj-data"), ("python3-matplotlib", "python-matplotlib-data")):
        with pytest.raises(InterpreterError, match=f"{name} needs {data} at a fixed path.*; leave out"):
            debian._without_data(source.closure([name]), [name])
    usual = ["python3-numpy", "python3-pandas", "python3-scipy"]
    assert set(usual) < set(debian._without_data(source.closure(usual), usual))


@only_soaking("fetches the indexes of another release")
def test_it_is_built_from_the_sources_of_debian_13(
    empty_chroot: Chroot, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its OpenSSL needs libzstd, which Python's packages do not name, and this machine has another Python."""
    targets = [
        "apt-get",
        "indextargets",
        "--format",
        "$(ORIGIN) $(SUITE) $(REPO_URI)",
        "Created-By: Packages",
    ]
    listed = subprocess.run(targets, capture_output=True, text=True, check=True).stdout
    site = re.findall(r"^Debian \w+ (\S+)", listed, re.MULTILINE)[0]
    keyring = "/usr/share/keyrings/debian-archive-keyring.gpg"
    (tmp_path / "sources.list").write_text(f"deb [signed-by={keyring}] {site} trixie main\n")
    source = apt.Apt("i386", tmp_path / "state")
    source._options += [
        f"-oDir::Etc::sourcelist={tmp_path}/sources.list",
        "-oDir::Etc::sourceparts=/dev/null",
    ]
    source.refresh()
    monkeypatch.setattr(choice, "for_python", lambda *_: source)
    platform = pymw_platforms.load("i686-pc-linux-gnu")
    made = interpreters.build(platform, "auto", None, [], empty_chroot.path / "runtime", lambda step: None)
    assert made.minor == "3.13"
    done = empty_chroot.run(["/runtime/python", "-E", "-c", "import hashlib, lzma, sqlite3, ssl, uuid"])
    assert done.returncode == 0, done.stderr


def test_damaged_indexes_are_not_taken_for_ones_without_the_package(source: apt.Apt, tmp_path: Path) -> None:
    source.refresh()
    (index,) = (tmp_path / "state" / "lists").glob("*Packages*")
    index.write_text("Version: 1\n")
    with pytest.raises(InterpreterError, match=r"^apt cannot read its indexes in .*; remove that directory"):
        source.has("tiny")
