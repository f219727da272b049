"""Lets a pool's process, or a thread of the program, report what its tasks read (pymw_worker/reads)."""

from __future__ import annotations

import sys
from collections.abc import Iterable
from functools import lru_cache
from pathlib import Path
from typing import Any

from pymw_worker import names

from pymw.system import current_folder


def begin(homes: Iterable[str] = (), is_program: bool = False) -> None:
    """Begin to watch this process, for a run. By default, the program's folders are those of the process."""
    from pymw_worker.reads import watch  # noqa: PLC0415  programs without a run must not pay for it

    script = Path(sys.argv[0]) if sys.argv and not is_program else Path()
    of_process = current_folder.read_plainly() or "", str(script.parent) if script.suffix == ".py" else ""
    watch.begin(_scope(tuple(homes) or of_process), is_program)


@lru_cache(maxsize=1)  # another library's process begins again for each task
def _scope(homes: tuple[str, ...]) -> Any:
    from pymw_worker.reads import scope  # noqa: PLC0415

    return scope.Scope(homes, ())


def end() -> None:
    """Undo one `begin`."""
    sys.modules[names.READS].end()


def begin_task(key: str, *folders: str | None) -> Any:
    """Return the watch.Task that begins in this thread; None if the process works for no run."""
    watch = sys.modules.get(names.READS)
    return watch.Task(key, *folders) if watch and watch.is_on() else None


def note_call(function: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> None:
    """Note what a thread of the program is about to call, after `begin_task`."""
    sys.modules[names.READS].note_call(function, args, kwargs, current_folder.read())


def text_of(task: Any) -> str:
    """End a watch.Task, and return the fact about what it has read."""
    return "\n".join(task.end())
