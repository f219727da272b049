"""The repository has the modules, the libraries and the program that its sources make."""

import shutil
from pathlib import Path

import pytest
from pymw_packager.errors import FormatError
from pymw_packager.progress import Progress
from pymw_packager.wasi import built, library, licences, module, native
from pymw_packager.wasi.facts import PACKAGES
from pymw_platforms import load

from tests.support.soak import SOAKING

each_variant = pytest.mark.parametrize("packages", built.VARIANTS, ids=["plain", *PACKAGES])


@pytest.fixture(scope="module")
def another_cache(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Empty at first. The variants share it, because both have all of CPython."""
    return tmp_path_factory.mktemp("cache")


@pytest.mark.soak
@pytest.mark.timeout(3600)
@each_variant
def test_the_sources_make_the_same_module_and_licences_in_another_cache(
    packages: tuple[str, ...], another_cache: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert built.is_current(packages), "run make programs"
    if SOAKING:
        monkeypatch.setenv("XDG_CACHE_HOME", str(another_cache))
        module.compiled(packages, Progress(), tmp_path / "made")
        assert built.unpacked(packages).read_bytes() == (tmp_path / "made").read_bytes(), "run make programs"
        assert built.LICENCES.read_bytes() == licences.build(PACKAGES, Progress()).read_bytes()


@pytest.mark.soak
def test_the_sources_make_the_same_program(tmp_path: Path) -> None:
    platform, wasm = load(built.PLATFORM), built.unpacked()
    kept = built.program(platform, wasm)
    assert kept is not None, "run make programs"
    if SOAKING:
        native.compiled(platform, wasm, Progress(), tmp_path / "program")
        assert kept.read_bytes() == (tmp_path / "program").read_bytes(), "run make programs"


@pytest.mark.soak
@each_variant
def test_the_sources_make_the_same_library(packages: tuple[str, ...]) -> None:
    kept = built.standard_library(packages)
    assert kept is not None, "run make programs"
    if SOAKING:
        made = library.build(built.unpacked(packages), packages, Progress())
        assert kept.read_bytes() == made.read_bytes(), "run make programs"


def test_a_damaged_module_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    copy = Path(shutil.copy(built.stored(built.MODULE), tmp_path))
    content = bytearray(copy.read_bytes())
    content[1000] ^= 1
    copy.write_bytes(content)
    monkeypatch.setattr(built, "FOLDER", tmp_path)
    with pytest.raises(FormatError, match="is damaged; install PyMW again"):
        built.unpacked()
