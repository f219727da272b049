"""Finds out how this computer can start an app version's launcher, or what it lacks for that."""

import os
import platform as host
from contextlib import ExitStack
from pathlib import Path

from pymw_platforms import BROWSER, Platform
from pymw_platforms.platform import SYSTEMS

from pymw_packager.progress import Progress
from pymw_packager.try_out import qemu, wine
from pymw_packager.try_out.process import CannotRunError, Runner

_MACHINES_ON_WINDOWS = {"x86_64": "amd64", "i686": "x86", "aarch64": "arm64"}
_WINE_32 = "Debian and Ubuntu: the packages wine and wine32:i386"
_WINE_64 = "Debian and Ubuntu: the packages wine and wine64"
_REGISTERED_QEMU = "Debian and Ubuntu: the package qemu-user-binfmt"


def evident_need(platform: Platform) -> str:
    """Return what this computer lacks to run a platform, as far as that shows without a start; or ""."""
    if platform.name == BROWSER:
        return "a web browser and a project"
    if _is_own_system(platform):
        is_foreign_linux = platform.system == "linux" and not _is_own_processor(platform)
        return f"QEMU ({_REGISTERED_QEMU})" if is_foreign_linux and not qemu.program(platform) else ""
    if platform.system == "windows" and _is_own_processor(platform):
        return "" if wine.program() else f"Windows or Wine ({_wine_packages(platform)})"
    return _other_computer(platform)


class Runners(ExitStack):
    """Chooses a runner for each launcher. All app versions share one Windows, which ends with the context."""

    def __init__(self, progress: Progress) -> None:
        super().__init__()
        self._progress = progress
        self._windows: Runner | None = None

    def for_launcher(self, platform: Platform, launcher: Path) -> Runner:
        """Return the runner that starts a launcher. Raises CannotRunError."""
        if not os.access(launcher, os.X_OK):
            raise CannotRunError("a temporary directory in which programs may run: name one in TMPDIR")
        if platform.is_this_host():
            return Runner()
        # Never for another system: the kernel might start Wine, with the user's own prefix.
        if _is_own_system(platform) and _starts(Runner(), launcher):
            return Runner("" if _is_own_processor(platform) else "this computer's emulator")
        if need := evident_need(platform):
            raise CannotRunError(need)
        if platform.system == "linux":
            return _in_qemu(platform, launcher)
        if not _is_own_system(platform):
            return self._in_wine(platform, launcher)
        raise CannotRunError(_other_computer(platform))

    def _in_wine(self, platform: Platform, launcher: Path) -> Runner:
        if self._windows is None:
            self._progress.say("setting up a temporary Windows in Wine")
            self._windows = self.enter_context(wine.windows(str(wine.program())))
        if not _starts(self._windows, launcher):
            raise CannotRunError(
                f"a Wine that runs {platform.bits}-bit programs ({_wine_packages(platform)})"
            )
        return self._windows


def _in_qemu(platform: Platform, launcher: Path) -> Runner:
    emulator = qemu.program(platform)
    if emulator is None:
        raise CannotRunError(f"QEMU ({_REGISTERED_QEMU})")
    runner = qemu.runner(platform, emulator)
    if not _starts(runner, launcher):
        raise CannotRunError(f"a QEMU that is registered with the kernel ({_REGISTERED_QEMU})")
    return runner


def _starts(runner: Runner, launcher: Path) -> bool:
    """Return whether a launcher starts. It is given a request that it refuses at once, under its name."""
    return "pymw launcher:" in runner.run([launcher, "--verify", "nothing"], launcher.parent).output


def _is_own_system(platform: Platform) -> bool:
    return platform.system == SYSTEMS.get(host.system())


def _is_own_processor(platform: Platform) -> bool:
    machine = host.machine().lower()
    return machine in platform.machines or _MACHINES_ON_WINDOWS.get(machine) in platform.machines


def _wine_packages(platform: Platform) -> str:
    return {32: _WINE_32, 64: _WINE_64}[platform.bits]


def _other_computer(platform: Platform) -> str:
    return f"a computer with {platform.title}"
