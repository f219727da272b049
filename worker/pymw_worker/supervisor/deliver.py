"""Turns the files of an ended task into the project's: result, log, stderr and exit code."""

import os
import sys
import time

from pymw_worker import names, outputs
from pymw_worker.boinc import exit_codes
from pymw_worker.errors import FormatError, Unloadable
from pymw_worker.formats import details, log, missing_list, outcome, parts
from pymw_worker.supervisor import environment, process
from pymw_worker.system import durable
from pymw_worker.system.stderr import say, say_unloadable, write
from pymw_worker.task_api import reports
from pymw_worker.task_process import findings, self_check
from pymw_worker.text import to_bytes, to_text

# The client sends the last 63 KiB of stderr.txt; the rest is for the worker's own messages.
MAX_QUOTED = 60 << 10
# Characters of the lines about missing files. The master reads only the end of a failed job's stderr.
_MAX_MISSED = 1200

# Ends the message about a process that has died.
IN_CALL = " (in call %d of this job)"

_NOTHING = ("".encode("ascii"), 0)


class RunFacts(object):
    """The supervisor's facts about a run of the task, for the log.

    Args:
        exit: how the task's process ended, as text.
        state: the job's JobState.
        stdout, stderr: (last bytes, number of bytes cut before them).
    """

    def __init__(self, exit, state, stdout=_NOTHING, stderr=_NOTHING):
        self.exit = exit
        self.state = state
        self.stdout = stdout
        self.stderr = stderr
        self.calls = None  # as in a Log
        self.left = []  # names of files that are deleted with the task's folder
        self.packages = []  # of its environment, as NAME==VERSION
        self.series = ""  # of the parts that its process has sent
        self.is_guest = False


def settle(path, status, description, max_result, call=0):
    """Ensure that `path` holds a complete outcome: the task's own, or one that says how its process ended.

    Returns the outcome's status. Raises EnvironmentError.

    Args:
        status: exit status of the task's process.
        description: the same as text.
        max_result: bytes, None for no limit.
        call: what `running_call` returns.
    """
    message = None
    if status != 0:
        message = "the task's process %s" % description
    elif not os.path.exists(path):
        message = (
            "the task's process ended with exit status 0 and left no outcome: it probably called os._exit"
        )
    else:
        try:
            written_status = outcome.check(path).status
        except FormatError:
            message = "the task's process left a damaged outcome: %s" % sys.exc_info()[1]
    if message:
        if call:
            message += IN_CALL % call
        outcome.write_died(path, message, details.of_call(call))
        return outcome.DIED
    if max_result is not None and os.path.getsize(path) > max_result:
        message = "the result has %d bytes; at most %d are allowed" % (os.path.getsize(path), max_result)
        outcome.write(path, outcome.UNRETURNABLE, type=outcome.TOO_LARGE, message=message)
        return outcome.UNRETURNABLE
    return written_status


def running_call(workspace):
    """Return which of a job's several calls was running when its process ended, from 1; 0 if none was."""
    try:
        return max(0, int(_read(workspace.path(names.CALL_NUMBER))[:12].decode("ascii")))
    except (EnvironmentError, ValueError):
        return 0


