"""A task gets a package as the program has it, or PyMW says how it differs."""

import os
import subprocess
import sys

import pytest
from pymw.tasks.options import HERE
from pymw_packager import downloader
from pymw_packager.errors import IncompleteError
from pymw_packager.layers import needs, reported
from pymw_packager.layers.planner import Planner
from pymw_packager.layers.public_index import PublicIndex
from pymw_packager.layers.wanted import Request
from pymw_packager.warn_once import WarnOnce

from tests.layers.index import Index, install
from tests.layers.planning import FOR_LINUX, FOR_WINDOWS, LINUX, WINDOWS, files_for, packages_for, plan

pytestmark = [pytest.mark.usefixtures("quick_pip", "index", "site"), pytest.mark.slow]


def test_a_file_that_was_put_into_a_package_travels_once_the_package_is_named(index, site, caplog):
    install(
        site, index.add("fitter", tag=FOR_LINUX), index.add("extension", files={"fitter/extension.py": ""})
    )
    index.add("fitter", tag=FOR_WINDOWS)
    (site / "fitter/models").mkdir()
    (site / "fitter/models/large.bin").write_text("weights")
    (site / "fitter/.env").write_text("TOKEN=1")
    assert "lib/fitter/models/large.bin" not in files_for(plan(LINUX), LINUX)
    (warning,) = caplog.messages
    assert "fitter/.env, fitter/models/large.bin. If" in warning and warning.endswith('packages=["fitter"]')
    request = Request(HERE, packages=("fitter",))
    before = needs.identities(request)
    for content in ("weights", "better weights"):
        (site / "fitter/models/large.bin").write_text(content)
        made = plan(LINUX, WINDOWS, packages=["fitter"])
        for target in (LINUX, WINDOWS):
            assert files_for(made, target)["lib/fitter/models/large.bin"] == content.encode()
            assert "lib/fitter/.env" not in files_for(made, target)
    assert "tasks also get what was put into fitter after its installation: fitter/models" in caplog.text
    assert needs.identities(request) != before


UPGRADE = """
import pathlib, shutil, sys
site = pathlib.Path(sys.argv[1])
sys.path.insert(0, str(site))

def install(version):
    shutil.rmtree(site, ignore_errors=True)
    for folder in ("solver", f"solver-{version}.dist-info"):
        (site / folder).mkdir(parents=True)
    (site / "solver/__init__.py").write_text(f"__version__ = '{version}'\\ndef run(): return {version}")

install("1.0")
for step in sys.argv[2].split():
    install("2.10") if step == "upgrade" else __import__(step)
import pymw, solver
with pymw.Master(max_workers=1) as master:
    master.submit(solver.run).result(60)
"""


@pytest.mark.parametrize(
    ("steps", "is_stale"),
    [
        ("pymw solver upgrade", True),
        ("solver pymw upgrade", True),
        ("solver upgrade pymw", True),
        ("pymw upgrade solver", False),
        ("upgrade solver pymw", False),
    ],
)
def test_a_package_that_is_upgraded_under_the_program_gets_a_warning(tmp_path, steps, is_stale):
    command = [sys.executable, "-c", UPGRADE, str(tmp_path / "site-packages"), steps]
    done = subprocess.run(command, capture_output=True, text=True, check=True, timeout=120)
    assert ("The program still runs solver 1.0" in done.stderr) == is_stale, done.stderr


@pytest.mark.parametrize("page", ["one wheel", "whole release"])
def test_another_platform_gets_no_withdrawn_wheel(index, site, page):
    install(site, index.add("fitter", tag=FOR_LINUX))
    index.add("fitter", tag=FOR_WINDOWS)
    file = index.folder / "fitter/index.html"
    withdrawn = '.whl"' if page == "whole release" else 'amd64.whl"'
    file.write_text(file.read_text().replace(withdrawn, f'{withdrawn} data-python=">=3" data-yanked'))
    assert (WINDOWS.platform in plan(LINUX, WINDOWS).platforms) == (page == "whole release")


