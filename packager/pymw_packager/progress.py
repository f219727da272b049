"""Shows progress: bars on a terminal, plain lines in logs and pipes, nothing for callers of the library.

Rich is slow to import: only what goes to a terminal needs it.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, TextIO

if TYPE_CHECKING:
    from rich.console import Console
    from rich.status import Status


class Progress:
    """Shows nothing: the default, and the base class of the others."""

    def say(self, text: str) -> None:
        """Show that a step begins; ``text`` is a few words without a full stop."""

    @contextmanager
    def running(self) -> Iterator[None]:
        """Show that the last step is running, until the context ends."""
        yield

    @contextmanager
    def bar(self, text: str, total: int | None) -> Iterator[Callable[[int], None]]:
        """Show that a step of ``total`` bytes (None: unknown) begins.

        Yields:
            a function to call with the number of bytes done since its last call.
        """
        self.say(text)
        yield lambda done: None

    @contextmanager
    def interruption(self, reason: str) -> Iterator[None]:
        """Show why the current step cannot continue, until the context ends."""
        yield


class PlainProgress(Progress):
    """One line for each step, for logs and pipes."""

    def __init__(self, stream: TextIO | None = None) -> None:
        self._stream = stream or sys.stderr

    def say(self, text: str) -> None:
        print(text, file=self._stream, flush=True)


class TerminalProgress(Progress):
    """A line for each step, with a spinner while it runs, and a bar if its size is known."""

    def __init__(self, console: Console) -> None:
        self._console = console
        self._status: Status | None = None
        self._step = ""

    def say(self, text: str) -> None:
        self._end_step()
        if self._status:
            from rich.markup import escape  # noqa: PLC0415

            self._step = text
            self._status.update(escape(text))
        else:
            self._print(text)

    @contextmanager
    def running(self) -> Iterator[None]:
        with self._console.status("") as status:
            self._status = status
            try:
                yield
            finally:
                self._end_step()
                self._status = None

    @contextmanager
    def bar(self, text: str, total: int | None) -> Iterator[Callable[[int], None]]:
        from rich import progress  # noqa: PLC0415
        from rich.markup import escape  # noqa: PLC0415

        self._end_step()
        columns = (
            progress.TextColumn("{task.description}"),
            progress.BarColumn(),
            progress.DownloadColumn(),
            progress.TimeRemainingColumn(),
        )
        if self._status:
            self._status.stop()
        with progress.Progress(*columns, console=self._console, transient=True) as bars:
            task = bars.add_task(escape(text), total=total)
            yield lambda done: bars.advance(task, done)
        if self._status:
            self._status.start()
        self.say(text)

    def _end_step(self) -> None:
        if self._step:
            self._print(self._step)
            self._step = ""

    def _print(self, text: str) -> None:
        self._console.print(text, highlight=False, markup=False)


def for_stderr() -> Progress:
    """Return bars if standard error is a terminal, else lines."""
    if not sys.stderr.isatty():
        return PlainProgress()
    from rich.console import Console  # noqa: PLC0415

    return TerminalProgress(Console(stderr=True))
