"""The python3.dll that packages with the stable ABI are linked to on Windows."""

import struct
from pathlib import Path

import pytest
from pymw_packager import native_programs
from pymw_packager.errors import FormatError
from pymw_packager.executables import pe_filter
from pymw_packager.interpreters import Runtime, stable_abi

from tests.packager.interpreters import probing
from tests.support.wine import Wine

LOADED = """
import ctypes, sys
library = ctypes.PyDLL("python3.dll")
library.Py_GetVersion.restype = ctypes.c_char_p
assert library.Py_GetVersion().decode() == sys.version
assert ctypes.addressof(ctypes.c_char.in_dll(library, "PyLong_Type")) == id(int)
print("the same Python")
"""


def write_module(runtime: Path, text: bytes) -> None:
    module = runtime / "Lib/site-packages/module.pyd"
    module.parent.mkdir(parents=True, exist_ok=True)
    module.write_bytes(text)


def test_it_leads_to_the_functions_and_data_of_the_python_that_runs(
    windows_runtime: Runtime, wine: Wine
) -> None:
    folder = probing.copy(windows_runtime, wine.c)
    write_module(folder, b"linked to python3.dll")
    stable_abi.install(folder / "Lib/site-packages", folder, windows_runtime.minor)
    done = wine.run([wine.path(folder / "python.exe"), "-E", "-c", LOADED])
    assert done.stdout.strip() == "the same Python", done.stderr
    made = (folder / "python3.dll").read_bytes()
    assert pe_filter.restored(pe_filter.stored(made)) == made


def test_it_travels_only_with_packages_that_ask_for_it(tmp_path: Path) -> None:
    write_module(tmp_path, b"linked to python311.dll")
    stable_abi.install(tmp_path / "Lib/site-packages", tmp_path, "3.11")
    assert not (tmp_path / "python3.dll").exists()


@pytest.mark.parametrize("name", ["windows_intelx86", "windows_x86_64", "windows_arm64"])
def test_it_is_of_the_same_format_as_other_programs_of_the_platform(name: str) -> None:
    program = native_programs.launcher(name).read_bytes()
    assert _format(stable_abi.forwarder(program, "python311")) == _format(program)


def _format(program: bytes) -> tuple[int, int]:
    """The machine, and whether its addresses have 32 or 64 bits."""
    (start,) = struct.unpack_from("<I", program, 0x3C)
    machine, magic = struct.unpack_from("<4xH18xH", program, start)
    return machine, magic


@pytest.mark.parametrize("library", [b"", b"MZ" + bytes(500), b"\xff" * 500])
def test_a_damaged_library_is_one_sentence(library: bytes) -> None:
    with pytest.raises(FormatError, match=r"^python311\.dll is not a readable Windows program \(.*\.$"):
        stable_abi.forwarder(library, "python311")
