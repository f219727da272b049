"""Builds the usual app versions in the background: for a project that has none, and again after an upgrade.

Each is built by its own `pymw-package`, one after the other, so that the first volunteers can start early and
a build that fails or takes all memory does not take the server with it.
"""

import json
import logging
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from pymw_platforms import BROWSER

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
    )
}
_FOR_BROWSERS = folder_name(BROWSER, WASI)
# With numpy from the start: it is stored, so it only costs browsers a larger download.
_OPTIONS = {**BUILDS, _FOR_BROWSERS: ("--platform", BROWSER, "--runtime", WASI, "--package", "numpy")}
COMMAND = (sys.executable, "-c", "from pymw_packager import usual; usual.main()")
# Compressing as usual would keep the first volunteers waiting for longer than all other steps together.
QUICK_LEVEL = 12
_SECONDS_TO_END = 10.0
# Seconds until failed builds are tried again; each round doubles them. The network or the disk may be back.
FIRST_DELAY, LONGEST_DELAY = 30.0, 600.0
_ERROR = "pymw-package: "  # begins a line of its errors
_AGAIN = "the server tries again"

OnEnd = Callable[[str, str], object]

log = logging.getLogger(__name__)


def missing(output: Path, *, has_versions: bool) -> list[str]:
    """Return the app versions that are still to be built; none once the owner has built any.

    Args:
        output: the project's folder of app versions.
        has_versions: whether the project serves any, which may be from another folder.
    """
    built = [folder for folder in output.glob(f"{APP}/[!.]*/[!.]*") if folder.is_dir()]
    are_usual = all(is_usual(output, folder.parent.name, folder.name) for folder in built)
    if not are_usual or (has_versions and not built):
        return []
    return [name for name in BUILDS if name not in {folder.name for folder in built}]


def is_usual(output: Path, version: str, name: str) -> bool:
    """Return whether this module has built an app version in `output`, so that it knows its options."""
    is_ours = version == VERSION or f"{version}/{name}" in _renewed(output)
    return is_ours and name in _OPTIONS and (output / APP / version / name).is_dir()


def next_version(output: Path) -> str:
    """Return the version for builds that replace the usual ones; "" if no number below 1.00 is left."""
    numbers = [version_num(folder.name) for folder in output.glob(f"{APP}/0.[0-9][0-9]")]
    last = max(numbers, default=0)
    return version_text(last + 1) if last < _LAST_NUMBER else ""


def _renewed(output: Path) -> list[str]:
    try:
        return (output / _RENEWED).read_text("ascii", "replace").split()
    except OSError:
        return []


def build_for_browsers(output: Path, key: Path | None) -> bool:
    """Build an app version for browsers that trusts the key, if there is none; return whether one exists."""
    pattern = f"{APP}/[!.]*/{_FOR_BROWSERS}"
    if not any(output.glob(pattern)):
        _Builder(output, key).build(_FOR_BROWSERS)
    return any(output.glob(pattern))


@contextmanager
def building(
    names: Sequence[str],
    output: Path,
    key: Path | None,
    on_end: OnEnd = lambda name, problem: None,
    version: str = VERSION,
) -> Iterator[None]:
    """Build app versions that trust the key while the block runs; log the progress.

    A build that lacks the network, the disk or memory is repeated. Any other error is logged once.

    Args:
        on_end: is called after each attempt, with the app version's name and the cause of its failure or "".
    """
    builder = _Builder(output, key, version)
    thread = threading.Thread(target=builder.build_all, args=(names, on_end), name="builder")
    thread.start()
    try:
        yield
    finally:
        builder.stop()
        thread.join()


class _Builder:
    def __init__(self, output: Path, key: Path | None, version: str = VERSION) -> None:
        self._version = version
        self._options = ["--app-version", version, "--output", str(output), "--json"]
        if key:
            self._options += ["--key", str(key)]
        self._output = output
        self._given_up: set[str] = set()  # app versions whose build would fail in the same way again
        self._lock = threading.Lock()
        self._stopped = threading.Event()
        self._process: subprocess.Popen[str] | None = None

    def build_all(self, names: Sequence[str], on_end: OnEnd) -> None:
        """Build until all exist or have failed for good, the owner has built others, or `stop` is called."""
        delay = FIRST_DELAY
        while names:
            for number, name in enumerate(names, 1):
                problem = self.build(name, f" ({number} of {len(names)})")
                if not self._stopped.is_set():
                    on_end(name, problem)
            if self._stopped.is_set() or not (names := self._missing(names)):
                return
            log.warning("no app version yet for %s; trying again in %g s", ", ".join(names), delay)
            self._stopped.wait(delay)
            names, delay = self._missing(names), min(2 * delay, LONGEST_DELAY)

    def _missing(self, names: Sequence[str]) -> list[str]:
        absent = missing(self._output, has_versions=False)
        return [
            name for name in names if name not in self._given_up and (name in absent or self._is_due(name))
        ]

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
                new.replace(path)

    def build(self, name: str, position: str = "") -> str:
        """Build one app version, and log its steps and errors; return why it has failed, or ""."""
        with self._lock:
            if self._stopped.is_set():
                return ""
            log.info("building the app version for %s%s", name, position)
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
        if not _has_lasting_error(report.result()):
            return f"{cause}; {_AGAIN}"
        self._given_up.add(name)
        log.warning("%s gets no app version: remove the cause above, then start the server again", name)
        return f"{cause}; remove the cause, then start the server again"

    def stop(self) -> None:
        """End the running build, which removes what it has begun."""
        with self._lock:
            self._stopped.set()
        if self._process is not None:
            self._process.terminate()
            try:
                self._process.wait(_SECONDS_TO_END)
            except subprocess.TimeoutExpired:
                self._process.kill()


def _has_lasting_error(report: str) -> bool:
    """Return whether the output of `pymw-package --json` has an error that another attempt would repeat."""
    try:
        errors = json.loads(report)["errors"]
    except ValueError:  # the process was killed, or ran out of memory
        return False
    return any(not error["can_pass"] for error in errors)


def main() -> None:
    """Run `pymw-package`, with quick compression for the first platform."""
    from pymw_packager import cli, payload  # noqa: PLC0415  the server does without them

    if next(iter(BUILDS)) in sys.argv:
        payload.LEVEL = QUICK_LEVEL
    sys.exit(cli.main())
