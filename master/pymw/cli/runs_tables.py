"""Prints `pymw runs` and `pymw status` as tables. It is separate because `rich` is slow to import."""

import time
from collections.abc import Sequence
from typing import Any

from pymw.cli.tables import print_table
from pymw.terminal import in_a_line, visible

_MINUTE, _HOUR, _DAY = 60, 3600, 86400
_COUNTS = ("tasks", "finished", "failed", "running", "waiting")
_NUMBERS = {*_COUNTS, "unfinished", "each", "in all"}
_EXAMPLE = 300  # characters of a failure's message


def print_runs(runs: Sequence[dict[str, Any]]) -> None:
    """Print one line for each run."""
    rows = []
    for run in runs:
        if "error" not in run:
            counts = [f"{run[name]:,}" for name in _COUNTS]
            rows.append(
                [run["name"], *counts, _ago(run["last_change"]), "works on it" if run["in_use"] else "–"]
            )
    print_table(["run", *_COUNTS, "last change", "program"], rows, _NUMBERS)


def print_status(facts: dict[str, Any]) -> None:
    """Print everything about one run."""
    counts = ", ".join(f"{facts[name]:,} {name}" for name in _COUNTS[1:])
    _line(f"{facts['folder']}: {facts['tasks']:,} tasks: {counts}")
    if facts["earlier"]:
        _line(f"{facts['earlier']:,} more tasks belong to earlier versions of the functions.")
    _line(_program(facts))
    _line(_speed(facts))
    for title, what in (("function", "functions"), ("worker", "workers")):
        if facts[what]:
            print()
            _print_parts(title, facts[what])
    for failure in facts["failures"]:
        kind, example = (in_a_line(failure[name][:_EXAMPLE]) for name in ("type", "example"))
        _line(f"\n{failure['count']:,} failed: {kind}, such as task {failure['task']}:\n  {example}")


def _program(facts: dict[str, Any]) -> str:
    if not facts["in_use"]:
        return f"No program works on it; the last change was {_ago(facts['last_change'])}."
    owner = facts["owner"]
    if not {"pid", "host", "since"} <= owner.keys():
        return "A program works on it."
    since = time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(owner["since"]))
    return f"Process {owner['pid']} on {owner['host']} works on it since {since}."


def _speed(facts: dict[str, Any]) -> str:
    rates = [
        f"{facts[name]:,.1f} {period}"
        for name, period in (("per_minute_lately", "lately"), ("per_minute", "overall"))
        if facts[name] is not None
    ]
    speed = f"Results per minute: {', '.join(rates) or 'not known yet'}."
    if facts["seconds_left"]:
        speed += f" About {_duration(facts['seconds_left'])} left."
    return speed


def _print_parts(title: str, parts: Sequence[dict[str, Any]]) -> None:
    rows = []
    for part in parts:
        counts = [f"{part[name]:,}" for name in ("finished", "failed", "unfinished")]
        times = [_duration(part["seconds_each"]), _duration(part["seconds"])]
        rows.append([part[title], *counts, *times, _ago(part["last_result"])])
    print_table([title, "finished", "failed", "unfinished", "each", "in all", "last result"], rows, _NUMBERS)


def _line(text: str) -> None:
    print(visible(text))


def _ago(moment: float | None) -> str:
    if moment is None:
        return "never"
    return f"{_duration(max(0.0, time.time() - moment))} ago"


def _duration(seconds: float | None) -> str:
    if seconds is None:
        return "–"
    if seconds < 1:
        return f"{1000 * seconds:.0f} ms"
    if seconds < 2 * _MINUTE:
        return f"{seconds:.1f} s" if seconds < 10 else f"{seconds:.0f} s"
    if seconds < 2 * _HOUR:
        return f"{seconds / _MINUTE:.0f} min"
    return f"{seconds / _HOUR:.0f} h" if seconds < 2 * _DAY else f"{seconds / _DAY:.0f} days"
