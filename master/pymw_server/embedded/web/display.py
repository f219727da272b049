"""Text for pages: numbers, times, BOINC's codes in words, and strangers' text made harmless."""

from __future__ import annotations

import functools
import re
import sqlite3
import time
import unicodedata
from typing import NamedTuple

from pymw.boinc.protocol.exit_statuses import EXIT_STATUSES
from pymw.boinc.protocol.job_names import label_of, mark_of
from pymw.boinc.protocol.statuses import ErrorMask, Outcome, State, Validity
from pymw.durations import duration
from pymw_packager.plurals import counted
from pymw_platforms import BROWSER, all_platforms, load
from pymw_worker.gpu.cards import TITLES
from rich.filesize import decimal

from pymw_server.embedded.records.time_shares import TIME_TITLES, TimeShares
from pymw_server.embedded.scheduling.cards import from_text

SHORTENED = "…"

_ESCAPES = re.compile(r"\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b]*(?:\x07|\x1b\\)?|[@-Z\\-_])")
_MARKS = re.compile(
    r"((?:[\u0300-\u036f\u0483-\u0489\u1ab0-\u1aff\u1dc0-\u20ff\ufe20-\ufe2f]){3})"
    r"[\u0300-\u036f\u0483-\u0489\u1ab0-\u1aff\u1dc0-\u1dff\u20d0-\u20ff\ufe20-\ufe2f]+"
)
# Clients have them, and pymw-package does not build for them.
_OTHER_PLATFORMS = {
    "aarch64-android-linux-gnu": "Android, 64-bit ARM",
    "arm-android-linux-gnu": "Android, 32-bit ARM",
    BROWSER: load(BROWSER).title,
}
_MASKS = {
    ErrorMask.COULDNT_SEND: "no computer could take it",
    ErrorMask.TOO_MANY_SUCCESSES: "its results never agreed",
    ErrorMask.TOO_MANY_TOTAL: "was tried too often",
    ErrorMask.CANCELLED: "cancelled",
}
_OUTCOMES = {
    Outcome.SUCCESS: "success",
    Outcome.COULDNT_SEND: "could not be sent",
    Outcome.CLIENT_ERROR: "error",
    Outcome.NO_REPLY: "no reply by the deadline",
    Outcome.DIDNT_NEED: "not needed any more",
    Outcome.VALIDATE_ERROR: "output missing or damaged",
    Outcome.CLIENT_DETACHED: "computer left the project",
}
_VALIDITIES = {
    Validity.VALID: "valid",
    Validity.INVALID: "differs from the valid result",
    Validity.INCONCLUSIVE: "not decided: results differ",
}
_INVISIBLE = ("Cc", "Cf", "Cs", "Co", "Cn", "Zl", "Zp")  # categories of Unicode


def line(text: str, longest: int = 60) -> str:
    """Return untrusted text on one line, shortened, without invisible characters."""
    text = " ".join(_visible(_decoded(text[: 20 * longest])).split())
    return text if len(text) <= longest else text[: longest - 1].rstrip() + SHORTENED


def cards(text: str) -> str:
    """Return a computer's graphics cards, from their column in the table `host`."""
    parts = []
    for each in from_text(text):
        facts = [TITLES[kind] for kind in each.kinds.split()]
        if each.memory > 0:
            facts.insert(0, decimal(int(each.memory)))
        parts.append(f"{each.number} x {line(each.name)}: {', '.join(facts)}")
    return "; ".join(parts)


def block(text: str, longest: int) -> str:
    """Return untrusted text with its line breaks; only the end if it is long."""
    ending = text[-4 * longest :]
    shown = _visible(ending.replace("\r\n", "\n").replace("\r", "\n")).strip("\n")
    if len(shown) > longest or len(text) > len(ending):
        return f"{SHORTENED}\n{shown[-longest:]}"
    return shown


def platform(name: str) -> str:
    """Return a platform's name in readable form."""
    return _platform_titles().get(name) or line(name, 40) or "unknown"


@functools.cache
def _platform_titles() -> dict[str, str]:
    return {platform.name: platform.title for platform in all_platforms()} | _OTHER_PLATFORMS


def batch(name: str, longest: int = 40) -> str:
    """Return a batch's label: the name of its program or run, or else its own."""
    return line(label_of(name), longest)