def deliver(workspace, result, log_path, files, run, sends_files=False):
    """Write output files, result and log durably to the paths that the client expects; return the Outcome.

    Raises EnvironmentError, for instance if the disk is full.

    Args:
        workspace: the Workspace with the task's files.
        result, log_path, files: absolute paths.
        sends_files: whether the program has asked for output files.
    """
    # A worker that was killed may have left temporary files. Other jobs have files in this folder, too.
    for path in (result, log_path, files):
        durable.sweep(os.path.dirname(path), os.path.basename(path) + ".")
    delivered = outcome.read_head(workspace.path(names.OUTCOME))  # `settle` has checked the rest
    if delivered.files and os.path.isfile(workspace.path(names.PACKED)):
        outputs.move(workspace.path(names.PACKED), files)
    elif sends_files and not os.path.exists(files):  # otherwise an earlier run has already moved it
        outputs.write(files, {})  # a client counts a task without this file as failed
    # A copy, because a kept process may still have the file open.
    durable.copy_plain(workspace.path(names.OUTCOME), result)
    stderr, cut = findings.Reader(workspace.outbox).after(run.stderr)
    facts = log_facts(workspace, run)
    facts["stderr-cut"] = "%d" % cut
    if run.left and delivered.files in ("", outputs.NOTHING):
        facts["left"] = "\n".join(run.left)
    if delivered.details:
        facts[details.FACT] = delivered.details
    facts.update(_call_time(workspace, run))
    log.write(
        log_path,
        facts,
        run.stdout[0],
        stderr,
        _traceback(workspace),
        reports.read(workspace.path(names.REPORTS)),
        run.calls,
    )
    return delivered


def log_facts(workspace, run):
    """Return the facts of a log that do not depend on the task's outcome. Raises EnvironmentError."""
    facts = _facts(workspace, run)
    lacking = missing_list.read(workspace.path(names.LACKS))
    if lacking:
        facts[missing_list.FACT] = lacking
    stopped = _stopped(workspace)
    if stopped:
        facts[self_check.FACT] = stopped
    if os.path.exists(workspace.path(names.CARD)):
        from pymw_worker.gpu import cards

        card = cards.parse(str(_read(workspace.path(names.CARD)).decode("ascii", "ignore")))
        facts.update(card.facts() if card else {})
    if run.packages:
        facts["packages"] = " ".join(run.packages)
        facts["python"] = dict([pin.split("==") for pin in run.packages]).get("python", facts["python"])
    if run.series:
        facts[parts.SERIES] = run.series
    if run.is_guest:
        facts["guest"] = "yes"
    return facts


