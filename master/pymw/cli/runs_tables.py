"""Prints `pymw runs` and `pymw status` as tables. It is separate because `rich` is slow to import."""

import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from pymw_packager.plurals import counted

from pymw.cli.tables import print_table
from pymw.durations import ago, duration
from pymw.tasks.dependence import only_for
from pymw.terminal import as_path, in_a_line, typed, visible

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
    raised = facts["project"]["raised"] if facts["project"] else 0
    numbers = facts | {"failed": facts["failed"] + raised, "running": facts["running"] - raised}
    counts = ", ".join(f"{numbers[name]:,} {name}" for name in _COUNTS[1:])
    if facts["running"] and not facts["in_use"]:  # only the project knows which of them are running
        counts = counts.replace(" running", " left to the project")
    _line(f"{facts['folder']}: {counted(facts['tasks'], 'task')}: {counts}")
    if facts["earlier"]:
        earlier = counted(facts["earlier"], "more task belongs", "more tasks belong")
        _line(f"{earlier} to earlier versions of the functions.")
    for line in facts["waits"]:
        _line(f"waiting, {in_a_line(line)}")
    for line in (*_at_project(facts), *_needs(facts)):
        _line(in_a_line(line))
    _line(_program(facts))
    _line(_speed(facts))
    if facts["spot_checks"]:
        _line(in_a_line(facts["spot_checks"]))
    for title, parts in (("function", list(_functions(facts))), ("worker", facts["workers"])):
        if parts:
            print()
            _print_parts(title, parts)
    for failure in facts["failures"]:
        kind, example = (in_a_line(failure[name][:_EXAMPLE]) for name in ("type", "example"))
        _line(f"\n{failure['count']:,} failed: {kind}, such as task {failure['task']}:\n  {example}")
    for doubt in facts["doubts"]:
        _line(
            f"\n{doubt['count']:,} in doubt, such as task {doubt['task']}:\n  {in_a_line(doubt['message'])}"
        )


def _functions(facts: dict[str, Any]) -> Iterator[dict[str, Any]]:
    """Yield the counts of each function, with the failures that only the project has yet."""
    by_function = facts["project"]["raised_by_function"] if facts["project"] else {}
    for counts in facts["functions"]:
        raised = by_function.get(counts["number"], 0)
        yield counts | {"failed": counts["failed"] + raised, "unfinished": counts["unfinished"] - raised}


def _at_project(facts: dict[str, Any]) -> Iterator[str]:
    """Yield what the project has said about the calls that were left to it."""
    project = facts["project"]
    if project is None:
        return
    if project["problem"]:
        yield f"The project cannot be asked now, so more calls may be done: {project['problem']}"
        return
    done = facts["finished"] + facts["failed"] + project["done"]
    calls = counted(facts["tasks"], "call is", "calls are")
    line = f"{done:,} of {calls} done, and the next start collects {project['done']:,}."
    if project["running"] or project["waiting"]:
        waiting = counted(project["waiting"], "waits", "wait")
        line += f" Computers have {project['running']:,}, and {waiting} for one."
    if project["seconds_left"]:
        line += f" About {duration(project['seconds_left'])} left."
    yield line
    if project["raised"]:
        yield f"Calls that have failed, and whose errors the next start collects: {project['raised']:,}."
    if project["unexamined"]:
        unexamined = counted(project["unexamined"], "call that is done has", "calls that are done have")
        yield f"This server cannot tell whether {unexamined} failed. The next start shows that."
    if project["caveat"]:
        yield project["caveat"]
    yield from (f"waiting: {reason}" for reason in project["waits"])
    if project["failed"]:
        yield f"Calls that the project could not finish, and leaves to the next start: {project['failed']:,}."
    if project["done"]:
        folder = as_path(Path(facts["folder"]))
        yield f"`pymw collect {typed(folder)}` saves the calls that are done in the run, without the program."


def _needs(facts: dict[str, Any]) -> Iterator[str]:
    """Yield what the project cannot finish without the program."""
    needs = facts["needs_program"]
    if needs is None:
        return
    waiting = needs["calls"] + facts["waiting"]
    if waiting and not facts["in_use"]:
        yield f"Calls that wait for the program's next start: {waiting:,}."
    for reason in needs["reasons"]:
        yield f"The run finishes only while its program is running: {reason}."
    if needs["platforms"] and facts["running"]:
        yield only_for(needs["platforms"])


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
        speed += f" About {duration(facts['seconds_left'])} left."
    return speed


def _print_parts(title: str, parts: Sequence[dict[str, Any]]) -> None:
    rows = []
    for part in parts:
        counts = [f"{part[name]:,}" for name in ("finished", "failed", "unfinished")]
        times = [_seconds(part["seconds_each"]), _seconds(part["seconds"])]
        rows.append([part[title], *counts, *times, _ago(part["last_result"])])
    print_table([title, "finished", "failed", "unfinished", "each", "in all", "last result"], rows, _NUMBERS)


def _line(text: str) -> None:
    print(visible(text))


def _ago(moment: float | None) -> str:
    return "never" if moment is None else ago(moment, max(moment, time.time()))


def _seconds(seconds: float | None) -> str:
    return "–" if seconds is None else duration(seconds)
