"""Compares a task's report with this computer, and names each difference with the option that removes it.

    glob("tables/*.csv")                        the task has found 2 files, and the program has 3
    Path("~/.config/lab.ini").expanduser()      a volunteer lacks it, and a task on generic has read it
    os.remove("old.txt")                        the program still has it

The report may come from a stranger. Its names are only looked up and shown, and the answers stay here.
"""

from __future__ import annotations

import os
import re
import sys
import tempfile
import time
from collections.abc import Container, Iterable, Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path, PurePosixPath
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from pymw_packager.private_files import secret_rules
from pymw_packager.warn_once import WarnOnce
from pymw_worker.files import evidence, file_watch
from pymw_worker.files import withheld as withheld_inputs

from pymw import terminal
from pymw.errors import LoadError
from pymw.files import companions
from pymw.files.file_names import as_typed, name_in_home, path_of, relative_name
from pymw.files.returning import file_hints, large_inputs, lost_work, wanted_files, withheld
from pymw.files.returning.file_report import FileReport, inputs_of
from pymw.files.returning.implied_outputs import (
    given_options,
    has_chosen_outputs,
    has_only_scratch,
    listed_patterns,
    matching,
)
from pymw.files.returning.in_place import ProgramFolder
from pymw.files.returning.naming import Naming, sentence
from pymw.files.returning.wanted_files import Named, NamedByTasks
from pymw.files.task_folder import is_hidden
from pymw.future import Future
from pymw.programs.command import Command
from pymw.programs.user_function import UserFunction
from pymw.system import doubts
from pymw.tasks import ending, shared_disk
from pymw.tasks.ending import Ending
from pymw.tasks.reasons import Cause, Reason

Task = Future[Any]

_MAX_PATTERNS = 20  # of one task
_MAX_VISITED = 100_000  # entries of folders for all of these
_MAX_LACKING = 100
_MAX_REMEMBERED = 20  # paths that one listing has lacked
_NAME_OF_FILE = re.compile(r"[\w ./*?+-]{1,200}")
_IF_SCRATCH = (
    ". If you don't need them, set outputs=False, "
    "and also fresh=True if a call must not find the files of other calls"
)
_IN_VAIN = "has looked in vain for", "which this computer has"
_DID_NOT_COME_BACK = (
    ", which did not come back: a task's files must fit into the option disk=, be "
    "fewer than 8,000, and have names that Windows can store"
)
_MAX_COMPARED = 10_000  # listings that are remembered
# Libraries make these again wherever they are missing, and PyMW sends its own.
_REMADE = re.compile(r"(\A|/)\.?(matplotlib|fontconfig|fonts|numba|pymw)(/|\Z)")


class Workers(NamedTuple):
    """Where tasks run.

    Attributes:
        may_be_here: Whether those without files run in the program's folder.
        on_volunteers: Whether they run on volunteers' computers.
        have_own_folders: Whether each has a folder that ends with it, even without files.
    """

    may_be_here: bool
    on_volunteers: bool
    have_own_folders: bool = False


class _Comparison(NamedTuple):
    """The Unix time at which a listing was compared, and the first paths that the task lacked."""

    moment: float
    lacking: list[Path]


