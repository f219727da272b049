"""A platform gets a task only if the libraries that its packages are linked to are there."""

import json
import sys
from dataclasses import replace

import pymw_platforms
import pytest
from pymw.boinc.protocol import project_facts
from pymw_packager.errors import IncompleteError
from pymw_packager.layers import archives, pythons

from tests.layers.index import Index, came_from, install
from tests.layers.planning import FOR_LINUX, LINUX, MAC, files_for, plan
from tests.packager.programs import linked

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("quick_pip")]

FOR_MAC = "py3-none-macosx_11_0_arm64"
CORE, POOL = "fitter/core.abi3.so", "fitter/pool.abi3.so"


def library(*names, target=LINUX):
    return linked(pymw_platforms.load(target.platform), *names)


@pytest.fixture
def fitter(index, site):
    """Installs a public package for Linux with these files."""
    return lambda files: install(site, index.add("fitter", files=files, tag=FOR_LINUX))


def test_a_platform_on_which_a_package_cannot_load_is_left_out(fitter, index, caplog):
    fitter({CORE: library("libc.so.6", "libfit.so.1"), "fitter.libs/libfit.so.1": library("libgomp.so.1")})
    files = {
        CORE: library("@loader_path/libfit.dylib", "/usr/lib/libSystem.B.dylib", target=MAC),
        "fitter/libfit.dylib": library("/opt/homebrew/lib/libomp.dylib", target=MAC),
    }
    index.add("fitter", files=files, tag=FOR_MAC)
    assert list(plan(LINUX, MAC).platforms) == [LINUX.platform]
    (warning,) = caplog.messages
    assert "fitter 1.0 is linked to /opt/homebrew/lib/libomp.dylib" in warning


@pytest.mark.parametrize(
    ("content", "is_sent"),
    [
        (library("libc.so.6", "libbase.so"), True),
        (library("libc.so.6", "libhdf5.so.310"), False),
        (library("libc.so.6") + b"\0GLIBC_2.99\0", False),
    ],
    ids=["a dependency's library", "this computer's library", "a newer glibc"],
)
def test_what_was_compiled_here_travels_if_it_needs_nothing_else_of_this_computer(
    index, site, tmp_path, content, is_sent
):
    install(site, index.add("base", files={"base/libbase.so": library("libc.so.6")}, tag=FOR_LINUX))
    own = Index(tmp_path / "own")
    install(site, own.add("fitter", files={CORE: content}, tag="py3-none-linux_x86_64", needs=["base"]))
    came_from(site, "fitter", url="file:///Users/me/fitter", dir_info={})
    if is_sent:
        assert files_for(plan(LINUX), LINUX)[f"lib/{CORE}"] == content
    else:
        with pytest.raises(IncompleteError, match=r"fitter 1\.0 is compiled"):
            plan(LINUX)


def test_without_any_platform_the_task_is_refused_unless_it_may_never_import_the_package(fitter, caplog):
    fitter({"fitter/libfit.so": library("libmpi.so.40")})
    with pytest.raises(IncompleteError, match=r"linked to libmpi\.so\.40"):
        plan(LINUX)
    assert plan(LINUX, imports=[], optional=["fitter"]).platforms
    assert "cannot load fitter/libfit.so" in caplog.text


def test_an_optional_part_gets_a_warning_only_if_the_program_has_loaded_it(fitter, caplog, monkeypatch):
    fitter({CORE: library("libcuda.so.1"), POOL: library("libtbb.so.12"), "fitter/text.so": "INPUT(-lc)"})
    assert plan(LINUX).platforms
    assert not caplog.messages
    monkeypatch.setitem(sys.modules, "fitter.pool", sys)
    assert plan(LINUX).platforms
    assert f"libtbb.so.12, so tasks cannot load {POOL}" in caplog.text


def test_the_libraries_of_a_desktop_get_a_warning(fitter, caplog):
    fitter({CORE: library("libGL.so.1")})
    assert plan(LINUX).platforms
    assert "without a desktop" in caplog.text


def test_compiled_packages_bring_a_python_if_a_volunteers_may_have_other_bits(fitter, monkeypatch):
    fitter({CORE: library("libc.so.6")})
    python = pythons.PythonLayer(archives.of_files({"python": b""}), LINUX.python, ("libc.so.6",))
    monkeypatch.setattr(pythons, "layer", lambda *_: python)
    without_python = replace(LINUX, python="")
    assert plan(without_python, packages=["fitter"]).platforms[LINUX.platform].python is None
    made = plan(replace(without_python, goes_to_others=True), packages=["fitter"])
    assert made.platforms[LINUX.platform].python == python.layer
    assert made.launchers_python(LINUX.minor) == LINUX.minor  # other platforms still use the volunteer's


def test_an_app_version_without_a_usual_library_gets_a_python_that_has_it(fitter, monkeypatch):
    fitter({CORE: library("libc.so.6", "libresolv.so.2")})
    both = ("libc.so.6", "libresolv.so.2")
    python = pythons.PythonLayer(archives.of_files({"python": b""}), LINUX.python, both)
    monkeypatch.setattr(pythons, "layer", lambda *_: python)
    assert plan(replace(LINUX, libraries=both)).platforms[LINUX.platform].python is None
    earlier = replace(LINUX, libraries=("libc.so.6",))
    assert plan(earlier).platforms[LINUX.platform].python == python.layer
    python = python._replace(libraries=("libc.so.6",))
    with pytest.raises(IncompleteError, match="libresolv"):
        plan(earlier)


def test_a_project_publishes_its_libraries_where_earlier_releases_ignore_them():
    facts = project_facts.Facts(
        "pymw", (), 1, targets=(replace(LINUX, libraries=("libc.so.6", "libz.so.1")),)
    )
    assert project_facts.parse(facts.text().encode()) == facts
    (published,) = json.loads(facts.text())["targets"]
    assert set(published) == {"platform", "python", "is_lean", "takes_layers", "packages"}
