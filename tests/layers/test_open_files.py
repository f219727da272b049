"""Preparing packages removes and renames no open file: Windows would refuse that with WinError 32."""

import os
from contextlib import suppress
from pathlib import Path

import pymw_platforms
import pytest

from tests.layers.index import install
from tests.layers.planning import FOR_LINUX, FOR_WINDOWS, LINUX, WINDOWS, packages_for, plan
from tests.packager.programs import linked

pytestmark = pytest.mark.slow


def open_paths():
    """Return the paths of this process's open files, which include the mapped ones."""
    paths = []
    for descriptor in Path("/proc/self/fd").iterdir():
        with suppress(OSError):  # the listing's own descriptor
            paths.append(descriptor.readlink())
    return [path for path in paths if path.is_file()]


@pytest.fixture
def refused(monkeypatch):
    """The open files that were removed or renamed, themselves or with their folder."""
    found = []

    def watched(function):
        def call(path, *args, **keywords):
            folder = f"/proc/self/fd/{keywords['dir_fd']}" if keywords.get("dir_fd") else ""
            whole = Path(folder, os.fsdecode(path)).resolve()
            found.extend(file for file in open_paths() if file.is_relative_to(whole))
            return function(path, *args, **keywords)

        return call

    for name in ("unlink", "remove", "rename", "replace"):
        monkeypatch.setattr(os, name, watched(getattr(os, name)))
    return found


@pytest.mark.parametrize("stated", [False, True], ids=["installed", "stated"])
def test_no_wheel_is_open_when_its_folder_goes(index, site, refused, tmp_path, stated):
    compiled = {"fitter/core.abi3.so": linked(pymw_platforms.load(LINUX.platform), "libc.so.6")}
    install(site, index.add("fitter", files=compiled, tag=FOR_LINUX, needs=["helper"]), index.add("helper"))
    index.add("fitter", tag=FOR_WINDOWS, needs=["helper"])
    requirements = tmp_path / "requirements.txt"
    requirements.write_text("fitter\n")

    made = plan(LINUX, WINDOWS, file=requirements if stated else None)

    assert packages_for(made, WINDOWS) == {"fitter-1.0", "helper-1.0"}
    assert refused == []
    assert [path for path in open_paths() if path.is_relative_to(tmp_path)] == [], "the cache is swept later"