class Differences:
    """Compares the reports of one master's tasks.

    Args:
        workers: Where they run.
        folder: Has put their files in place.
    """

    def __init__(self, workers: Workers, folder: ProgramFolder) -> None:
        self._workers = workers
        self._folder = folder
        self._is_output = folder.has_written
        self._warnings = doubts.Doubts()
        self._advice = WarnOnce()
        self._naming = Naming()
        self._named = NamedByTasks()
        self._missed: WeakKeyDictionary[UserFunction, list[str]] = WeakKeyDictionary()
        self._compared: dict[tuple[str, str, int], _Comparison] = {}

    def lacking(self, task: Task, report: FileReport) -> list[Path]:
        """Return the program's paths that a task has looked for in vain. Call it before its files arrive."""
        paths = _existing(report.missed)
        with suppress(OSError, ValueError):
            paths += self._not_listed(task, report, file_watch.LISTED)
        with suppress(OSError, ValueError):  # it may have created what it has not found, as shelve does
            paths += self._unsent(task, list(report.of_kind(file_watch.UPDATED)))
        return list(dict.fromkeys(paths))[:_MAX_LACKING]

    def needed(self, task: Task, report: FileReport) -> list[Path]:
        """Return those lacking paths that fail a task (evidence.py). Call it before its files arrive."""
        if not self._has_own_folder(task):
            return []
        sought = list(report.of_kind(evidence.SOUGHT))
        if not self._workers.on_volunteers:  # the task has looked at this very computer
            sought = [name for name in sought if not file_watch.is_absolute(name)]
        own = {*report.written, *report.of_kind(evidence.LEFT)}
        # In any pool, it is a matter of chance which of several calls is the first to make a missing file.
        sought = [name for name in sought if not (name in own and self._is_newer(name, task))]
        paths = _existing(sought)
        with suppress(OSError, ValueError):
            paths += self._unsent(task, [name for name in sought if relative_name(name) == name])
        with suppress(OSError, ValueError):
            listed = self._not_listed(task, report, evidence.SEARCHED)
            paths += [path for path in listed if path.as_posix() not in own]
        paths = list(dict.fromkeys(paths))[:_MAX_LACKING]
        return [path for path in paths if not self._is_library_login(task, path)]

    def _is_newer(self, name: str, task: Task) -> bool:
        """Return whether another task has created one of the program's files since this one's submission."""
        with suppress(OSError, ValueError):
            return self._folder.has_created(path_of(name, Path.cwd()), task.submitted)
        return False

    def _has_own_folder(self, task: Task) -> bool:
        options = task.options
        is_apart = self._workers.have_own_folders or bool(options.files or options.outputs)
        return is_apart and not options.reads_originals

    def reasons(
        self, task: Task, end: Ending, report: FileReport, needed: list[Path], incidental: Container[str]
    ) -> list[Reason]:
        """Return why the files of a task fail it. It may leave the `incidental` ones."""
        if end.status not in (ending.VALUE, ending.EXCEPTION) or not self._has_own_folder(task):
            return []
        reasons = [Reason(Cause.LOOKUP, message) for message in _caught_refusals(report)]
        with suppress(OSError, ValueError):
            if needed:
                verb, clause = _IN_VAIN
                after = self._about_lacking(task, needed, clause, self._other_way(task, end))
                message = sentence(f"{task.work.name} {verb} ", list(map(_shown, needed)), after)
                reasons.append(Reason(Cause.LOOKUP, message))
        with suppress(OSError, ValueError):
            lost = self._lost(task, end, report, needed, incidental)
            reasons += [Reason(Cause.LEFT_FILES, message) for message in lost]
        return reasons

    def _lost(
        self, task: Task, end: Ending, report: FileReport, needed: list[Path], incidental: Container[str]
    ) -> Iterator[str]:
        """Yield the messages about the files that a task has written, and that nothing brings back."""
        if has_chosen_outputs(task) or isinstance(task.work.function, Command) or task._is_script:
            return
        wrote = f"{task.work.name} wrote "
        written = list(dict.fromkeys([*report.written, *report.of_kind(evidence.LEFT)]))
        left = _left_behind(written, _wanted(task, end, written), needed)
        if left := _without_touched(task, report, lost_work.among(left, incidental)):
            yield sentence(wrote, left, self._about_left(task, report, left)) + _IF_SCRATCH
        if unsent := lost_work.among(list(report.of_kind(file_watch.UNSENT)), incidental):
            yield sentence(wrote, unsent, _DID_NOT_COME_BACK)

    def _other_way(self, task: Task, end: Ending) -> str:
        return shared_disk.advice(end.facts, _is_from_shell(task), task.options.place)

    def _unsent(self, task: Task, names: list[str]) -> list[Path]:
        """Return the program's files of these names that a task has not got, and that no task has written."""
        forms = dict.fromkeys(form for name in names[:_MAX_LACKING] for form in companions.forms(name))
        existing = [name for name in forms if os.path.isfile(path_of(name, Path()))]  # noqa: PTH113
        inputs = inputs_of(task) if existing else {}
        unsent = [name for name in existing if name not in inputs]
        return [path_of(name, Path()) for name in unsent if not self._is_output(path_of(name, Path.cwd()))]

    def tell(
        self,
        task: Task,
        end: Ending,
        error: BaseException | None,
        report: FileReport,
        lacking: list[Path],
        raised: Container[Cause] = (),
    ) -> None:
        """Name the differences in warnings and in a note of the task's exception, except those `raised`."""
        if task.done() or task.options.reads_originals:
            return
        is_here = self._workers.may_be_here and not (task.options.files or task.options.outputs)
        with suppress(OSError, ValueError):
            if is_here:
                self._advise_outputs(task, report)
                return
            if end.status in (ending.VALUE, ending.EXCEPTION):
                self._tell_changes(task, end, report, lacking, Cause.LEFT_FILES in raised)
                self._tell_code(task, end)
                self._tell_outside(task, end, report)
                self._tell_permissions(task, report)
            # If a volunteer's sandbox refuses a path, that is not a result: another computer may allow it.
            if end.status == ending.EXCEPTION or isinstance(error, LoadError):
                self._explain(task, end, error, report, lacking)
            else:
                if Cause.LOOKUP not in raised:
                    self._tell_lacking(task, lacking, *_IN_VAIN, self._other_way(task, end))
                    for message in _caught_refusals(report):
                        self._warnings.warn(message, (task.work.name, "refusal"))
                self._tell_unwritten(task, report)
        if report.missed:
            self._missed[task.work] = report.missed
        if report.has_moved_path:
            self._warnings.warn(
                f"a value of {task.work.name} has a worker's path in the place of yours: use relative paths"
            )

    def _not_listed(self, task: Task, report: FileReport, kind: str) -> Iterator[Path]:
        """Yield the paths that the task's listings and patterns would have found here, too."""
        budget = iter(range(_MAX_VISITED))
        for pattern, count in islice(report.of_kind(kind).items(), _MAX_PATTERNS):
            question = task.work.name, pattern, count
            # Every call of a map may list the same large folder, but a later map may find more in it.
            last = self._compared.get(question)
            if last and task.submitted < last.moment:
                yield from last.lacking  # so that this value has the same doubt
                continue
            moment = time.time()
            names = _matches(pattern, budget)
            lacking = self._not_seen(task, names, count) if len(names) > count else []
            if last or len(self._compared) < _MAX_COMPARED:
                self._compared[question] = _Comparison(moment, lacking[:_MAX_REMEMBERED])
            yield from lacking

    def _not_seen(self, task: Task, names: list[str], count: int) -> list[Path]:
        """Return what matters of the entries that a listing has here, if the task has seen only `count`."""
        had = {str(path) for name in inputs_of(task) for path in (name, *PurePosixPath(name).parents)}
        absent = [name for name in names if name not in had]
        # What other tasks write meanwhile is a matter of chance in any pool.
        lacking = [
            name
            for name in absent
            if name not in task.skipped and not self._is_output(path_of(name, Path.cwd()))
        ]
        expected = len(names) - len(absent) + len(lacking)
        return [path_of(name, Path()) for name in lacking] if expected > count else []

    def _explain(
        self, task: Task, end: Ending, error: BaseException | None, report: FileReport, lacking: list[Path]
    ) -> None:
        missed = report.missed
        may_share_job = task.work.shares_jobs or task.options.keep_process
        if not missed and may_share_job and self._workers.have_own_folders:
            missed = self._missed.get(task.work, [])  # only the first call of a job gets its report
        missed = [name for name in missed if not file_watch.is_absolute(name) or Path(name) in lacking]
        missed = missed[: file_watch.MAX_MISSED] + [str(path) for path in lacking if not path.is_absolute()]
        as_flags, named = _is_from_shell(task), self._named_by(task)
        options, other_way = given_options(task), shared_disk.advice(end.facts, as_flags, task.options.place)
        # Also as a warning: many programs never ask for the values of tasks that only write files.
        hint = large_inputs.explain(error, end.stderr, task.bundle)
        hint = hint or file_hints.explain(error, end.traceback, options, missed, as_flags, named, other_way)
        if hint:
            self._warnings.warn(f"{task.work.name} has failed. {hint}", task.work.name)

    def _tell_unwritten(self, task: Task, report: FileReport) -> None:
        names = report.of_kind(file_watch.UNWRITTEN)
        possible = [name for name in names if os.access(path_of(name, Path()).parent, os.W_OK)]
        after = ", because it runs in another directory"
        if remedy := _remedy_for(task, possible):
            after += f": set {remedy}"
        before = f"{task.work.name} could not write "
        self._naming.warn((task.work.name, file_watch.UNWRITTEN), before, possible, after)

    def _tell_lacking(
        self, task: Task, paths: list[Path], verb: str, clause: str, other_way: str = ""
    ) -> None:
        topic = task.work.name, verb
        by_name = {_shown(path): path for path in paths if not self._is_library_login(task, path)}
        names = self._naming.new(topic, by_name)
        if names:
            after = self._about_lacking(task, [by_name[name] for name in names], clause, other_way)
            self._naming.warn(topic, f"{task.work.name} {verb} ", names, after)

    def _about_lacking(self, task: Task, paths: list[Path], clause: str, other_way: str) -> str:
        """Return the end of a message about paths that a task lacks."""
        named = self._named_by(task)
        harmless = [suggested for path in paths for suggested in _to_suggest(path, named)]
        after = f", {clause}"
        if harmless:
            advice = file_hints.advice_for_inputs(harmless, task.options, _is_from_shell(task), named)
            after += f". {advice}{other_way}"
        return after

    def _is_library_login(self, task: Task, path: Path) -> bool:
        """Return whether a path is a login token, which libraries look for even if they need none."""
        if not secret_rules.is_login(path.name):  # the usual case, without reading the task's strings
            return False
        return wanted_files.is_of_library(path, self._named_by(task).words)

    def _tell_outside(self, task: Task, end: Ending, report: FileReport) -> None:
        """Name the files that a task has used only because it runs on the program's computer."""
        listed = [Path(path) for _, path in task.options.matched_files()]

        def counts(name: str) -> bool:
            # Without the option files, a path elsewhere is as likely one of a disk that all workers share.
            is_of_user = name.startswith("../") or name_in_home(name) or relative_name(name)
            return bool(is_of_user or task.options.files) and not _REMADE.search(name_in_home(name) or "")

        written = list(filter(counts, report.of_kind(file_watch.WRITTEN_OUTSIDE)))
        self._tell_written_outside(task, end, written)
        read = [name for name in report.of_kind(file_watch.READ_OUTSIDE) if file_watch.is_absolute(name)]
        if read and not self._workers.on_volunteers:
            inputs = inputs_of(task)
            paths = [Path(name) for name in read if counts(name) and relative_name(name) not in inputs]
            paths = [path for path in paths if _has_data(path) or f"{path.as_posix()}/" in read]
            paths = [path for path in paths if not file_hints.is_among(path, listed)]
            self._tell_lacking(task, paths[:_MAX_LACKING], "has read", "which volunteers would lack")
        if not self._workers.on_volunteers:
            self._tell_unopened(task, list(filter(counts, report.of_kind(file_watch.UNOPENED))))

    def _tell_unopened(self, task: Task, names: list[str]) -> None:
        """Name the absolute paths with which compiled code has succeeded only on the program's computer."""
        self._naming.warn(
            (task.work.name, file_watch.UNOPENED),
            f"{task.work.name} has the absolute path ",
            filter(_is_of_data, names[:_MAX_LACKING]),
            ", which compiled code or a shell would not find on a volunteer's computer. If they get it, send "
            "the file with the option files, and use its relative path",
        )

    def _tell_written_outside(self, task: Task, end: Ending, written: list[str]) -> None:
        returned = set(map(as_typed, end.files or ()))
        paths = [path for path in written if path not in returned]
        line = _remedy_for(task, paths)
        remedy = f"set {line}" if line else "use a relative path below the program's directory"
        self._naming.warn(
            (task.work.name, file_watch.WRITTEN_OUTSIDE),
            f"{task.work.name} wrote or removed ",
            [path if path.startswith("../") else _shown(Path(path)) for path in paths],
            f" outside of its directory. Such files don't come back from volunteers: {remedy}",
        )

    def _tell_permissions(self, task: Task, report: FileReport) -> None:
        """Name the inputs for which os.access has another answer here."""
        names = []
        for kind in (file_watch.ALLOWED, file_watch.DENIED):
            for name, mode in report.of_kind(kind).items():
                is_allowed = os.access(path_of(name, Path()), mode & (os.R_OK | os.W_OK | os.X_OK))
                if _exists(name) and is_allowed != (kind == file_watch.ALLOWED):
                    names.append(name)
        self._naming.warn(
            (task.work.name, file_watch.ALLOWED),
            f"{task.work.name} got another answer from os.access for ",
            names,
            " than this computer gives, because a task's copies have their own permissions. "
            "Test that in the program, and pass the answer to the task",
        )

    def _tell_changes(
        self, task: Task, end: Ending, report: FileReport, lacking: list[Path], has_raised: bool
    ) -> None:
        """Name what a task has written or removed in its folder, and the program does not see."""
        function, options = task.work.name, task.options
        wanted = _wanted(task, end, report.written)
        left = [] if has_raised or has_only_scratch(task) else _left_behind(report.written, wanted, lacking)
        left = _without_touched(task, report, left)
        if end.files and not options.sends_named_files:  # the user has chosen, but may read an old version
            left = list(filter(_exists, left))
        still_wanted = [] if given_options(task).brings_named_outputs else sorted(wanted)
        self._tell_left(task, report, left, still_wanted)
        self._tell_paths(function, report)
        unsent = () if has_raised else report.of_kind(file_watch.UNSENT)
        self._naming.warn((function, file_watch.UNSENT), f"{function} wrote ", unsent, _DID_NOT_COME_BACK)
        self._naming.warn(
            (function, file_watch.REMOVED),
            f"{function} removed or renamed ",
            filter(_exists, report.of_kind(file_watch.REMOVED)),
            " only in its own directory. Tasks never remove your files: let the program do that",
        )

    def _tell_paths(self, function: str, report: FileReport) -> None:
        """Name the output files into which a task has written the path of its folder."""
        self._naming.warn(
            (function, file_watch.WITH_PATH),
            f"{function} wrote a worker's path in the place of yours into ",
            report.of_kind(file_watch.WITH_PATH),
            ": write relative paths",
        )
        if rewritten := report.of_kind(file_watch.REWRITTEN):
            message = (
                f"{function} wrote the path of its directory into {min(rewritten)}, and PyMW has replaced it "
                "with your program's. A checksum or size that the task has computed of such a file no longer "
                "matches: write relative paths"
            )
            self._warnings.warn(terminal.in_a_line(message), topic=(function, file_watch.REWRITTEN))

    def _tell_code(self, task: Task, end: Ending) -> None:
        """Name the code that has come back only because a directory or a wildcard in `outputs` matches it."""
        if self._workers.may_be_here or not end.files:
            return
        patterns = listed_patterns(task)
        names = [
            name
            for name in matching(end.files, patterns)
            if withheld.is_unexpected(name, end.files[name], patterns)
        ]
        self._naming.warn(
            (task.work.name, "code"),
            f"{task.work.name} brought back ",
            names,
            ", which is code or would run some when it is loaded, and volunteers can write anything there. "
            "Use it only if you trust them, or narrow the option outputs to the suffixes that you expect",
        )

    def _tell_left(
        self, task: Task, report: FileReport, names: list[str], others: Iterable[str] = ()
    ) -> None:
        topic = task.work.name, "left"
        if names := self._naming.new(topic, names):
            after = self._about_left(task, report, names, others)
            self._naming.warn(topic, f"{task.work.name} wrote ", names, after)

    def _about_left(
        self, task: Task, report: FileReport, names: list[str], others: Iterable[str] = ()
    ) -> str:
        """Return the end of a message about files that a task has left."""
        unwatched = [name for name in names if report.writing(name).kind == file_watch.CHANGED]
        return _how_to_get(task, [*names[:_MAX_LACKING], *others], self._if_it_reads(task, unwatched))

    def _if_it_reads(self, task: Task, written: list[str]) -> str:
        """Return the sentences for files that a task may have meant to read before it wrote them, or ""."""
        named = self._named_by(task)
        paths = [path for unsent in self._unsent(task, written) for path in _to_suggest(unsent, named)]
        if not paths:
            return ""
        advice = file_hints.advice_for_inputs(paths, task.options, _is_from_shell(task), named)
        return f"The task did not get your {_shown(paths[0])}, which it needs if it also reads it. {advice}. "

    def _advise_outputs(self, task: Task, report: FileReport) -> None:
        """Say once what a task that runs in the program's folder would need elsewhere. Nothing is lost."""
        function = task.work.name
        has_said_how = task.writes is not None or has_only_scratch(task)
        if report.left and not has_said_how and not self._advice.has_warned(function):
            after = _how_to_get(task, report.left[:_MAX_LACKING])
            self._advice.warn(sentence(f"{function} wrote ", report.left, after), topic=function)

    def _named_by(self, task: Task) -> Named:
        with suppress(Exception):  # the program may be changing the variables that it reads
            named = self._named.of(task, self._workers.on_volunteers)
            return _without_unsent(named, task) if task.options.sends_named_files else named
        return Named()


