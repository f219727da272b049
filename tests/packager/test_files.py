"""Errors name the folder that they are about, and how to choose another."""

import errno
import shutil
import tempfile
from pathlib import Path
from types import SimpleNamespace

import pytest
from pymw_packager.errors import StorageError
from pymw_packager.files import error_context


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
