"""Equal sources give equal bytes in every folder, and are compiled once."""

import shutil
from pathlib import Path

import pytest
from pymw_packager.errors import PackagerError
from pymw_packager.progress import Progress
from pymw_packager.wasi import compiler, native
from pymw_packager.wasi.compiler import Unit
from pymw_platforms import Platform, all_platforms, load

from tests.support.soak import only_soaking

MAIN = '#include "other.h"\nconst char *name(void) { return __FILE__ __DATE__ + OTHER; }\n'
HOST = """
extern fn name() [*:0]const u8;
pub fn main() u8 {
    return name()[0];
}
"""
UNITS = [Unit("main.c"), Unit("sub/second.c", ("-Isub",))]


def sources(folder: Path) -> Path:
    (folder / "sub").mkdir(parents=True)
    (folder / "main.c").write_text(MAIN)
    (folder / "main.zig").write_text(HOST)
    (folder / "other.h").write_text("#define OTHER 1\n")
    (folder / "sub/second.c").write_text(
        "#include <third.h>\nconst char *second(void) { return __FILE__; }\n"
    )
    (folder / "sub/third.h").write_text("")
    return folder


def program(folder: Path, platform: Platform) -> bytes:
    objects = compiler.compile_units(folder, UNITS, native.target(platform), "compiling", Progress())
    compiler.build_program(folder, "main.zig", objects, native.host_flags(platform), folder / "program.exe")
    return (folder / "program.exe").read_bytes()


OTHERS = ("x86_64-pc-linux-gnu", "windows_x86_64", "aarch64-unknown-linux-gnu", "arm64-apple-darwin")


@pytest.mark.slow
@pytest.mark.parametrize(
    "name",
    [pytest.param(name, marks=only_soaking("compiles libc")) for name in ("windows_intelx86", *OTHERS)],
)
def test_two_folders_and_caches_give_the_same_bytes(name: str, new_cache: Path, tmp_path: Path) -> None:
    platform = load(name)
    first = program(sources(tmp_path / "one"), platform)
    shutil.rmtree(new_cache / "wasi")
    second = program(sources(tmp_path / "a longer name" / "two"), platform)
    assert first == second
    assert str(tmp_path).encode() not in first


@pytest.mark.slow
def test_only_what_includes_a_changed_file_is_compiled_again(new_cache: Path, tmp_path: Path) -> None:
    folder = sources(tmp_path / "sources")

    def compiled() -> list[Path]:
        return compiler.compile_units(folder, UNITS, ("-target", "wasm32-wasi"), "compiling", Progress())

    first = compiled()
    assert compiled() == first
    (folder / "other.h").write_text("#define OTHER 2\n")
    main, second = compiled()
    assert (main != first[0], second == first[1]) == (True, True)
    (folder / "sub/third.h").write_text("#define THIRD\n")
    assert compiled()[1] != second


def test_a_mistake_in_the_sources_is_named(new_cache: Path, tmp_path: Path) -> None:
    folder = sources(tmp_path / "sources")
    (folder / "main.c").write_text("int one(void) { return nothing; }\n")
    with pytest.raises(PackagerError, match=r"main.c could not be compiled: .*nothing"):
        program(folder, load("x86_64-pc-linux-gnu"))


@pytest.mark.parametrize("platform", all_platforms(), ids=str)
def test_x86_programs_compute_with_sse2(platform: Platform) -> None:
    """The older x87 unit rounds differently."""
    assert "-mcpu=i686" not in native.target(platform)
