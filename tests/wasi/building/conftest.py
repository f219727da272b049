"""A cache of our own, so that tests build what they look at, with the C libraries that zig has."""

from pathlib import Path

import pytest
from pymw_packager.zig import zig_cache


@pytest.fixture
def new_cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The empty cache folder of another user."""
    compiled = zig_cache()
    compiled.mkdir(parents=True, exist_ok=True)
    folder = tmp_path / "cache"
    (folder / "pymw").mkdir(parents=True)
    monkeypatch.setattr("platformdirs.user_cache_dir", lambda *args, **settings: str(folder / "pymw"))
    monkeypatch.setattr("platformdirs.user_cache_path", lambda *args, **settings: folder / "pymw")
    (folder / "pymw" / "zig").symlink_to(compiled)
    return folder / "pymw"