def _without_unsent(named: Named, task: Task) -> Named:
    """Return what a call names, without the files that `files=True` has only guessed and has not sent."""
    inputs = inputs_of(task)
    names = {path: relative_name(str(path)) for path in named.inside if path.is_file()}
    unsent = [path for path, name in names.items() if name and name not in inputs]
    inside = tuple(path for path in named.inside if path not in unsent)
    return named._replace(inside=inside)


def _existing(names: Iterable[str]) -> list[Path]:
    """Return the program's paths for those names of a task that lead to data here."""
    paths: list[Path] = []
    for name in names:
        with suppress(OSError, ValueError, RuntimeError):  # a name may be no path at all
            paths += [path for path in _meanings(name) if _has_data(path)][:1]
    return paths


def _caught_refusals(report: FileReport) -> Iterator[str]:
    """Yield the messages for withheld files whose exception a call has caught."""
    for kind in withheld_inputs.KINDS:
        for name in islice(report.of_kind(kind), 1):
            yield withheld_inputs.message_for(kind, name if _NAME_OF_FILE.fullmatch(name) else "a file")


def _wanted(task: Task, end: Ending, written: list[str]) -> set[str]:
    """Return the written files that have come back, or are unchanged, or have had their own warning."""
    if end.status == ending.VALUE and end.files is None:  # its job has not asked for any
        return set()
    return set(matching(written, task.options.listed_outputs))


