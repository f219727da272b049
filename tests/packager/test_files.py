"""Errors name the folder that they are about, and how to choose another."""

import errno
import os
import shutil
import sys
import tempfile
from pathlib import Path
from types import SimpleNamespace

import pytest
from pymw_packager.errors import StorageError
from pymw_packager.files import error_context
from pymw_packager.layers import store


def test_a_full_temporary_folder_is_not_taken_for_the_output(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    temporary = tmp_path / "temporary"
    temporary.mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(temporary))
    free = {temporary: 0}
    monkeypatch.setattr(shutil, "disk_usage", lambda path: SimpleNamespace(free=free.get(path, 1 << 30)))
    with (
        pytest.raises(StorageError, match=rf"{temporary} cannot be written: .* in the variable TMPDIR\.$"),
        error_context(tmp_path, "written"),
    ):
        raise OSError(errno.ENOSPC, "No space left on device")
    free = {tmp_path: 0}
    removed = tmp_path / "work" / "runtime"  # by the step that has failed
    with pytest.raises(StorageError, match=r"choose another --output\.$"), error_context(removed, "written"):
        raise OSError(errno.ENOSPC, "No space left on device")


@pytest.mark.skipif(sys.platform != "linux", reason="other systems have their caches elsewhere")
@pytest.mark.parametrize("number", [errno.EROFS, errno.EACCES])
def test_a_read_only_home_is_mended_by_the_variable_that_the_error_names(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, number: int
) -> None:
    home, mkdir = tmp_path / "home", os.mkdir
    home.mkdir()

    def refuse_in_home(path: Path, mode: int) -> None:  # root may write everywhere
        if Path(path).parent == home:
            raise OSError(number, os.strerror(number), str(path))
        mkdir(path, mode)

    monkeypatch.setattr(os, "mkdir", refuse_in_home)
    monkeypatch.setenv("HOME", str(home))
    monkeypatch.delenv("XDG_CACHE_HOME", raising=False)
    with pytest.raises(StorageError, match=r"\.cache cannot be written: .* variable XDG_CACHE_HOME\.$"):
        store.remember("key", 1)
    with pytest.raises(StorageError, match=r"choose another directory\.$"), error_context(home, "written"):
        (home / "apps").mkdir()
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "scratch"))
    store.remember("key", 1)
    assert store.recall("key") == 1
