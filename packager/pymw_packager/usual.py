"""Builds the usual app versions in the background: when a project needs them, and again after an upgrade.

Each is built by its own `pymw-package`, one after the other, so that a build that fails or takes all memory
does not take the server with it.
"""

import json
import logging
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from pymw_platforms import BROWSER, this_host
from pymw_worker.system import durable

from pymw_packager.client_process import dies_with_us
from pymw_packager.errors import PackagerError
from pymw_packager.files import error_context, write_bytes
from pymw_packager.names import APP, WASI, folder_name, version_num, version_text

# The first of these builds. All are below 1.00, with which users begin, so users' builds replace them.
VERSION = "0.01"
_LAST_NUMBER = 99
# In the folder of app versions: a line VERSION/NAME for each later build, as users may use such numbers.
_RENEWED = ".renewed"
# The folder of each app version, and the options that build it.
BUILDS = {
    name: ("--platform", name)
    for name in (
        "x86_64-pc-linux-gnu",
        "windows_x86_64",
        "arm64-apple-darwin",
        "x86_64-apple-darwin",
        "aarch64-unknown-linux-gnu",
        "windows_intelx86",
        "i686-pc-linux-gnu",
    )
}
_FOR_BROWSERS = folder_name(BROWSER, WASI)
# With numpy from the start: it is stored, so it only costs browsers a larger download.
_OPTIONS = {**BUILDS, _FOR_BROWSERS: ("--platform", BROWSER, "--runtime", WASI, "--package", "numpy")}
COMMAND = (sys.executable, "-c", "from pymw_packager import usual; usual.main()")
# Compressing as usual would keep the first volunteers waiting for longer than all other steps together.
QUICK_LEVEL = 7
# BOINC's client pauses for the load of other programs, unless they have exactly the lowest priority.
_LOWEST_PRIORITY = 19
_IDLE_PRIORITY_CLASS = 0x40  # the same on Windows
_SECONDS_TO_END = 10.0
# Seconds until failed builds are tried again; each round doubles them. The network or the disk may be back.
FIRST_DELAY, LONGEST_DELAY = 30.0, 600.0
_ERROR = "pymw-package: "  # begins a line of its errors
_AGAIN = "the server tries again"

OnEnd = Callable[[str, str], object]

log = logging.getLogger(__name__)


def own_platform() -> str:
    """Return the usual platform that suits this computer best; the most common one if none does."""
    host = this_host()
    runnable = (host.name, *host.also_runs) if host else ()
    return next((name for name in runnable if name in BUILDS), next(iter(BUILDS)))


def missing(output: Path) -> list[str]:
    """Return the usual platforms for which a project's folder has no app version, whoever has built it."""
    built = {folder.name for folder in _built(output)}
    return [name for name in BUILDS if name not in built]


def _built(output: Path) -> list[Path]:
    return [folder for folder in output.glob(f"{APP}/[!.]*/[!.]*") if folder.is_dir()]


def is_usual(output: Path, version: str, name: str) -> bool:
    """Return whether this module has built an app version in `output`, so that it knows its options."""
    is_ours = version == VERSION or f"{version}/{name}" in _renewed(output)
    return is_ours and name in _OPTIONS and (output / APP / version / name).is_dir()


def current_version(output: Path) -> str:
    """Return the version for builds that join the usual ones."""
    return version_text(_last_number(output) or version_num(VERSION))


def next_version(output: Path) -> str:
    """Return the version for builds that replace the usual ones; "" if no number below 1.00 is left."""
    last = _last_number(output)
    return version_text(last + 1) if last < _LAST_NUMBER else ""


def _last_number(output: Path) -> int:
    return max((version_num(folder.name) for folder in output.glob(f"{APP}/0.[0-9][0-9]")), default=0)


def _renewed(output: Path) -> list[str]:
    try:
        return (output / _RENEWED).read_text("ascii", "replace").split()
    except OSError:
        return []


def build_for_browsers(output: Path, key: Path | None) -> bool:
    """Build an app version for browsers that trusts the key, if there is none; return whether one exists."""
    pattern = f"{APP}/[!.]*/{_FOR_BROWSERS}"
    if not any(output.glob(pattern)):
        Builder(output, key).build(_FOR_BROWSERS)
    return any(output.glob(pattern))


