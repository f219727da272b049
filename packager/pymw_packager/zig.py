"""Finds the ziglang wheel's compiler, and defines the flags for the wasi runtime and native programs."""

from pathlib import Path

from pymw_packager import cache, tools

# Compiler flags for programs of each system.
SYSTEM_FLAGS = {
    # musl uses older system calls on older kernels; macOS has no stable interface below its libc.
    "linux": ("-lc", "-static"),
    "macos": ("-lc",),
    "windows": ("--subsystem", "console"),
}


def zig_version() -> str:
    """Return the version of the compiler."""
    return tools.version("ziglang")


def zig_program() -> str:
    """Return the path of the compiler, which is installed on first use."""
    return str(tools.program("ziglang", "zig"))


def zig_cache() -> Path:
    """Return the folder where zig keeps compiled C libraries, which saves seconds for each program."""
    return cache.root() / "zig"