def _left_behind(written: list[str], wanted: set[str], lacking: list[Path]) -> list[str]:
    """Return the files and new directories that a task has written, and that the program may miss."""
    left = [name for name in written if name.endswith("/") or name not in wanted]
    left = [name for name in left if not (name.endswith("/") and _exists(name))]
    left = [name for name in left if not companions.is_rebuilt(name)]
    # What the task has lacked is first of all an input: its own version must not replace the program's.
    # Files with the same stem are parts of that version.
    stems = {_without_suffix(name) for name in written if _was_lacking(name, lacking)}
    return [name for name in left if _without_suffix(name) not in stems]


def _without_touched(task: Task, report: FileReport, names: list[str]) -> list[str]:
    """Return the names of some written files, except inputs that still have the program's contents."""
    contents = report.of_kind(evidence.CONTENTS)
    inputs = inputs_of(task) if contents else {}
    touched = {
        name for name in contents.keys() & inputs if contents[name] == evidence.number_of(inputs[name])
    }
    return [name for name in names if name not in touched]


def _was_lacking(name: str, lacking: list[Path]) -> bool:
    return bool(lacking) and any(path_of(form, Path()) in lacking for form in companions.forms(name))


def _how_to_get(task: Task, names: list[str], about_inputs: str = "") -> str:
    """Return the end of a warning about files that a task has left in its folder."""
    remedy = file_hints.outputs_line(names, given_options(task), _is_from_shell(task))
    files = [name for name in names if not name.endswith("/")]
    caution = f". {withheld.PICKLES}" if any(map(withheld.may_name_pickle, files)) else ""
    return (
        f" to its current directory. {about_inputs}Such files are lost with interfaces that give each task a "
        f"separate directory (generic, boinc): to get them, set {remedy}{caution}"
    )


