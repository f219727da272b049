"""Puts the outcome of `--try` into lines for people, and into facts for JSON."""

from pathlib import Path
from typing import Any

from pymw_packager.try_out import wine
from pymw_packager.try_out.process import last_line
from pymw_packager.try_out.pythons import EMBEDDED, RUNTIME, SYSTEM, TryOut
from pymw_packager.try_out.task import TaskRun, unfinished

_TITLES = {EMBEDDED: "embedded Python", SYSTEM: "system's Python", RUNTIME: "wasi runtime's Python"}
_SHOWN_LINES = 12  # of the stderr of a failed task


def lines(tried: TryOut) -> list[str]:
    """Return what has run with an app version, or why nothing has."""
    name = _name(tried)
    if tried.verdict.faults:
        return [f"{name}: not run, because its files have faults"]
    if tried.need:
        return [f"{name}: not run, but its files are good", f"  It needs {tried.need}."]
    state = "failed" if tried.failures else "works"
    not_imported = {package: why for run in tried.runs.values() for package, why in run.not_imported.items()}
    caveat = f", without {', '.join(sorted(not_imported))}" if not_imported else ""
    text = [f"{name}: {state} {_place(tried)}{caveat}"]
    text += [f"  {package} cannot be imported: {why}" for package, why in sorted(not_imported.items())]
    for kind, run in sorted(tried.runs.items()):
        if kind in tried.failures:
            text.append(f"  {_TITLES[kind]}: failed, with these last messages:")
            text += [f"    {line}" for line in run.ended.stderr.strip().splitlines()[-_SHOWN_LINES:]]
        else:
            text.append(f"  {_TITLES[kind]}: {_success(kind, run)}")
    if list(tried.runs) == [EMBEDDED]:
        where = "in this new Windows" if tried.emulator == wine.NAME else "that is suitable"
        text.append(f"  {_TITLES[SYSTEM]}: the search found none {where}")
    return text


def _success(kind: str, run: TaskRun) -> str:
    path = f" ({run.executable})" if kind == SYSTEM else ""
    return f"{run.python}{path} ran a task in {run.ended.elapsed_seconds:.1f} s"


def failures(tried: TryOut) -> list[str]:
    """Return a sentence for each failed task."""
    return [f"{_name(tried)}: {_failure(kind, run)}" for kind, run in tried.failures.items()]


def _failure(kind: str, run: TaskRun) -> str:
    if run.succeeded:
        return f"the embedded Python does not work here, so the launcher took {run.executable}"
    if run.ended.succeeded:  # the task has raised an exception
        return f"the task failed for the {_TITLES[kind]}: {last_line(run.ended.stderr)}"
    return f"the task failed for the {_TITLES[kind]}, with exit status {run.ended.exit_status}"


def _name(tried: TryOut) -> Path:
    folder, current = tried.verdict.folder, Path.cwd()
    return folder.relative_to(current) if current in folder.parents else folder


def _place(tried: TryOut) -> str:
    first = next(iter(tried.runs.values()))
    program = tried.emulator or first.client
    return f"in {program}" if program else "on this computer, without BOINC"


def facts(tried: TryOut) -> dict[str, Any]:
    """Return how an app version's tasks ran. The top level describes the first failure, or the first task."""
    first = next(iter((tried.failures or tried.runs).values()), None)
    if first is None:
        first = unfinished("\n".join(tried.verdict.faults))
    return {
        "folder": str(tried.verdict.folder),
        **_run_facts(first),
        "succeeded": not tried.is_faulty,
        "emulator": tried.emulator,
        "tasks": {kind: _run_facts(run) for kind, run in tried.runs.items()},
    }


def _run_facts(run: TaskRun) -> dict[str, Any]:
    return {
        "client": run.client,
        "succeeded": run.succeeded,
        "state": run.ended.state,
        "exit_status": run.ended.exit_status,
        "elapsed_seconds": run.ended.elapsed_seconds,
        "python": run.python,
        "executable": run.executable,
        "embedded": run.is_embedded,
        "not_imported": run.not_imported,
        "sandbox_stops": run.stopped,
        "stderr": run.ended.stderr,
    }
