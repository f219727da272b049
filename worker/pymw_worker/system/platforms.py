"""Tells for which of BOINC's platforms a Python was built. That need not be the platform of its system.

The worker cannot read the platforms' definition files, so it has this table.
tests/platforms compares the two.
"""

import os
import sys

# BOINC's name: the system, the bits of a pointer, and what `machine` may return there.
TABLE = {
    "aarch64-unknown-linux-gnu": ("linux", 64, "aarch64 arm64"),
    "arm-unknown-linux-gnueabihf": ("linux", 32, "armv6l armv7l armv8l aarch64"),
    "arm64-apple-darwin": ("macos", 64, "arm64"),
    "i686-apple-darwin": ("macos", 32, "i386 x86_64"),
    "i686-pc-linux-gnu": ("linux", 32, "i386 i486 i586 i686 x86_64"),
    "windows_arm64": ("windows", 64, "arm64 aarch64"),
    "windows_intelx86": ("windows", 32, "x86 amd64 arm64"),
    "windows_x86_64": ("windows", 64, "amd64 x86_64"),
    "x86_64-apple-darwin": ("macos", 64, "x86_64"),
    "x86_64-pc-linux-gnu": ("linux", 64, "x86_64 amd64"),
}
_SYSTEMS = {"linux": "linux", "linux2": "linux", "linux3": "linux", "win32": "windows", "darwin": "macos"}


def machine():
    """Return the kind of processor that this process sees, in lower case."""
    if os.name != "nt":
        return os.uname()[4].lower()
    # The variables of Windows name the real processor also where it emulates another one.
    for name in ("ARM64", "AMD64"):
        if name in sys.version:
            return name.lower()
    return "x86"


def here():
    """Return the platform of the running Python, as `name_of` does."""
    bits = 64 if getattr(sys, "maxsize", 0) > 2**32 else 32
    return name_of(_SYSTEMS.get(sys.platform, sys.platform), bits, machine())


def has_this_system(names):
    """Return whether one of these platforms has the system of the running Python, with any processor."""
    return _SYSTEMS.get(sys.platform) in [TABLE[name][0] for name in names if name in TABLE]


def name_of(system, bits, processor):
    """Return BOINC's name of a platform. An unknown one is described in words, and never guessed."""
    for name, (its_system, its_bits, machines) in TABLE.items():
        if (system, bits) == (its_system, its_bits) and processor in machines.split():
            return name
    return "%s for %s (%d bits)" % (system, processor, bits)
