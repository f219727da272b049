"""States what an interface is doing before any worker can have a task: preparing packages, uploading.

    with self.preparation.stage("uploading"), self.preparation.bar(path.name, size) as advance:
        for block in blocks:
            send(block)
            advance(len(block))

Meanwhile `future.state`, `master.why()` and the progress bar give this as the reason of every task that has
no other: "waiting: uploading: numpy.zip, 12 of 80 MB, 20 s left".
"""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import dataclass, field

from pymw_packager.progress import Progress
from pymw_packager.sizes import size

from pymw.boinc.protocol.waiting_reasons import Reason
from pymw.durations import duration

_LEAST_UPLOAD = 100_000  # bytes; less is not shown as a step
_SECONDS_TO_MEASURE = 1.0  # before that, the rate of a transfer says little about its end


@dataclass(eq=False)
class _Stage:
    text: str
    is_fixable: bool
    step: str = ""


@dataclass(eq=False)
class _Transfer:
    """A step whose work is counted in bytes; `total` is None if that is unknown."""

    text: str
    total: int | None
    done: int = 0
    began: float = field(default_factory=time.monotonic)

    def advance(self, nbytes: int) -> None:
        self.done += nbytes

    @property
    def fraction(self) -> float | None:
        return min(1.0, self.done / self.total) if self.total else None

    def described(self) -> str:
        """Return the step with its bytes, and the time left once that can be estimated."""
        if not self.total:
            return f"{self.text}, {size(self.done)}" if self.done else self.text
        done = min(self.done, self.total)
        text = f"{self.text}, {size(done)} of {size(self.total)}"
        elapsed = time.monotonic() - self.began
        if 0 < done < self.total and elapsed >= _SECONDS_TO_MEASURE:
            seconds_left = elapsed * (self.total - done) / done
            text += f", {duration(math.ceil(seconds_left))} left"
        return text


class Preparation(Progress):
    """The stage that an interface is in. Any thread may use it.

    It is one of the packager's Progress objects, so the code that makes layers reports to it with `say` and
    `bar`. Both count only inside a stage.

    Attributes:
        display: Returns a context that shows a long stage to the user; the master sets it.
    """

    def __init__(self) -> None:
        self.display: Callable[[], AbstractContextManager[object]] = nullcontext
        self._lock = threading.Lock()
        self._stages: list[_Stage] = []
        self._transfers: list[_Transfer] = []

    @contextmanager
    def stage(self, text: str, *, is_fixable: bool = False) -> Iterator[None]:
        """State what tasks wait for until the context ends. Of several stages, the newest one counts.

        Args:
            text: Continues the word "waiting: ", such as "preparing packages".
            is_fixable: Whether the user or the project's owner should do something about it.
        """
        stage = _Stage(text, is_fixable)
        with self._lock:
            is_first = not self._stages
            self._stages.append(stage)
        try:
            with self.display() if is_first else nullcontext():
                yield
        finally:
            with self._lock:
                self._stages.remove(stage)

    def say(self, text: str) -> None:
        with self._lock:
            if self._stages:
                self._stages[-1].step = text

    @contextmanager
    def bar(self, text: str, total: int | None) -> Iterator[Callable[[int], None]]:
        transfer = _Transfer(text, total)
        with self._lock:
            self._transfers.append(transfer)
        try:
            yield transfer.advance
        finally:
            with self._lock:
                self._transfers.remove(transfer)

    def reason(self) -> Reason | None:
        """Return the current stage with its step; None outside a stage."""
        with self._lock:
            if not self._stages:
                return None
            stage = self._stages[-1]
            # Of parallel transfers, the largest one decides when the stage ends.
            transfer = max(self._transfers, key=lambda each: each.total or 0, default=None)
        if stage.is_fixable:  # an obstacle, which holds up any transfer
            transfer = None
        step = transfer.described() if transfer else stage.step
        text = f"{stage.text}: {step}" if step else stage.text
        fraction = transfer.fraction if transfer else None
        return Reason(stage.text, text, stage.is_fixable, fraction, is_running=False)


class Uploads(Progress):
    """Shows each large upload of a backend as a stage."""

    def __init__(self, preparation: Preparation) -> None:
        self._preparation = preparation

    @contextmanager
    def bar(self, text: str, total: int | None) -> Iterator[Callable[[int], None]]:
        if total is not None and total < _LEAST_UPLOAD:
            yield lambda nbytes: None
            return
        with self._preparation.stage("uploading"), self._preparation.bar(text, total) as advance:
            yield advance

    @contextmanager
    def interruption(self, reason: str) -> Iterator[None]:
        with self._preparation.stage(reason, is_fixable=True):
            yield