@dataclass
class _Order:
    """An app version that is to be built: when (monotonic), and how long to wait after its next failure."""

    due: float
    delay: float


class Builder:
    """Builds app versions that trust a key, each once, and logs the progress. Any thread may order them.

    A build that lacks the network, the disk or memory is repeated. Any other error is logged once, and
    one that concerns all platforms ends all builds.

    Attributes:
        problems: for each app version that was ordered, why its last attempt has failed, or "".
        given_up: the app versions that get no further attempt.
    """

    def __init__(
        self,
        output: Path,
        key: Path | None,
        version: str = VERSION,
        is_wanted: Callable[[str], bool] = lambda name: True,
    ) -> None:
        """`is_wanted` says whether a platform that has no app version should still get a usual one."""
        self._is_wanted = is_wanted
        self._version = version
        self._options = ["--app-version", version, "--output", str(output), "--json"]
        if key:
            self._options += ["--key", str(key)]
        self._output = output
        self.problems: dict[str, str] = {}
        self.given_up: set[str] = set()
        self._problem_of_all = ""
        self._orders: dict[str, _Order] = {}
        self._lock = threading.Condition()
        self._stopped = threading.Event()
        self._process: subprocess.Popen[str] | None = None

    @property
    def is_idle(self) -> bool:
        """Whether all orders are built or given up."""
        return not self._orders

    def order(self, name: str, *, is_awaited: bool = False) -> None:
        """Have an app version built, unless it was ordered before. Those that computers await come first."""
        with self._lock:
            if name not in self.problems:
                self.problems[name] = ""
                self._orders[name] = _Order(time.monotonic(), FIRST_DELAY)
                self._lock.notify()
            if is_awaited and name in self._orders and not self.problems[name]:
                self._orders[name].due = 0.0

    @contextmanager
    def running(self, on_end: OnEnd = lambda name, problem: None) -> Iterator[None]:
        """Build in a thread while the block runs.

        Args:
            on_end: is called after each attempt, with the app version's name and why it has failed, or "".
        """
        thread = threading.Thread(target=self._run, args=(on_end,), name="builder")
        thread.start()
        try:
            yield
        finally:
            self._stop()
            thread.join()

    def _run(self, on_end: OnEnd) -> None:
        while name := self._next():
            if self.problems[name] and not (self._is_due(name) or self._is_wanted(name)):
                self.given_up.add(name)  # the owner has built others in the meantime
            else:
                problem = self._problem_of_all or self.build(name)
                if self._stopped.is_set():
                    return
                self.problems[name] = problem
                on_end(name, problem)
            self._settle(name)

    def _next(self) -> str:
        """Wait until an order is due, and return its name; "" when the builder is stopped."""
        with self._lock:
            while not self._stopped.is_set():
                name = min(self._orders, key=lambda each: self._orders[each].due, default="")
                seconds = self._orders[name].due - time.monotonic() if name else LONGEST_DELAY
                if seconds <= 0:
                    return name
                self._lock.wait(seconds)
        return ""

    def _settle(self, name: str) -> None:
        """Close an order after an attempt, or set the time of the next one."""
        with self._lock:
            if self.problems[name] and name not in self.given_up:
                delay = self._orders[name].delay
                log.warning("no app version yet for %s; trying again in %g s", name, delay)
                self._orders[name] = _Order(time.monotonic() + delay, min(2 * delay, LONGEST_DELAY))
                return
            del self._orders[name]
            if self._problem_of_all:
                return
            if self._orders:
                log.info("still to be built: %s", ", ".join(self._orders))
            elif self.given_up.issuperset(missing(self._output)):
                failed = f", except for {', '.join(sorted(self.given_up))}" if self.given_up else ""
                log.info("the app versions for all platforms are built%s", failed)

    def _is_due(self, name: str) -> bool:
        """Return whether there are app versions of this name, and all are below the one to build."""
        versions = [folder.parent.name for folder in self._output.glob(f"{APP}/[!.]*/{name}")]
        return bool(versions) and all(each.startswith("0.") and each < self._version for each in versions)

    def _claim(self, name: str) -> None:
        """Record a build before it begins, or a kill would leave it as the user's. Raises StorageError."""
        renewed, line = _renewed(self._output), f"{self._version}/{name}"
        if self._version != VERSION and line not in renewed:
            path, new = self._output / _RENEWED, self._output / f"{_RENEWED}.tmp"
            write_bytes(new, "".join(f"{each}\n" for each in [*renewed, line]).encode("ascii", "replace"))
            with error_context(path, "written"):
                durable.rename(new, path)

    def build(self, name: str) -> str:
        """Build one app version, and log its steps and errors; return why it has failed, or ""."""
        with self._lock:
            if self._stopped.is_set():
                return ""
            log.info("building the app version for %s", name)
            try:
                self._claim(name)
                self._process = process = subprocess.Popen(
                    [*dies_with_us(), *COMMAND, *_OPTIONS[name], *self._options],
                    cwd=self._output.parent,  # the owner's current folder may have a `random.py`
                    stdin=subprocess.DEVNULL,
                    stdout=subprocess.PIPE,
                    stderr=subprocess.PIPE,
                    encoding="utf-8",
                    errors="replace",
                )
            except (OSError, PackagerError) as error:  # as when memory or disk space is short
                log.error("the build cannot be started: %s", error)
                return f"the build cannot be started: {error}; {_AGAIN}"
        assert process.stdout is not None and process.stderr is not None
        cause = ""
        # The report on stdout can be larger than a pipe, so the two streams are read at the same time.
        with process, ThreadPoolExecutor(1) as reader:
            report = reader.submit(process.stdout.read)
            for line in process.stderr:
                is_error = line.startswith(_ERROR) and not self._stopped.is_set()
                log.log(logging.ERROR if is_error else logging.INFO, "%s", line.rstrip())
                if is_error:
                    cause = line.removeprefix(_ERROR).rstrip().rstrip(".")
        if process.returncode == 0:
            return ""
        cause = cause or f"the build ended with the exit status {process.returncode}"
        if not _has_error(report.result(), "can_pass", False):
            return f"{cause}; {_AGAIN}"
        return self._give_up(name, cause, _has_error(report.result(), "concerns_all", True))

    def _give_up(self, name: str, cause: str, concerns_all: bool) -> str:
        """Make no further attempt at an app version, or at any; return the problem for programs."""
        problem = f"{cause}; remove the cause, then start the server again"
        self.given_up.add(name)
        if concerns_all:
            self._problem_of_all = problem.removeprefix(f"{name}: ")
            self.given_up.update(_OPTIONS)
        lack = "no platform gets an app version" if concerns_all else f"{name} gets no app version"
        log.warning("%s: remove the cause above, then start the server again", lack)
        return problem

    def _stop(self) -> None:
        """End the running build, which removes what it has begun."""
        with self._lock:
            self._stopped.set()
            self._lock.notify()
        if self._process is not None:
            self._process.terminate()
            try:
                self._process.wait(_SECONDS_TO_END)
            except subprocess.TimeoutExpired:
                self._process.kill()


