"""The computers that `make machines` boots, and the marks that keep their tests out of all other runs."""

import os
from dataclasses import dataclass, replace

import pytest

MARKS = (
    pytest.mark.only_if(bool(os.environ.get("PYMW_MACHINES")), reason="only make machines boots computers"),
    pytest.mark.timeout(3600),
    pytest.mark.memory(8_000_000_000),
)


@dataclass(frozen=True)
class System:
    """A kind of computer.

    Attributes:
        name: As reach.md has it.
        image: The arguments of scripts/machine-image.
        processor: QEMU's name for it.
        kernel_image: The image whose kernel it boots, if that is not its own.
        kernel_options: Further words for the kernel's command line.
    """

    name: str
    image: tuple[str, ...]
    processor: str = "Nehalem"
    megabytes: int = 2048
    platform: str = "x86_64-pc-linux-gnu"
    kernel_image: tuple[str, ...] = ()
    kernel_options: str = ""


PENTIUM_III = System(
    name="Debian 12, Pentium III",
    image=("bookworm", "i386"),
    processor="pentium3",
    megabytes=768,
    platform="i686-pc-linux-gnu",
)
# Debian's numpy for 32 bits needs SSE2, which came after the Pentium III.
CORE_DUO = replace(PENTIUM_III, name="Debian 12, Core Duo (32 bits)", processor="coreduo")
DEBIAN_11 = System(name="Debian 11", image=("bullseye", "amd64"))
DEBIAN_12 = System(name="Debian 12", image=("bookworm", "amd64", "nfs-kernel-server"))
DEBIAN_13 = System(name="Debian 13", image=("trixie", "amd64"))
WITHOUT_NAMESPACES = replace(
    DEBIAN_13, name="Debian 13, no user namespaces", kernel_options="sysctl.user.max_user_namespaces=0"
)
# Its client is confined, but not the applications: scripts/machine-image says why.
WITH_SELINUX = System(
    name="Debian 13, SELinux enforcing",
    image=("trixie", "amd64", "selinux-policy-default"),
    kernel_options="security=selinux enforcing=1",
)
CORE_2 = replace(DEBIAN_12, name="Debian 12, Core 2", processor="core2duo")
# For programs, because Debian 11's own Python is too old for the master.
OLD_KERNEL = replace(DEBIAN_12, name="Debian 12, Debian 11's kernel", kernel_image=DEBIAN_11.image)
