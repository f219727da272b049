"""How numpy's own build tells us what to compile."""

from pathlib import Path

from pymw_packager.wasi.numpy import prepared


def test_a_command_s_flags_name_no_folder_of_this_machine(tmp_path: Path) -> None:
    command = (
        f"python -m ziglang cc -Inumpy/x.p -I{tmp_path}/build/meson_cpu -I{tmp_path}/python "
        "-target wasm32-wasi -fPIC -Wall -std=c11 -O3 -DNDEBUG -MD -MF x.d -o x.o -c ../numpy/x.c"
    )
    flags = ["-Inumpy/x.p", "-I./meson_cpu", "-I../python", "-std=c11", "-O3", "-DNDEBUG"]
    assert list(prepared._flags(command, tmp_path)) == flags
