"""The process of one check: enters the sandbox, makes a packed call, and writes a Reply.

It starts in its slot, and loads the call as a worker does with the option shared_disk.
"""

from __future__ import annotations

import json
import os
import pickle
import reprlib
import sys
import time
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from pymw_worker.pickling import values
from pymw_worker.task_process import function
from pymw_worker.wrappers import calls

from pymw.spot_checks import chance, reasons, uses

# Names in the slot.
FOLDER, REPLY, VALUE = "task", "reply.json", "value"

# The forms of a task: one call, the calls of `chunksize=`, a batch of joblib, or a script of `submit_task`.
SINGLE, CHUNK, BATCH, SCRIPT = "single", "chunk", "batch", "script"

SCRATCH_VARIABLES = ("TMPDIR", "TEMP", "TMP", "NUMBA_CACHE_DIR")  # these name the slot's temporary folder

_MAX_ARGUMENTS = 120  # characters


class Request(NamedTuple):
    """The instructions for the process.

    Attributes:
        bundle, arguments: Paths of the worker's files.
        directory: The program's.
        is_in_place: Whether the call is made there, and not with copies of its files.
    """

    bundle: str
    arguments: str
    directory: str
    form: str
    is_in_place: bool


@dataclass
class Reply:
    """The findings of the process. The value is in the file VALUE, unless there is a `failure`.

    Attributes:
        arguments: Those of each call, for messages.
        failure: Why there is no value.
        has_drawn: Whether the call has used unseeded random numbers.
        writes: Whether the sandbox has refused it a write. The program finds that in the journal of uses.
    """

    arguments: list[str] = field(default_factory=list)
    seconds: float = 0.0
    failure: str = ""
    has_drawn: bool = False
    writes: bool = False


def main() -> None:
    """Serve the Request in the command line."""
    from pymw.spot_checks import guard, protection  # noqa: PLC0415  programs on Windows import this module

    request = Request(*json.loads(sys.argv[1]))
    del sys.argv[1:]
    slot, reply = Path.cwd(), Reply()
    journal = uses.Journal(slot / uses.FILE)
    channel = guard.leave_behind(journal)
    try:
        if not protection.enter(str(slot), [request.directory, *sys.path]):
            raise reasons.UncheckedError(reasons.NO_SANDBOX)
        has_listener = guard.show_system_calls(channel)
        if not (has_listener or request.is_in_place):
            raise reasons.UncheckedError(reasons.UNWATCHED)
        sys.addaudithook(uses.AuditHook(journal, has_listener).note)
        _call(request, slot, reply)
    except reasons.UncheckedError as error:
        reply.failure = str(error)
    except BaseException as error:
        reply.failure = f"it raises {type(error).__name__} here"
    (slot / REPLY).write_text(json.dumps(vars(reply)), "ascii")
    os._exit(0)  # without waiting for the call's threads


def _call(request: Request, slot: Path, reply: Reply) -> None:
    os.chdir(slot / FOLDER)
    sys.path[0] = str(slot)  # the worker's archive has this place in a task
    generators = chance.Watch()
    called, args, kwargs = function.load(request.bundle, request.arguments, str(slot / FOLDER))
    with suppress(Exception):  # from the user's __repr__
        reply.arguments = [_shown(*call) for call in _calls_in(request.form, args, kwargs)]
    began = time.monotonic()
    value = function.call(called, args, kwargs)
    reply.seconds = time.monotonic() - began
    reply.has_drawn = generators.has_drawn()
    (slot / VALUE).write_bytes(values.dumps(value))


def _calls_in(form: str, args: Any, kwargs: Any) -> Any:
    """Return the args and kwargs of each call that a task makes."""
    if form == CHUNK:
        return [_as_written(*calls.load(call)) for call in args[0]]
    if form == BATCH:
        return [call for _, *call in args[0].items]
    if form == SCRIPT:
        return [([pickle.loads(args[1])], {})]
    return [(args, kwargs)]


def _as_written(args: Any, kwargs: Any) -> Any:
    """Return a call's args and kwargs without what executor/joblib_batch.py has added."""
    match args:
        case [(str("BatchedCalls"), bytes(), count, keywords), _, *given]:
            return given[:count], dict(zip(keywords, given[count:], strict=True))
    return args, kwargs


def _shown(args: tuple[Any, ...], kwargs: dict[str, Any]) -> str:
    keywords = [f"{name}={reprlib.repr(value)}" for name, value in kwargs.items()]
    text = ", ".join([*map(reprlib.repr, args), *keywords])
    return text if len(text) <= _MAX_ARGUMENTS else text[:_MAX_ARGUMENTS] + "..."
