"""The runtime is built from the archives that we know, wherever they come from."""

import io
import tarfile
from pathlib import Path

import pytest
from pymw_packager.errors import FormatError, UsageError
from pymw_packager.files import sha256_of
from pymw_packager.wasi import sources


@pytest.fixture
def archive(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, new_cache: Path) -> Path:
    """A source archive, under a name of the user's."""
    file = tmp_path / "downloaded (1).tgz"
    with tarfile.open(file, "w:gz") as tar:
        for name in ("thing-1.0/LICENSE", "thing-1.0/src/a.c"):
            info = tarfile.TarInfo(name)
            info.size = len(name)
            tar.addfile(info, io.BytesIO(name.encode()))
    pins = {"thing": {"package": "thing", "suite": "x", "file": "thing.tar.gz", "sha256": sha256_of(file)}}
    monkeypatch.setattr(sources, "pinned", lambda: pins)
    return file


def test_a_named_archive_is_not_fetched(archive: Path, tmp_path: Path) -> None:
    sources.take(archive)
    steps: list[str] = []
    kept = sources.archive("thing", steps.append)
    assert (kept.name, kept.read_bytes(), steps) == ("thing.tar.gz", archive.read_bytes(), [])
    sources.unpack(kept, tmp_path / "tree", lambda name: name.startswith("src/"))
    files = {path for path in (tmp_path / "tree").rglob("*") if path.is_file()}
    assert files == {tmp_path / "tree/src/a.c"}


def test_another_archive_is_refused_with_the_names_of_the_right_ones(archive: Path) -> None:
    archive.write_bytes(b"something else")
    with pytest.raises(
        UsageError, match=r"its SHA-256 is [0-9a-f]{64}, and the sources needed are thing.tar.gz"
    ):
        sources.take(archive)


def test_a_damaged_archive_is_named(tmp_path: Path) -> None:
    (tmp_path / "x.tar.xz").write_bytes(b"no archive")
    with pytest.raises(FormatError, match=r"x.tar.xz is damaged"):
        sources.unpack(tmp_path / "x.tar.xz", tmp_path)
