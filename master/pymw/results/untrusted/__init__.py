"""The reader of strangers' pickles. docs/contributors/threats.md says what it withstands.

A separate interpreter goes through the pickle's opcodes and builds plain data, numpy arrays, pandas tables,
exceptions, and instances of classes that are data. Of what the pickle names, it calls only what a description
in libraries/ has for it, and imports only described libraries.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Any

from pymw.errors import TRUSTED_ADVICE, UntrustedResult
from pymw.results.untrusted.classes import Classes
from pymw.results.untrusted.interpreter import Interpreter, NeedsRehearsal
from pymw.results.untrusted.limits import LIMITS, Limits
from pymw.results.untrusted.placeholders import one_line
from pymw.results.untrusted.refusals import Tolerant, advice, listed
from pymw.results.untrusted.rehearsal import Misplaced, Rehearsal, Rehearsed


def reader(allow: Iterable[Callable[..., Any] | str] = (), limits: Limits = LIMITS) -> Callable[[bytes], Any]:
    """Make a function that returns the value of a stranger's pickle, or raises UntrustedResult.

    Args:
        allow: Classes whose instances may be built, functions, and names of libraries, such as "xarray".
        limits: The most that one pickle may cost.

    Raises:
        TypeError: An entry cannot be allowed.
    """
    classes = Classes(allow)

    def read(data: bytes) -> Any:
        data = bytes(data)
        try:
            return _read(data, classes, limits)
        except UntrustedResult as error:
            is_misplaced = isinstance(error, Misplaced)
            refused = UntrustedResult(str(error), error.asked, data)
        except Exception as error:  # whatever builders raise for wrong types and values
            # Without the chain: its frames would keep what was built so far.
            raise UntrustedResult(f"the result is damaged: {one_line(error)}", data=data) from None
        raise _explained(refused, classes, limits, is_misplaced) if refused.asked else refused

    return read


def _read(data: bytes, classes: Classes, limits: Limits) -> Any:
    with suppress(NeedsRehearsal):
        return Interpreter(data, classes, limits).read()
    Rehearsal(data, classes, limits).check()
    return Rehearsed(data, classes, limits).read()


def _explained(
    refused: UntrustedResult, classes: Classes, limits: Limits, is_misplaced: bool
) -> UntrustedResult:
    """Return a refusal that names all missing classes, and how to allow them.

    The first reading stops at the first one, so the pickle is read again with stand-ins. If it holds an
    exception, the readable part of that is kept.

    Args:
        is_misplaced: Whether the refusal is about a function that needs its own entry in that place.
    """
    reader = Tolerant(refused.data, classes, limits, misses_unlisted=is_misplaced)
    try:
        value = reader.read()
    except Exception:  # it is damaged as well, or goes beyond a limit
        value = None
    missing = list(reader.missing) or [refused.asked]
    words = advice(missing)
    others = [name for name in missing if not f"{name} ".startswith(f"{refused.asked} ")]
    reason = f"{refused}, and for {listed(others)}" if others else refused
    explained = UntrustedResult(f"{reason}; {words}{TRUSTED_ADVICE}", refused.asked, refused.data)
    if isinstance(value, Exception):
        value.add_note(f"Not all of this exception was read: {words}")
        explained.raised = value
    return explained