def test_the_index_gets_as_much_time_as_pip_gives_it(monkeypatch):
    monkeypatch.delenv("PIP_DEFAULT_TIMEOUT", raising=False)
    for setting, seconds in (("90", 90), ("1", downloader.SILENCE)):
        monkeypatch.setenv("PIP_TIMEOUT", setting)
        public = PublicIndex()
        assert public._connected()._http.timeout.read == seconds
        public.close()


# On a volunteer's word.


def test_a_reported_package_must_be_on_pypi_itself(index, site, tmp_path, monkeypatch):
    hosted = Index(tmp_path / "secret-token")
    monkeypatch.setenv("PIP_INDEX_URL", hosted.folder.as_uri())
    install(site, hosted.add("fitter"), hosted.add("namesake"), hosted.add("public", tag=FOR_LINUX))
    hosted.add("public", tag=FOR_WINDOWS, files={"public/patch.py": "the lab's"})
    index.add("namesake", files={"namesake/other.py": ""}, version="2.0")
    index.add("public", tag=FOR_LINUX)
    index.add("public", tag=FOR_WINDOWS)
    names = ["fitter", "namesake", "public"]
    assert reported.Catalogue().not_public(names) == ["fitter", "namesake"]
    # An earlier program may have remembered them.
    made = Planner(HERE, str, WarnOnce()).plan(Request(HERE, reported=tuple(names)), [LINUX, WINDOWS])
    assert packages_for(made, LINUX) == packages_for(made, WINDOWS) == {"public-1.0"}
    assert "lib/public/patch.py" not in files_for(made, WINDOWS)
    monkeypatch.setenv("PYMW_PYPI_MIRROR", os.environ["PIP_INDEX_URL"])
    assert reported.Catalogue().not_public(names) == []


@pytest.mark.parametrize("is_edited", [False, True])
def test_an_edited_script_is_not_public(index, tmp_path, site, is_edited):
    wheel = index.add("aligner", files={"aligner-1.0.data/scripts/align": "#!python\nprint('aligned')\n"})
    command = [sys.executable, "-m", "pip", "install", "--quiet", "--target", str(site), str(wheel)]
    assert subprocess.run(command, check=False).returncode == 0
    script = site / "bin/align"
    assert sys.executable in script.read_text()
    if is_edited:
        script.write_text(script.read_text() + "PASSWORD = 'secret'\n")
    assert reported.Catalogue().not_public(["aligner"]) == (["aligner"] if is_edited else [])


def install_patched(name, index, site):
    modules = {f"{name}/{module}.py": module for module in "abcdefg"}
    index.add(name, files=modules)
    patches = {f"{name}/c.py": "patched", f"{name}/b.py": "patched"}
    install(site, Index(site.parent / "patched").add(name, files=modules | patches))


def test_tasks_get_the_index_s_setuptools_for_the_one_of_debian_s_venv(index, site, caplog):
    install_patched("setuptools", index, site)
    (site / "setuptools/d.py").write_text("patched after its RECORD was written")
    assert files_for(plan(LINUX, imports=["setuptools"]), LINUX)["lib/setuptools/b.py"] == b"b"
    assert "tasks get the index's build" in caplog.text


def test_the_refusal_of_a_private_variant_names_the_first_file_that_differs(index, site):
    install_patched("fitter", index, site)
    reason = "fitter/b.py differs from the index's fitter 1.0"
    with pytest.raises(IncompleteError, match=reason):
        plan(LINUX)
    catalogue = reported.Catalogue()
    assert (catalogue.not_public(["fitter"]), catalogue.difference("fitter")) == (["fitter"], reason)


def test_bytecode_below_pythonpycacheprefix_is_not_a_file_of_the_package(index, site, tmp_path):
    install(site, index.add("fitter"))
    bytecode = tmp_path / "prefix/site/fitter/__init__.cpython-311.pyc"
    bytecode.parent.mkdir(parents=True)
    bytecode.write_bytes(b"compiled")
    with (site / "fitter-1.0.dist-info/RECORD").open("a") as record:
        record.write(f"{os.path.relpath(bytecode, site)},,\n")  # as pip lists it
    names = files_for(plan(LINUX), LINUX)
    assert "lib/fitter/__init__.py" in names and not any(name.endswith(".pyc") for name in names)