def explain(workspace, delivered, run):
    """Write to stderr how the task ended.

    Projects keep no files of a failed attempt, so stderr must explain the failure: first the task's own
    stderr and traceback, then the worker's message. At the end no task can forge it and no client cut it off.
    """
    if exit_codes.of(delivered) != exit_codes.OK:
        stderr, _ = findings.Reader(workspace.outbox).after(run.stderr)
        for title, text in (("stderr", to_text(stderr)), ("traceback", _traceback(workspace))):
            if text.strip():
                write("--- the task's %s ---\n%s\n" % (title, text[-MAX_QUOTED // 2 :].rstrip()))
        _repeat_missed_files(to_text(stderr))
        lacking = missing_list.read(workspace.path(names.LACKS))
        if lacking:
            write("%s%s\n" % (missing_list.LINE, lacking))
        if delivered.details:
            write("%s%s\n" % (details.LINE, delivered.details))
    stopped = _stopped(workspace)
    if stopped:
        write("%s%s\n" % (self_check.LINE, stopped))
    if delivered.status == outcome.VALUE:
        say("the task returned a value")
    elif delivered.status == outcome.EXCEPTION:
        say("the function raised %s: %s; this exception is the result" % (delivered.type, delivered.message))
    elif delivered.status == outcome.UNLOADABLE and delivered.type in exit_codes.KILLS:
        say(delivered.message)
        write("%s%s\npymw unloadable: %s\n" % (exit_codes.KILLED, delivered.type, Unloadable.BUSY))
    elif delivered.status == outcome.UNLOADABLE and exit_codes.of(delivered) != exit_codes.OK:
        say_unloadable(delivered.message, delivered.type)
    else:
        say(delivered.message)


def _repeat_missed_files(stderr):
    """Write the findings about the last files that the task has lacked, which a long traceback would hide."""
    from pymw_worker.files import file_watch

    lines = "".join([line + "\n" for line in stderr.split("\n") if line.startswith(file_watch.MISSED)])
    write(lines[: lines.rfind("\n", 0, _MAX_MISSED) + 1])


def _call_time(workspace, run):
    """Return the facts with the seconds and the number of the function's calls; none without a value."""
    try:
        seconds, calls = _read(workspace.path(names.CALL_TIME))[:40].decode("ascii").split()
        seconds, calls = float(seconds), int(calls)
    except ValueError:
        return {}
    if not (seconds >= 0 and calls > 0):
        return {}
    # The task's own clock has continued while it was suspended.
    return {"call": "%.6f" % min(seconds, run.state.elapsed), "calls": "%d" % calls}


def _traceback(workspace):
    return to_text(_read(workspace.path(names.TRACEBACK)))


def _stopped(workspace):
    """Return what the task's sandbox has stopped, in words; "" if it was not checked."""
    words = to_text(_read(workspace.path(names.STOPPED)))
    return words and self_check.in_words(self_check.from_words(words))


def _facts(workspace, run):
    # A runtime also tells which Python it has.
    sandbox, _, python = to_text(_read(workspace.path(names.SANDBOX))).partition(", Python ")
    return {
        "started": _utc(run.state.started),
        "finished": _utc(time.time()),
        "elapsed": "%.3f" % run.state.elapsed,
        "cpu": "%.3f" % run.state.cpu,
        "memory": "%d" % run.state.memory,
        "restarts": "%d" % max(0, run.state.starts - 1),
        "python": python or sys.version.split()[0],
        "platform": _platform(),
        "worker": os.path.basename(environment.archive()),
        "sandbox": sandbox or "none",
        "exit": run.exit,
        "stdout-cut": "%d" % run.stdout[1],
        "stderr-cut": "%d" % run.stderr[1],
    }


def _platform():
    """Describe this system, such as Linux-6.1.0-x86_64 or Windows-10.0.19045-AMD64.

    The standard library's `platform` would start programs to find it.
    """
    if hasattr(os, "uname"):
        system, _, release, _, machine = os.uname()
    else:
        windows = sys.getwindowsversion()
        # The other numbers are those of Windows 8 for programs without a manifest for Windows 10.
        version = getattr(windows, "platform_version", None) or tuple(windows[:3])
        system, release = "Windows", "%d.%d.%d" % version
        machine = os.environ.get("PROCESSOR_ARCHITEW6432") or os.environ.get("PROCESSOR_ARCHITECTURE")
    return "-".join([word for word in (system, release, machine) if word])


def _utc(seconds):
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds))


def _read(path):
    """Return the bytes of a task's file; none if it does not exist."""
    if not os.path.isfile(path):
        return "".encode("ascii")
    return durable.read_plain(path)


def note_unfit_python(slot, workspace, status, run, mark):
    """Return whether the task failed for lack of something that another Python may have; if so, record it.

    The launcher reads the record and starts another Python. If none is left, it prints the last line.

    Raises EnvironmentError.

    Args:
        status: exit status of the task's process.
        run: the RunFacts, for stderr.
        mark: identifies this Python to the launcher.
    """
    left = outcome.read_head(workspace.path(names.OUTCOME))
    if left.status == outcome.UNLOADABLE and left.type == Unloadable.MODULE:
        kind = Unloadable.MODULE
    elif left.status == outcome.DIED and status in process.UNFIT:
        kind = outcome.DIED
    else:
        return False
    explain(workspace, left, run)
    path = slot.path(names.UNFIT)
    notes = to_text(durable.read_bytes(path)) if os.path.exists(path) else ""
    reason = " ".join(left.message.split())
    # The first Python was the most suitable one, so its reason is the one that the scientist needs.
    first = notes.split("\n")[0].split(" ", 2)[-1]
    if first and first != reason:
        reason = to_text("%s; with another Python: %s") % (first, reason)
    line = to_text("%s %s %s\n") % (kind, mark, reason)
    durable.write_bytes(path, to_bytes(notes + line))
    return True
