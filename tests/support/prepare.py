"""Builds slow components once, when a test first needs them, and shows the progress.

This does not count towards a test's time limit. The build of the wasi runtime's host begins as soon as
pytest-xdist knows that a test needs it, because earlier tests leave processors idle.
"""

import contextlib
import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Generator, Sequence
from pathlib import Path

import platformdirs
import pytest
from pymw_packager import locks

ROOT = Path(__file__).parent.parent.parent


def chroot() -> None:
    """The 32-bit system."""
    subprocess.run([ROOT / "scripts" / "chroot"], stdout=subprocess.DEVNULL, check=False)


def wasi_runtime() -> None:
    """The runtime for this computer."""
    from pymw_packager import wasi
    from pymw_packager.errors import PackagerError
    from pymw_packager.progress import PlainProgress

    with (platformdirs.user_cache_path("pymw", ensure_exists=True) / "tests.lock").open("wb") as file:
        locks.lock(file.fileno())  # other processes wait
        try:
            wasi.program(progress=PlainProgress(sys.stderr))
        except PackagerError as error:
            print(f"no wasi runtime, its tests fail: {error}", file=sys.stderr)


def wasi_host() -> None:
    """The runtime's host with the guest of tests/wasi/host: the first build compiles C libraries, too."""
    from pymw_packager.errors import PackagerError
    from pymw_packager.progress import PlainProgress
    from pymw_packager.wasi import native
    from pymw_platforms import load

    from tests.wasi.host.task import compiled_guest

    with tempfile.TemporaryDirectory() as folder:
        try:
            native.build(load("x86_64-pc-linux-gnu"), compiled_guest(Path(folder)), PlainProgress(sys.stderr))
        except PackagerError as error:
            print(f"no host of the wasi runtime, its tests fail: {error}", file=sys.stderr)


class Prepare:
    """The hooks. Fixtures of the same names take what was built."""

    def __init__(self, config: pytest.Config) -> None:
        self._capture = config.pluginmanager.getplugin("capturemanager")
        self._missing = {"chroot": chroot, "wasi_runtime": wasi_runtime, "wasi_guest": wasi_host}
        self._building: subprocess.Popen[bytes] | None = None

    @pytest.hookimpl(wrapper=True, tryfirst=True)  # the time limit begins afterwards
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, object]:
        for name in self._missing.keys() & set(getattr(item, "fixturenames", ())):
            with self._capture.global_and_fixture_disabled():
                self._missing.pop(name)()
        return (yield)

    @pytest.hookimpl(optionalhook=True)
    def pytest_xdist_node_collection_finished(self, ids: Sequence[str]) -> None:
        needed = any(name.startswith("tests/wasi/host/") for name in ids)
        if needed and self._building is None:
            with self._capture.global_and_fixture_disabled():
                command = [sys.executable, "-m", __name__]
                self._building = subprocess.Popen(command, cwd=ROOT, start_new_session=True)

    def pytest_unconfigure(self) -> None:
        if self._building is not None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self._building.pid, signal.SIGTERM)  # its compilers, too
            self._building.wait()


def pytest_configure(config: pytest.Config) -> None:
    if os.name != "nt" and not config.getoption("collectonly"):
        config.pluginmanager.register(Prepare(config))


if __name__ == "__main__":
    wasi_host()