def _remedy_for(task: Task, paths: list[str]) -> str:
    """Return the option that lets a task write to these paths; "" if there is none."""
    names = [
        path if relative_name(path) == path else file_hints.writable(path) for path in paths[:_MAX_LACKING]
    ]
    usable = list(filter(None, names))
    return file_hints.outputs_line(usable, given_options(task), _is_from_shell(task)) if usable else ""


def _meanings(name: str) -> list[Path]:
    """Return the paths on this computer that a task may have meant."""
    if name.startswith("~/"):
        return [] if _REMADE.search(name) else wanted_files.places_in_home(name.removeprefix("~/"))
    return [Path(name) if file_watch.is_absolute(name) else path_of(name, Path())]


def _has_data(path: Path) -> bool:
    if not path.is_dir():
        return path.is_file()
    # Libraries ask for hidden folders, and for those above their files, only to learn where they are.
    is_general = Path.cwd().is_relative_to(path.resolve()) or Path.home().is_relative_to(path.resolve())
    return not is_general and not is_hidden(path.name, ()) and any(path.iterdir())


def _is_of_data(name: str) -> bool:
    """Return whether an absolute path leads to the user's files or into their folders."""
    of_system = [*file_watch.OF_SYSTEM, Path(sys.prefix).as_posix()]
    if file_watch.below(name, of_system) and not relative_name(name):
        return False
    folder = Path(name).parent
    is_in_own_folder = folder.is_dir() and folder not in (folder.parent, Path(tempfile.gettempdir()))
    return is_in_own_folder or Path(name).exists()


