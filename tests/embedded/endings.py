"""Tasks that end in different ways, for tests with real clients on embedded and stock projects."""

import os
import sys
import time

from pymw_worker import progress


class Lost(LookupError):
    """An exception of the program, with its own constructor."""

    def __init__(self, word: str, *, where: str) -> None:
        super().__init__(f"{word} {where}")
        self.where = where


def greet(name: str) -> dict[str, object]:
    print("hello", name)
    print("careful", file=sys.stderr)
    return {"name": name, "numbers": [1, 2.5, None, b"\0"], "set": {"a", "b"}}


def fail(word: str) -> None:
    raise Lost(word, where="there")


def unreturnable() -> object:
    import threading

    return threading.Lock()


def wait_long() -> None:
    progress(0.5)
    time.sleep(600)


def die_at_once() -> None:
    os._exit(7)
