"""Reads which modules and programs a task has looked for in vain. A volunteer can write any of it."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import NamedTuple

from pymw_worker.formats import missing_list

from pymw.files.returning import file_report
from pymw.tasks import ending
from pymw.tasks.ending import Ending

PLUG_IN = "plug-in"  # a kind of Lack that the worker does not know

_FOUND = {missing_list.FOUND_PACKAGE: missing_list.PACKAGE, missing_list.FOUND_PROGRAM: missing_list.PROGRAM}
# Programs that every Unix has.
_USUAL = re.compile(
    r"awk|basename|bash|cat|chmod|cmp|cp|cut|date|dd|df|diff|dirname|du|echo|env|expr|false|find|getconf|grep"
    r"|gunzip|gzip|head|hostname|id|kill|ln|ls|lscpu|mkdir|mktemp|mv|nice|nohup|nproc|od|paste|printf|ps|pwd"
    r"|python[\d.]*|rm|rmdir|sed|seq|sh|sleep|sort|split|stat|tail|tar|tee|test|touch|tr|true|uname|uniq|wc"
    r"|which|xargs|yes|zcat"
)
_SEARCHED = 20_000  # characters at the end of each text
_WORD = re.compile(r"\w+(?:[.-]\w+)*", re.ASCII)
_NO_FILE = re.compile(r"FileNotFoundError|no.?such.?file", re.IGNORECASE)
_OS_ERROR = re.compile(r"^(OSError|[\w.]*EntryNotFoundError)\b", re.MULTILINE)
_OF_LIBRARY = re.compile(r"\.(so|dll|dylib)\b", re.IGNORECASE)
_UNINDENTED = re.compile(r"^\S.*", re.MULTILINE)
_HANDLED = "\nDuring handling of the above exception, another exception occurred:\n"  # Python's words
_IN_STDERR = re.compile(rf"^{re.escape(missing_list.LINE)}(.*)", re.MULTILINE)
# The worker cannot watch other programs, such as a shell or a second Python.
_MESSAGES = (
    (missing_list.MODULE, re.compile(r"No module named '?(\w+(?:\.\w+)*)")),
    (missing_list.PROGRAM, re.compile(r": ([\w.+-]+): (?:command )?not found")),
    (missing_list.PROGRAM, re.compile(r"env: \W?([\w.+-]+)\W?: No such file")),
)


class Lack(NamedTuple):
    """Something that a task has not found. `kind` is PLUG_IN, or one of pymw_worker.formats.missing_list."""

    kind: str
    name: str


def of(end: Ending) -> list[Lack]:
    """Return what an attempt has lacked, the latest first: that is the likeliest cause of a failure."""
    if not (end.stderr or missing_list.FACT in end.facts or has_failed(end)):  # the quick way for most tasks
        return []
    text = _all_text(end)
    entries = _entries(end, text)
    for kind, message in _MESSAGES:
        entries += [f"{kind}:{name}" for name in message.findall(text)]
    skipped_kinds = {
        *_kinds_found(end),
        missing_list.FOUND_MEMORY,
        missing_list.UNLOADED,
        missing_list.UNSTARTED,
        missing_list.LIBRARY,
    }
    if has_failed(end):  # it gets only the plug-in that its error names, and not all of a group
        skipped_kinds.add(missing_list.GROUP)
    else:  # libraries try many optional imports, for features that the task has not needed
        skipped_kinds.add(missing_list.TRIED_MODULE)
    noted = []
    for kind, name in reversed(missing_list.parse(" ".join(entries))):
        if kind not in skipped_kinds:
            noted.append(Lack(missing_list.MODULE if kind == missing_list.TRIED_MODULE else kind, name))
    return [*dict.fromkeys(noted), *_possible_plug_ins(end)]


def has_unstarted_command(end: Ending) -> bool:
    """Return whether the program of a pymw.command has not started in an attempt."""
    entries = missing_list.parse(" ".join(_entries(end, _all_text(end))))
    return any(kind == missing_list.UNSTARTED for kind, _ in entries)


def _entries(end: Ending, text: str) -> list[str]:
    """Return the worker's lists: that of the log, and those in the stderr of failed jobs."""
    return [end.facts.get(missing_list.FACT, ""), *_IN_STDERR.findall(text)]


