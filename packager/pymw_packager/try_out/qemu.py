"""Runs Linux programs of another processor in qemu-user, without root.

`qemu-aarch64 LAUNCHER` is not enough: QEMU leaves it to the kernel to start the launcher's Python. So QEMU is
registered with the kernel (binfmt_misc), only for a new user namespace, which Linux allows since 6.7.
"""

import shutil
import struct
from pathlib import Path

from pymw_platforms import Platform

from pymw_packager.executables import elf
from pymw_packager.try_out.process import Runner

NAME = "QEMU"
_PROCESSORS = {"amd64": "x86_64", "i386": "i386", "arm64": "aarch64", "armhf": "arm"}  # by Debian's names
# All of an ELF header's beginning counts, except the system's byte and the type's last bit.
_MASK = b"\xff" * 7 + b"\0" + b"\xff" * 8 + b"\xfe\xff\xff\xff"
_LITTLE_ENDIAN, _ELF_VERSION, _EXECUTABLE = 1, 1, 2
_ARM_LOADER_ADDRESS = 4 << 20
_REGISTER = """
folder=/proc/sys/fs/binfmt_misc
mount -t binfmt_misc binfmt_misc $folder && printf %s "$0" >$folder/register && exec "$@"
"""


def program_name(platform: Platform) -> str:
    """Return the name of the QEMU for a Linux platform."""
    return f"qemu-{_PROCESSORS[str(platform.debian_architecture)]}"


def program(platform: Platform) -> Path | None:
    """Return the installed QEMU for a Linux platform."""
    name = program_name(platform)
    path = shutil.which(f"{name}-static") or shutil.which(name)
    return Path(path).absolute() if path else None


def binfmt_rule(platform: Platform, emulator: Path) -> str:
    """Return the line that makes the kernel give a platform's programs to an emulator."""
    identity = struct.pack("4s3B9x", b"\x7fELF", platform.bits // 32, _LITTLE_ENDIAN, _ELF_VERSION)
    header = identity + struct.pack("<2H", _EXECUTABLE, platform.executable_machine)
    return f":pymw:M::{_escaped(header)}:{_escaped(_MASK)}:{emulator}:F"


def _escaped(data: bytes) -> str:
    return "".join(f"\\x{byte:02x}" for byte in data)


def runner(platform: Platform, emulator: Path) -> Runner:
    """Return the way to start a platform's programs in an emulator."""
    namespace = ["unshare", "--user", "--map-root-user", "--mount"]
    return Runner(NAME, [*namespace, "sh", "-c", _REGISTER, binfmt_rule(platform, emulator)])


def move_loader(platform: Platform, tree: Path) -> bool:
    """Keep QEMU from loading an unpacked runtime's loader over its Python; return whether it was changed.

    On 32-bit ARM, newer QEMUs such as Debian 13's put the loader at an address that Debian's Python needs,
    which no kernel does. They round it down to the loader's alignment, and take 0 for "anywhere".
    """
    loader = tree / "lib/ld.so"
    if platform.debian_architecture != "armhf" or not loader.is_file():
        return False
    loader.write_bytes(elf.aligned(loader.read_bytes(), 2 * _ARM_LOADER_ADDRESS, loader.name))
    return True
