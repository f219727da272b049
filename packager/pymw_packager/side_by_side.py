"""Builds the app versions of several platforms side by side, each in its own process.

They fetch, unpack and compile at the same time. Compressing takes all processors and much memory, so this
process lets only one of them compress at a time.
"""

import multiprocessing
import os
import signal
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from multiprocessing.connection import Connection, wait
from pathlib import Path
from typing import Any

from pymw_packager import app_version, interruptions
from pymw_packager.app_version import AppVersion
from pymw_packager.errors import PackagerError
from pymw_packager.files import error_context
from pymw_packager.names import APP
from pymw_packager.progress import Progress
from pymw_packager.recipes import Recipe

Outcome = AppVersion | PackagerError
_SECONDS_TO_END = 60.0
# What Ctrl-C and a closed terminal send to all processes: this one ends the others in order.
_OURS = [getattr(signal, name) for name in ("SIGINT", "SIGHUP") if hasattr(signal, name)]


def build(recipes: Sequence[Recipe], output: Path, progress: Progress) -> Iterable[Outcome]:
    """Return what becomes of each recipe, in their order."""
    # All platforms take the versions of packages that the first one got, and share one runtime for tasks.
    if len(recipes) == 1 or any(recipe.requirements or recipe.runtime for recipe in recipes):
        return (_outcome(recipe, output, progress) for recipe in recipes)
    builds = [_Build(recipe, output, progress) for recipe in recipes]
    home = output / APP
    with app_version.no_empty_folders(home), ExitStack() as running, progress.running():
        with error_context(home, "written"):
            home.mkdir(parents=True, exist_ok=True)  # so that none of them removes it
        with _signals_ignored(), _current_folder_ignored():
            for job in builds:
                job.start()
                running.callback(job.end)
        while any(job.outcome is None for job in builds):
            _listen(builds)
    return [job.outcome for job in builds if job.outcome]


def _outcome(recipe: Recipe, output: Path, progress: Progress) -> Outcome:
    try:
        return app_version.build(recipe, output, progress)
    except PackagerError as error:
        return error


class _Build:
    """A build in another process, as this one sees it.

    Attributes:
        outcome: None while it runs.
        wants_turn: what it waits to begin: the text and the total of a bar.
        has_turn: whether it is at that.
    """

    def __init__(self, recipe: Recipe, output: Path, progress: Progress) -> None:
        self.name = recipe.platform.name
        self.outcome: Outcome | None = None
        self.wants_turn: tuple[str, int | None] | None = None
        self.has_turn = False
        self._progress = progress
        self._bar = ExitStack()
        self._advance: Callable[[int], None] = lambda done: None
        context = multiprocessing.get_context("spawn")
        self.connection, self._theirs = context.Pipe()
        self.process = context.Process(target=_run, args=(recipe, output, self._theirs))

    def start(self) -> None:
        """Start it."""
        self.process.start()
        self._theirs.close()  # it has its own by now, and only so we hear when it is gone

    def end(self) -> None:
        """End it, if it still runs: it removes what it has begun."""
        self.process.terminate()
        self.connection.close()  # so that it cannot wait for a turn
        self.process.join(_SECONDS_TO_END)
        self.process.kill()

    def hear(self) -> None:
        """Take its next message."""
        try:
            message: Any = self.connection.recv()
        except EOFError:
            self.process.join()
            status = self.process.exitcode
            message = PackagerError(f"the build has ended with status {status}; see whether memory is short.")
            message.can_pass = True
        if isinstance(message, str):
            self._progress.say(f"{self.name}: {message}")
        elif isinstance(message, int):
            self._advance(message)
        elif isinstance(message, tuple):
            self._end_turn()
            self.wants_turn = message
        else:
            self._end_turn()
            self.outcome = message

    def give_turn(self) -> None:
        """Let it begin what it waits for."""
        assert self.wants_turn is not None
        text, total = self.wants_turn
        self._advance = self._bar.enter_context(self._progress.bar(f"{self.name}: {text}", total))
        self.wants_turn, self.has_turn = None, True
        self.connection.send(None)

    def _end_turn(self) -> None:
        self._bar.close()
        self.has_turn = False


def _listen(builds: Sequence[_Build]) -> None:
    """Wait for messages, and give the next turn."""
    heard = wait([job.connection for job in builds if job.outcome is None])
    for job in builds:
        if job.connection in heard:
            job.hear()
    waiting = [job for job in builds if job.wants_turn]
    if waiting and not any(job.has_turn for job in builds):
        waiting[0].give_turn()


@contextmanager
def _signals_ignored() -> Iterator[None]:
    """Let processes that start now ignore what this one obeys."""
    before = [(number, signal.signal(number, signal.SIG_IGN)) for number in _OURS]
    try:
        yield
    finally:
        for number, handler in before:
            signal.signal(number, handler)


@contextmanager
def _current_folder_ignored() -> Iterator[None]:
    """Keep processes that start now from importing the user's `signal.py`."""
    before = os.environ.get("PYTHONSAFEPATH", "")
    os.environ["PYTHONSAFEPATH"] = "1"
    try:
        yield
    finally:
        if not before:
            del os.environ["PYTHONSAFEPATH"]


def _run(recipe: Recipe, output: Path, connection: Connection) -> None:
    """Build in this process, which SIGTERM ends in order."""
    try:
        with interruptions.as_ctrl_c():
            connection.send(_outcome(recipe, output, _Sent(connection)))
    except (KeyboardInterrupt, ConnectionError):
        return  # the parent no longer waits for it


class _Sent(Progress):
    """Sends the steps to the process that shows them."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection

    def say(self, text: str) -> None:
        self._send(text)

    @contextmanager
    def bar(self, text: str, total: int | None) -> Iterator[Callable[[int], None]]:
        self._send((text, total))
        try:
            self._connection.recv()
        except (EOFError, ConnectionError):
            raise KeyboardInterrupt from None
        yield self._send

    def _send(self, message: object) -> None:
        try:
            self._connection.send(message)
        except OSError:  # the other process is gone
            raise KeyboardInterrupt from None