def found_by(end: Ending) -> list[Lack]:
    """Return the programs and packages that an attempt has asked for and found."""
    entries = missing_list.parse(end.facts.get(missing_list.FACT, ""))
    if not entries:  # the quick way for most tasks
        return []
    kinds = _kinds_found(end)
    lacks = [Lack(kinds[kind], name) for kind, name in entries if kind in kinds]
    return [lack for lack in lacks if not (lack.kind == missing_list.PROGRAM and _USUAL.fullmatch(lack.name))]


def _kinds_found(end: Ending) -> dict[str, str]:
    """Return the kinds of entries that an attempt has not lacked. Without layers it has all entry points."""
    return _FOUND if packages_of(end) else {**_FOUND, missing_list.GROUP: missing_list.GROUP}


def named_by_error(end: Ending, reported: Iterable[Lack]) -> list[Lack]:
    """Return the things that the attempt's error itself names. It may have done well without the others."""
    text = _IN_STDERR.sub("", _all_text(end))
    words = set(_WORD.findall(text))
    return [lack for lack in reported if lack.name in words]


def has_failed_for_file(end: Ending) -> bool:
    """Return whether an attempt's exception is about a missing file, such as a model.

    It must not ask this computer's disk: by the next job, a volunteer could tell which paths exist here.
    """
    messages = _messages(end)
    if _OF_LIBRARY.search(messages):  # a package may bring that file
        return False
    if _NO_FILE.search(messages):
        return True
    findings = "".join(end.findings.lines.copy()) if end.findings else ""
    missed = file_report.read(findings, end.facts).missed
    # Libraries reword the error, as in "OSError: We couldn't connect to the hub".
    return bool(missed and _OS_ERROR.search(messages))


def named_by_exception(end: Ending, reported: Iterable[Lack]) -> list[Lack]:
    """Return what `named_by_error` does, but not for a library's printed warnings, or its lines of code."""
    words = set(_WORD.findall(_messages(end)))
    return [lack for lack in reported if lack.name in words]


def _messages(end: Ending) -> str:
    """Return the messages of the exception and its causes.

    Not of those that the task has caught: after `except FileNotFoundError`, it often computes the file.
    """
    _, _, traceback = end.traceback[-_SEARCHED:].rpartition(_HANDLED)
    return "\n".join([end.message[-_SEARCHED:], *_UNINDENTED.findall(traceback)])


def _possible_plug_ins(end: Ending) -> list[Lack]:
    """Return the words of an exception, as in `KeyError: 'gfm'`: a missing entry point fails no import."""
    if not (has_failed(end) and packages_of(end)):
        return []
    last_line = end.traceback[-_SEARCHED:].rstrip().rpartition("\n")[2]
    words = dict.fromkeys(_WORD.findall(f"{end.message[:_SEARCHED]} {last_line}"))
    return [Lack(PLUG_IN, word) for word in list(words)[: missing_list.MAX_ENTRIES]]


def packages_of(end: Ending) -> set[str]:
    """Return the names of the packages that an attempt had; none without layers, or without a log."""
    return {pin.partition("==")[0] for pin in end.facts.get("packages", "").split()}


def _all_text(end: Ending) -> str:
    """Return the end of all that an attempt has said about its failure."""
    return "\n".join(text[-_SEARCHED:] for text in (end.stderr, end.traceback, end.message))


def has_failed(end: Ending) -> bool:
    """Return whether an attempt has failed. A task with several calls returns their exceptions as a value."""
    return end.status != ending.VALUE or bool(end.traceback)
