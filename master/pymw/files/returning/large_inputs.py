"""Explains why a task could not change a large input file: volunteers' tasks share it, and may only read it.

The system may have refused a tool. So this goes by the error's words.
"""

from __future__ import annotations

import re
from contextlib import suppress

from pymw_worker import text
from pymw_worker.formats import bundle

from pymw import terminal
from pymw.files.returning import file_hints
from pymw.programs.code_bundle import CodeBundle

_REFUSAL = re.compile("read-only file system|operation not permitted|permission denied", re.IGNORECASE)
# os.utime names no file. For an absolute path, an error names the client's download.
_UNNAMED = re.compile(r"\[Errno 30\] Read-only file system(?!: ['\"])|/large_[0-9a-f]{16}")
_EXAMINED = 2000  # characters at the end of a message, and of stderr


def explain(error: BaseException | None, stderr: str, code: CodeBundle | None) -> str:
    """Add the hint to a task's exception and return it; "" if no large file has caused the failure."""
    if code is None or not code.beside:
        return ""
    hint = ""
    with suppress(Exception, SystemExit):  # an exception's own methods may raise anything
        output = "\n".join(each[-_EXAMINED:] for each in (text.message_of(error), stderr, *_captured(error)))
        refusals = "\n".join(filter(_REFUSAL.search, output.split("\n")))
        if subject := refusals and _subject(refusals, _shared(code)):
            hint = (
                f"{subject} is a large file, which tasks share and may only read. To change it, its "
                "permissions or its times, let the task copy it first, as with shutil.copyfile or cp"
            )
            file_hints.add_note(error, hint)
    return hint


def _captured(error: BaseException | None) -> list[str]:
    """Return what a program has printed, if subprocess has put that into its exception."""
    streams = [getattr(error, name, None) for name in ("stderr", "output")]
    texts = [each.decode(errors="replace") if isinstance(each, bytes) else each for each in streams]
    return [each for each in texts if isinstance(each, str)]


def _shared(code: CodeBundle) -> list[str]:
    """Return the names of the files of which a task has no copy."""
    programs = bundle.read(code.data).large_programs()
    return [file.name for file in code.beside if file.name not in programs]


def _subject(refusals: str, names: list[str]) -> str:
    """Return the words for the file that these lines are about; "" if they are about another one."""
    for name in names:
        last_part = re.escape(name.rpartition("/")[2])
        if re.search(rf"(?<![\w.-]){last_part}(?![\w.-])", refusals):
            return terminal.in_a_line(name)
    if not names or not _UNNAMED.search(refusals):
        return ""
    return f"The task may have changed {terminal.in_a_line(names[0])}. That"