def _to_suggest(path: Path, named: Named) -> list[Path]:
    """Return what to send for a path; nothing for hidden files, which may hold keys."""
    in_home = None if relative_name(str(path)) else name_in_home(path)
    if in_home:
        paths = wanted_files.in_home([in_home], [], named.words)
        return [path] if paths and path.is_file() and not in_home.startswith(".cache/") else paths
    return [] if is_hidden(relative_name(str(path)) or path.resolve().as_posix(), ()) else [path]


def _matches(pattern: str, budget: Iterator[int]) -> list[str]:
    """Return the program's files and folders that match a pattern, by their names in a task."""
    parts = pattern.split("/")
    names = []
    prefixes = [""]
    while prefixes:
        prefix = prefixes.pop()
        depth = prefix.count("/")
        for entry in _entries(prefix, parts[depth] if "**" not in parts[: depth + 1] else "*", budget):
            name = prefix + entry
            if entry != ".." and (not file_watch.is_listed(entry) or is_hidden(entry, ())):
                continue
            if file_watch.fits(name, pattern):
                names.append(name)
            path = path_of(name, Path())
            if "**" in parts[: depth + 1]:
                may_hold = not path.is_symlink() and not (path / "pyvenv.cfg").exists()
            else:
                may_hold = depth + 1 < len(parts) and file_watch.fits(entry, parts[depth])
            if may_hold and path.is_dir():
                prefixes.append(f"{name}/")
    return sorted(names)


def _entries(prefix: str, wanted: str, budget: Iterator[int]) -> Iterable[str]:
    """Return the names in a folder that may match one part of a pattern."""
    if file_watch.escaped(wanted) == wanted:
        return [wanted] if wanted and _exists(prefix + wanted) else []
    with suppress(OSError), os.scandir(path_of(prefix, Path())) as entries:
        return [entry.name for entry, _ in zip(entries, budget, strict=False)]
    return []


def _without_suffix(name: str) -> str:
    return name.removesuffix(PurePosixPath(name).suffix)


def _exists(name: str) -> bool:
    return os.path.lexists(path_of(name, Path()))


def _shown(path: Path) -> str:
    in_home = name_in_home(path)
    name = relative_name(str(path)) or (f"~/{in_home}" if in_home and path.is_absolute() else path.as_posix())
    return name + "/" * path.is_dir()


def _is_from_shell(task: Task) -> bool:
    return isinstance(task.work.function, Command) and task.work.function.is_from_shell
