"""The repository has the module and the program that its sources make."""

from pathlib import Path

import pytest
from pymw_packager.errors import FormatError
from pymw_packager.progress import Progress
from pymw_packager.wasi import built, library, licences, module, native
from pymw_platforms import load

from tests.bench.soak import SOAKING


@pytest.mark.soak
@pytest.mark.only_if(SOAKING or not built.is_current(), reason="else these sources have made it")
def test_the_sources_make_the_same_module_and_licences_in_another_cache(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    module.compiled((), Progress(), tmp_path / "pymw.wasm")
    assert built.unpacked().read_bytes() == (tmp_path / "pymw.wasm").read_bytes(), "run make programs"
    assert built.LICENCES.read_bytes() == licences.build((), Progress()).read_bytes()


@pytest.mark.soak
def test_the_sources_make_the_same_program(tmp_path: Path) -> None:
    platform, wasm = load(built.PLATFORM), built.unpacked()
    kept = built.program(platform, wasm)
    assert kept is not None, "run make programs"
    if SOAKING:
        native.compiled(platform, wasm, Progress(), tmp_path / "program")
        assert kept.read_bytes() == (tmp_path / "program").read_bytes(), "run make programs"


@pytest.mark.soak
def test_the_sources_make_the_same_library() -> None:
    kept = built.standard_library(built.unpacked())
    assert kept is not None, "run make programs"
    if SOAKING:
        made = library.build(built.unpacked(), (), Progress())
        assert kept.read_bytes() == made.read_bytes(), "run make programs"


def test_a_damaged_module_is_a_sentence(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    content = bytearray(built.MODULE.read_bytes())
    content[1000] ^= 1
    monkeypatch.setattr(built, "MODULE", tmp_path / "pymw.wasm.zst")
    built.MODULE.write_bytes(content)
    with pytest.raises(FormatError, match="is damaged; install PyMW again"):
        built.unpacked()
