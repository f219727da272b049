"""Systems of other people: Debian's releases of any architecture, unpacked into a folder."""

import shutil
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from pymw_packager.locks import locked
from pymw_packager.try_out import qemu
from pymw_platforms import load

from tests.support.chroot import ENVIRONMENT, Chroot, can_be_root
from tests.support.require import require
from tests.support.wine import TEMPLATE, Wine

ROOT = Path(__file__).parents[2]

# BOINC's platforms, and Debian's architecture for each; for a Windows, that of a Debian whose Wine runs it.
LINUX = {
    "x86_64-pc-linux-gnu": "amd64",
    "i686-pc-linux-gnu": "i386",
    "aarch64-unknown-linux-gnu": "arm64",
    "arm-unknown-linux-gnueabihf": "armhf",
}
WINDOWS = {"windows_x86_64": "amd64", "windows_intelx86": "i386"}
WINE_FOLDER = "usr/lib/x86_64-linux-gnu/wine"

# The platforms that QEMU emulates, by Debian's name of their architecture.
FOREIGN = {architecture: load(name) for name, architecture in LINUX.items() if architecture.startswith("arm")}

# Started as root of a new user namespace, in which a foreign processor's programs can be registered for only
# the processes of this namespace. It ends as the leash of tests.support.chroot does.
_LEASH = r"""
exec 3<&0 </dev/null
(cat <&3 >/dev/null; kill -KILL -1) &
exec 3<&-
root=$1 folder=$2 rule=$3
shift 3
mount -t binfmt_misc binfmt_misc "$root/sys" && printf %s "$rule" >"$root/sys/register" &&
mount -t proc proc "$root/proc" && mount --rbind /dev "$root/dev" || exit 125
unshare --root="$root" --wd="$folder" "$@"
"""


@dataclass(frozen=True)
class Foreign(Chroot):
    """A root for another processor, which QEMU emulates. rule: how the kernel knows its programs."""

    rule: str

    def prefix(self, folder: Path, environment: Mapping[str, str] | None = None) -> list[str]:
        variables = [f"{name}={value}" for name, value in (environment or ENVIRONMENT).items()]
        spaces = ["--user", "--map-root-user", "--mount", "--pid", "--fork", "--kill-child"]
        about = [str(self.path), self.inside(folder), self.rule]
        return ["env", "-i", *variables, "unshare", *spaces, "sh", "-c", _LEASH, "sh", *about]


def debian(suite: str, architecture: str, *packages: str) -> Chroot:
    """Return a root with packages of a release of Debian and what they need."""
    return within(_made("debian-root", suite, architecture, *packages), architecture)


def within(path: Path, architecture: str) -> Chroot:
    """Return a folder as the root of programs for an architecture."""
    if architecture not in FOREIGN:
        return Chroot(path)
    (path / "sys").mkdir(exist_ok=True)
    return Foreign(path, qemu.binfmt_rule(FOREIGN[architecture], emulator(architecture)))


def emulator(architecture: str) -> Path:
    """Return the QEMU that emulates the processor of a foreign architecture."""
    # A newer QEMU puts the embedded C library where an armhf program belongs, which no kernel does.
    root = _made("debian-root", "bookworm", "amd64", "qemu-user-static")
    return root / "usr" / "bin" / f"{qemu.program_name(FOREIGN[architecture])}-static"


def whole(suite: str, architecture: str) -> Chroot:
    """Return a root in which packages are installed, not only unpacked, so that apt works."""
    return Chroot(_made("chroot", suite, architecture))


def machine(suite: str, architecture: str, *packages: str) -> Path:
    """Return the folder with the disk and the kernel of a Debian that QEMU can boot."""
    return _made("machine-image", suite, architecture, *packages)


def wine(suite: str, architecture: str) -> Chroot:
    """Return a root with the Wine of a release of Debian."""
    require(can_be_root(), "root, or a sudo that asks for no password, and private mounts")
    if architecture == "i386":
        return whole(suite, architecture)
    # libc-bin has the locale C.UTF-8, without which Wine finds no file with other letters than ASCII's.
    system = debian(suite, architecture, "wine", "wine64", "dash", "coreutils", "libc-bin")
    with locked(system.path):
        if not (system.path / ".pymw_windows").exists():
            _install_wine(system, suite)
    return system


def _install_wine(system: Chroot, suite: str) -> None:
    """Do what the packages' scripts and scripts/chroot would."""
    shutil.rmtree(system.path / TEMPLATE, ignore_errors=True)
    for name in ("wine", "wineserver"):
        (system.path / "usr/bin" / name).unlink(missing_ok=True)
        (system.path / "usr/bin" / name).symlink_to(f"{name}-stable")
    _install_zlib(system, "x86_64", "x86_64")
    if suite != "bookworm":  # from Wine 9 on, 32-bit programs need only these DLLs in addition
        dlls = debian(suite, "i386", "libwine").path / "usr/lib/i386-linux-gnu/wine/i386-windows"
        shutil.copytree(dlls, system.path / WINE_FOLDER / dlls.name, dirs_exist_ok=True)
        _install_zlib(system, "i686", "i386")
    (system.path / TEMPLATE).mkdir(parents=True)
    variables = Wine(system, system.path / TEMPLATE, has_services=True).environment()
    done = system.run(["sh", "-c", "wine wineboot --init && wineserver --wait"], None, variables, 500)
    assert done.returncode == 0, done.stderr
    (system.path / ".pymw_windows").touch()


def _install_zlib(system: Chroot, mingw_name: str, wine_name: str) -> None:
    """Do what libwine's postinst would: Wine takes only libraries with this mark as its own."""
    zlib = (system.path / f"usr/{mingw_name}-w64-mingw32/lib/zlib1.dll").read_bytes()
    marked = zlib[:64] + b"Wine builtin DLL".ljust(32, b"\0") + zlib[96:]
    (system.path / WINE_FOLDER / f"{wine_name}-windows" / "zlib1.dll").write_bytes(marked)


@cache
def _made(script: str, *arguments: str) -> Path:
    """Return the folder that one of our scripts makes, or has made before."""
    made = subprocess.run(
        [ROOT / "scripts" / script, *arguments], stdout=subprocess.PIPE, text=True, check=False
    )
    require(
        made.returncode == 0,
        f"the system that scripts/{script} makes of Debian's packages (it says why above)",
    )
    return Path(made.stdout.strip())