def _has_error(report: str, key: str, value: bool) -> bool:
    """Return whether the output of `pymw-package --json` has an error with this value for a key."""
    try:
        errors = json.loads(report)["errors"]
    except ValueError:  # the process was killed, or ran out of memory
        return False
    return any(error[key] == value for error in errors)


def main() -> None:
    """Run `pymw-package`: in a hurry for this computer's platform, and at low priority for the others."""
    platform = sys.argv[sys.argv.index("--platform") + 1]
    is_own = platform == own_platform()
    if platform in BUILDS:
        # The server ends this process itself. Ctrl-C would come first, and look like a failed build.
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        if not is_own:
            _lower_priority()
    from pymw_packager import cli, payload  # noqa: PLC0415  the server does without them

    if is_own:
        payload.LEVEL = QUICK_LEVEL
    sys.exit(cli.main())


def _lower_priority() -> None:
    """Let this process and its children compute only while no other program wants the processor."""
    if sys.platform == "win32":
        import ctypes  # noqa: PLC0415

        this_process = ctypes.c_void_p(-1)
        ctypes.windll.kernel32.SetPriorityClass(this_process, _IDLE_PRIORITY_CLASS)
    else:
        with suppress(OSError):  # systemd's filter of system calls may forbid it
            os.nice(_LOWEST_PRIORITY)
