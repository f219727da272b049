"""The lines in which a start says what has changed in a function, and what follows from that."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from pymw_packager.plurals import counted, noun

from pymw.programs.changes.traits import OWN_CODE
from pymw.terminal import as_path, typed, visible

# Changes that have no label of a part.
UNKNOWN = "its code, a variable or a module"  # since an earlier release has saved the values
NAMED_FILE = "a file that it names"
FORM = "the chunksize"

_MOST_CHANGES = 4  # that one line names


def listed(words: Sequence[str]) -> str:
    """Return "a, b and c"."""
    if len(words) > _MOST_CHANGES:
        words = [*words[: _MOST_CHANGES - 1], f"{len(words) - _MOST_CHANGES + 1} more"]
    return " and ".join(filter(None, [", ".join(words[:-1]), words[-1]]))


def _have_changed(changes: Sequence[str]) -> str:
    ordered = sorted(changes, key=lambda label: label != OWN_CODE)
    return f"{listed(ordered)} {noun(len(ordered), 'has', 'have')} changed"


def computing_again(name: str, changes: Sequence[str], folder: Path, word: str) -> str:
    """Return why saved calls run again. `word` names the function for `pymw adopt`; "" if it cannot help."""
    line = f"computing {name} again, because {_have_changed(changes)}"
    if not word:
        return visible(f"{line}. The run cannot tell which of its saved values belong to this function")
    return visible(
        f"{line}. To keep its finished values, stop this program and run "
        f"`pymw adopt {typed(as_path(folder))} {typed(word)}`"
    )


def adopting(name: str, changes: Sequence[str]) -> str:
    """Return the line before the first adopted value."""
    return visible(f"adopting the finished values of {name}, although {_have_changed(changes)}")


def unclear(name: str) -> str:
    """Return why a declaration is refused."""
    return visible(
        f"adopting no values of {name}, because the run has several functions with that name, and cannot "
        "tell which one this call continues"
    )


def moved_parameters(name: str, version: int) -> str:
    """Return why calls with equal positional arguments don't pair."""
    return visible(
        f"adopting no values of {name} from version {version} for calls whose arguments now go to other "
        "parameters"
    )


def other_round(name: str) -> str:
    """Return why a call gets none of the values of equal calls."""
    return visible(
        f"adopting no values of {name} for some calls: equal calls have read different inputs, and none that "
        "has finished has read the present ones"
    )


def nothing_adopted(name: str) -> str:
    """Return the last line about a declaration that has had no effect."""
    return visible(f"{name} has adopted no values: the run had none for the calls that were missing")


def postponed(name: str, calls: int, folder: Path, has_priorities: bool) -> str:
    """Return the line about the calls of earlier versions that wait at the project."""
    priority = ", now with the lowest priority" if has_priorities else ""
    return visible(
        f"the project still has {counted(calls, 'call')} of an earlier version of {name}{priority}. To "
        "cancel only such calls, stop this program and run "
        f"`pymw cancel {typed(as_path(folder))} --earlier-versions`"
    )
