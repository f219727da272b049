"""Keeps PyMW's threads from destroying the program's Tk objects.

    plt.plot(values)
    plt.close()                    # the window's objects refer to each other, so they remain as garbage
    list(master.map(fit, rows))    # the program waits, and our threads allocate

Python collects garbage in whichever thread allocates. But Tcl aborts the process with "Tcl_AsyncDelete" if an
interpreter is deleted in another thread than its own, and the finalizers of images and variables fail there.
So before a collection in one of our threads, we take references to Tk's objects, which then are not garbage.
The main thread's next collection drops these references. All other garbage is collected as usual.
"""

from __future__ import annotations

import gc
import sys
import threading
from collections.abc import Callable
from operator import attrgetter
from types import ModuleType
from typing import Any

_OUR_THREADS = "pymw"  # is in their names
_START = "start"  # the phase before a collection
_OLDEST = 2  # of the generations
# The classes whose objects have an interpreter, or call it in their finalizers, by module.
_CLASSES = {
    "tkinter": ("Misc", "Variable", "Image"),
    "tkinter.font": ("Font",),
    "tkinter.ttk": ("Style",),
    "PIL.ImageTk": ("PhotoImage", "BitmapImage"),
}

_held: dict[str, Any] = {}  # under _START: the objects by their ids


class _Callback(threading.local):
    """The collector's callback, which is another function in the main thread than in the others.

    The main thread must run no Python code in it, because the collector would swallow a KeyboardInterrupt
    there. So it calls `_held.pop(phase, details)`, and only built-in functions lead to that.
    """

    __call__: Any = property(attrgetter("function"))

    def __init__(self) -> None:
        is_main = threading.get_ident() == threading.main_thread().ident
        self.function: Callable[..., object] = _held.pop if is_main else _hold


def protect(tkinter: ModuleType) -> None:
    """Begin to watch collections, because the program has imported tkinter."""
    gc.callbacks.append(_Callback())


def _hold(phase: str, details: dict[str, int]) -> None:
    """Refer to Tk's objects among those that one of our threads is about to collect."""
    # While we hold objects, no other thread may move new ones to an old generation unseen.
    if phase != _START or not (_START in _held or _is_our_thread()):
        return
    classes = _loaded_classes()
    generations = _generations_to_search(details["generation"])
    held = _held.setdefault(_START, {})
    for generation in generations:
        held.update(
            {id(each): each for each in gc.get_objects(generation) if issubclass(type(each), classes)}
        )


def _generations_to_search(collected: int) -> range:
    """Return the generations in which a collection may find objects that we don't hold, oldest first."""
    # The incremental collector of Python 3.14.0 to 3.14.4 has no third threshold. Each of its collections
    # takes a part of the old objects, whichever generation it names. These are many, so we search them once.
    is_incremental = gc.get_threshold()[_OLDEST] == 0
    oldest = collected
    if is_incremental:
        oldest = 0 if _START in _held else _OLDEST
    return range(oldest, -1, -1)


def _is_our_thread() -> bool:
    # `current_thread` would register a dummy for a thread that is just starting or ending.
    ours = [thread.ident for thread in threading.enumerate() if _OUR_THREADS in thread.name.lower()]
    return threading.get_ident() in ours


def _loaded_classes() -> tuple[type, ...]:
    named = [getattr(sys.modules.get(module), name, None) for module in _CLASSES for name in _CLASSES[module]]
    return tuple(each for each in named if isinstance(each, type))