def mark(name: str) -> str:
    """Return what tells a batch from others with the same label, such as "#3f2a"; "" if it has no label."""
    return mark_of(name)


def task(row: sqlite3.Row) -> str:
    """Return a job's name for people, given its name, function and calls: "simulate 17 (60 calls)"."""
    if not row["function"]:
        return str(row["name"])
    name = f"{line(row['function'])} {row['name'].rpartition('_')[2]}"
    return name if row["calls"] == 1 else f"{name} ({number(row['calls'])} calls)"


def mask(number: int, computers: int) -> str:
    """Describe the error mask of a workunit that has failed on this many computers."""
    words = [text for flag, text in _MASKS.items() if number & flag]
    if number & ErrorMask.TOO_MANY_ERRORS:
        # An attempt that a volunteer has aborted, or that was never reported, is no failure.
        words.append(
            f"failed on {counted(computers, 'computer')}" if computers else "no computer finished it"
        )
    return ", ".join(words) or "unknown"


def time_left(tasks: int, ended: int, busy: float, is_open: bool = False) -> str:
    """Estimate the remaining time of a batch from its speed so far; "" if that is not known yet.

    Args:
        tasks, ended: How many tasks it has, and how many of them have ended.
        busy: The seconds in which computers have worked on it, which leaves out pauses.
        is_open: Whether its program has more tasks than these.
    """
    # At first, the time is mostly the computers' downloads.
    if is_open or not 0 < ended < tasks or not busy or (ended < tasks / 10 and busy < 600):
        return ""
    return f", about {span((tasks - ended) * busy / ended)} left"


def exit_status(number: int | None) -> str:
    """Return a client's exit status and what it means."""
    if number is None:
        return "none"
    return f"{number}: {EXIT_STATUSES[number].meaning}" if number in EXIT_STATUSES else str(number)


def result(state: int, outcome: int, validity: int) -> str:
    """Return the state of a result in words."""
    if state != State.OVER:
        return "waiting" if state == State.UNSENT else "in progress"
    text = _OUTCOMES.get(Outcome(outcome), "unknown")
    judged = _VALIDITIES.get(Validity(validity))
    return f"{text}, {judged}" if judged and outcome == Outcome.SUCCESS else text


def number(value: float) -> str:
    """Return a number with narrow spaces between thousands, which cannot be mistaken for decimal points."""
    return f"{value:,.{2 if value < 10 and value % 1 else 0}f}".replace(",", "\N{NARROW NO-BREAK SPACE}")


def sizes(least_and_most: tuple[int, int]) -> str:
    """Format the smallest and the largest size as a range, or as one size if they look the same."""
    least, most = (decimal(size, separator="\N{NO-BREAK SPACE}") for size in least_and_most)
    return most if least == most else f"{least} to {most}, depending on your system"


def span(seconds: float) -> str:
    """Return a length of time that a browser does not break between two lines."""
    return duration(seconds).replace(" ", "\N{NO-BREAK SPACE}")


class BarPart(NamedTuple):
    """A part of a bar that is 1000 units wide; `name` is also its CSS class."""

    name: str
    x: float
    width: float
    description: str


def time_bar(shares: TimeShares) -> list[BarPart]:
    """Return the parts of the bar for a program's or a computer's time, from left to right."""
    parts, x = [], 0.0
    for name, fraction in shares.fractions().items():
        if fraction:
            description = f"{TIME_TITLES[name]}: {duration(getattr(shares, name))} ({fraction:.0%})"
            parts.append(BarPart(name, round(x, 1), round(1000 * fraction, 1), description))
        x += 1000 * fraction
    return parts


def time_shares(shares: TimeShares) -> str:
    """Return the same in words."""
    return ", ".join(part.description for part in time_bar(shares)) or "no time yet"


def utc(then: float) -> str:
    """Format a time in UTC, to the second."""
    return time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(min(max(then, 0.0), 4e9)))


def _decoded(text: str) -> str:
    """Decode UTF-8 that was read as Latin-1, as the text of requests is."""
    try:
        return text.encode("latin-1").decode("utf-8")
    except UnicodeError:
        return text


def _visible(text: str) -> str:
    text = _ESCAPES.sub("", text)
    kept = "".join(c if c in "\n\t" or unicodedata.category(c) not in _INVISIBLE else " " for c in text)
    return _MARKS.sub(r"\1", kept)
