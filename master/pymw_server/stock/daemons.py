"""The daemons of a stock project: their entries in config.xml, whether they run, and how to restart them."""

from __future__ import annotations

import contextlib
import re
import shlex
import socket
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path

from pymw.boinc.protocol.job_names import CARD_APP
from pymw.errors import ProjectError
from pymw.system import files
from pymw_packager.names import APP
from pymw_packager.releases import CURRENT

from pymw_server.stock import maintenance, tools
from pymw_server.stock.home import (
    AGREE,
    APPS,
    ASSIMILATOR,
    ServerHome,
    is_assimilator,
    split_command,
    with_task_dir,
)
from pymw_server.stock.xml_edit import New, Node, XmlText

TRIVIAL, BITWISE = "sample_trivial_validator", "sample_bitwise_validator"
# It runs bin/pymw_agree with the output files of two results.
SCRIPT, _COMPARE = "script_validator", f"--compare_script {AGREE}"
COMMON = {
    "feeder": "feeder -d 3 --sleep_interval 1",
    "transitioner": "transitioner -d 3 --sleep_interval 1",
    "file_deleter": "file_deleter -d 3 --sleep_interval 5",
}

STOP_SECONDS = 60.0  # seconds for all daemons to stop; a transitioner or validator finishes its round first
_FINISHING = 600.0  # additional seconds for a daemon that is writing large files
_FEEDER_SECONDS = 10.0  # until a new feeder has its shared memory
_PAUSE = 0.1
_LOG_TAIL = 256 << 10  # bytes


@dataclass(frozen=True)
class DaemonEntry:
    """A daemon of config.xml.

    Attributes:
        node: its element.
        command: its command line.
        program: name of the program.
        host: the computer that it must run on; "" for the project's.
        log, pid: names of its log and pid files, which identify it for bin/start.
        disabled: whether bin/start skips it.
    """

    node: Node
    command: str
    program: str
    host: str
    log: str
    pid: str
    disabled: bool

    def validates(self, app: str = APP) -> bool:
        """Return whether it is a validator of an application's results."""
        words = [word.lstrip("-") for word in split_command(self.command)]
        return "validator" in self.program and ("app", app) in pairwise(words)


def daemons_of(config: XmlText) -> list[DaemonEntry]:
    """Return the daemons that bin/start reads: those of the first <daemons>."""
    parent = next(config.root.all("daemons"), None)
    if not parent:
        return []
    return [_daemon(config, node) for node in parent.children if node.tag == "daemon"]


def _daemon(config: XmlText, node: Node) -> DaemonEntry:
    def entry(tag: str) -> str:
        child = next(node.all(tag), None)
        return config.text(child).strip() if child else ""

    command = entry("cmd")
    # Like bin/start: the first word, ignoring quotes.
    words = command.split()[:2] or [""]
    program = Path(words[-1] if words[0] == "run_in_ops" else words[0]).name
    return DaemonEntry(
        node,
        command,
        program,
        host=entry("host"),
        log=entry("output") or f"{program}.log",
        pid=entry("pid_file") or f"{program}.pid",
        disabled=entry("disabled") not in ("", "0"),
    )


def assimilator_command(task_dir: Path, app: str) -> str:
    """Return the command line of the assimilator."""
    return f"{ASSIMILATOR} -d 3 --app {app} --sleep_interval 1 -p {shlex.quote(str(task_dir))}"


def validator_command(quorum: int, agreement: bool) -> str:
    """Return the command line of the validator. With a quorum of 1 there is nothing to compare."""
    common = f"-d 3 --app {APP} --sleep_interval 1"
    return f"{SCRIPT} {common} {_COMPARE}" if agreement else f"{TRIVIAL if quorum == 1 else BITWISE} {common}"


def compares_closely(config: XmlText) -> bool:
    """Return whether the validator can accept results that differ. The project's own validator may do so."""
    validators = [daemon.program for daemon in _validators(config, APP)]
    return bool(validators) and validators[0] not in (TRIVIAL, BITWISE)


def add_daemons(
    config: XmlText, task_dir: Path, quorum: int | None, agreement: bool = False, cards: bool = False
) -> list[str]:
    """Add the daemons that PyMW needs to config.xml, or change them. Raises ProjectError.

    Args:
        config: changed in memory.
        task_dir: for the assimilator.
        quorum: for the validator; None leaves an existing one unchanged.
        agreement: whether results may agree within a tolerance.
        cards: whether the project has the application for graphics cards.

    Returns a description of the changes.
    """
    changes = list(dict.fromkeys(_add_assimilators(config, task_dir, APPS if cards else (APP,))))
    if quorum is not None or agreement:
        changes.append(_add_validator(config, validator_command(quorum or 1, agreement)))
    if cards:
        changes.append(copy_validator(config, CARD_APP))
    present = {daemon.program for daemon in daemons_of(config)}
    for program, command in COMMON.items():
        if program not in present:
            _add(config, New("cmd", command))
            changes.append(f"{program} is new")
    return [change for change in changes if change]


def _add_assimilators(config: XmlText, task_dir: Path, apps: Sequence[str]) -> Iterator[str]:
    """Add an assimilator for each application that has none, and give all of them the folder."""
    for app in apps:
        if not any(is_assimilator(daemon.command, [app]) for daemon in daemons_of(config)):
            _add(config, New("cmd", assimilator_command(task_dir, app)))
            yield f"{ASSIMILATOR} is new, with {task_dir}"
    for number in range(len(_assimilators(config))):
        daemon = _assimilators(config)[number]
        command = with_task_dir(daemon.command, task_dir)
        if split_command(command) != split_command(daemon.command):
            config.set_text(next(daemon.node.all("cmd")), command)
            yield f"{ASSIMILATOR} now has {task_dir}"
        # bin/start treats daemons with the same files as one, and starts only the first.
        for tag, ending in (("output", "log"), ("pid_file", "pid")):
            names = [getattr(each, ending) for each in _assimilators(config)]
            if names[number] in names[:number]:
                name = f"{ASSIMILATOR}_{number + 1}.{ending}"
                config.append(_assimilators(config)[number].node, New(tag, name))
                yield f"{ASSIMILATOR} number {number + 1} has {name}"


def _assimilators(config: XmlText) -> list[DaemonEntry]:
    return [daemon for daemon in daemons_of(config) if is_assimilator(daemon.command)]


def _validators(config: XmlText, app: str) -> list[DaemonEntry]:
    return [daemon for daemon in daemons_of(config) if daemon.validates(app)]


def _add_validator(config: XmlText, command: str) -> str:
    program = command.split(maxsplit=1)[0]
    validators = _validators(config, APP)
    if not validators:
        _add_named(config, command, f"{APP}_validator")
        return f"{program} is new"
    present = validators[0]
    # The project's own validator stays: it knows more about the results than BOINC's samples.
    if present.program not in (TRIVIAL, BITWISE) or present.program == program:
        return ""
    replaced = present.command.replace(present.program, program, 1)
    config.set_text(
        next(present.node.all("cmd")), f"{replaced} {_COMPARE}" if program == SCRIPT else replaced
    )
    return f"{program} replaces {present.program}"


def copy_validator(config: XmlText, app: str) -> str:
    """Validate all workunits of another of PyMW's applications with the command of the first one.

    Returns a description of the change; "" if there is none. Raises ProjectError.
    """
    for model in _validators(config, APP)[:1]:
        command = re.sub(rf"(-app\s+)['\"]?{APP}\b['\"]?", rf"\1{app}", model.command)
        command = re.sub(r"\s--?mod\s+\d+\s+\d+", "", command)
        present = _validators(config, app)
        if not present:
            _add_named(config, command, f"{app}_validator")
        elif present[0].program != model.program:
            config.set_text(next(present[0].node.all("cmd")), command)
        else:
            return ""
        return f"{model.program} also validates {app}"
    return ""


def _add_named(config: XmlText, command: str, name: str) -> None:
    # bin/start identifies daemons by the names of their log and pid files. Another application may use the
    # same program: with the same names, bin/start would mistake the two for one daemon.
    _add(config, New("cmd", command), New("output", f"{name}.log"), New("pid_file", f"{name}.pid"))


def _add(config: XmlText, *entries: New) -> None:
    parent = next(config.root.all("daemons"), None)
    daemon = New("daemon", children=entries)
    if parent is None:
        config.append(config.root, New("daemons", children=(daemon,)))
    else:
        config.append(parent, daemon)


@dataclass(frozen=True)
class DaemonProcess:
    """A daemon that bin/start would start on this computer.

    Attributes:
        daemon: from config.xml.
        pid: of its process; None if it is not running.
        started: unix time.
    """

    daemon: DaemonEntry
    pid: int | None
    started: float = 0.0


def short_host() -> str:
    """Return this computer's name in the form that bin/start uses."""
    return socket.gethostname().split(".")[0]


def local_daemons(home: ServerHome) -> list[DaemonProcess]:
    """Return the daemons of this computer. Raises ProjectError."""
    config = XmlText((home.folder / "config.xml").read_bytes(), "config.xml")
    return [
        _process(home, daemon)
        for daemon in daemons_of(config)
        if (daemon.host or home.host) == short_host() and not daemon.disabled
    ]


def _process(home: ServerHome, daemon: DaemonEntry) -> DaemonProcess:
    file = home.folder / f"pid_{short_host()}" / daemon.pid
    try:
        started = file.stat().st_mtime
    except OSError:
        return DaemonProcess(daemon, None)
    pid = _running_pid(home, file)
    return DaemonProcess(daemon, pid, started) if pid else DaemonProcess(daemon, None)


def log_path(home: ServerHome, daemon: DaemonEntry) -> Path:
    """Return a daemon's log. bin/start writes there, whatever log_dir is: log_dir is for the web server."""
    return home.folder / f"log_{short_host()}" / daemon.log


def last_log(home: ServerHome, daemon: DaemonEntry) -> str:
    """Return the end of what a daemon has logged since its last start; "" if that cannot be read."""
    path = log_path(home, daemon)
    try:
        with path.open("rb") as stream:
            stream.seek(max(0, path.stat().st_size - _LOG_TAIL))
            text = stream.read().decode("utf-8", "replace")
    except OSError:
        return ""
    return text.rpartition("Executing command:")[2]


def _running_pid(home: ServerHome, file: Path) -> int | None:
    """Return the number in a pid file, unless that process has ended or is not one of the project's.

    The file stays when a daemon dies, and another process may get its number.
    """
    try:
        pid = int(file.read_text(encoding="ascii"))
    except (OSError, ValueError):
        return None
    try:
        folder = Path(f"/proc/{pid}/cwd").readlink()
    except PermissionError:
        return pid  # another user's process, which cannot be inspected
    except OSError:
        return None  # also for a zombie, which has no folder
    return pid if folder == (home.folder / f"tmp_{short_host()}").resolve() else None


def restart(home: ServerHome) -> str:
    """Stop all daemons, start them, and report how many are running. Raises ProjectError."""
    with maintenance.short_delay(home.folder / "config.xml"):
        _stop_and_start(home)
        _wait_for_feeder(home)
    return f"{len(local_daemons(home))} daemons run"


def _stop_and_start(home: ServerHome) -> None:
    pids = [process.pid for process in local_daemons(home) if process.pid]
    _remove_stale_pid_files(home)
    tools.run(home.folder, "stop")
    # Under Python 3, bin/stop does not wait for them, and bin/start skips those that are still running.
    slow = _wait_for_end(pids, STOP_SECONDS)
    remove_outdated_status(home)
    _, output = tools.run(home.folder, "start")
    if slow:  # meanwhile the others are running again
        slow = _wait_for_end(slow, _FINISHING)
        _, output = tools.run(home.folder, "start")
    deadline = time.monotonic() + STOP_SECONDS
    while missing := [process.daemon.program for process in local_daemons(home) if not process.pid]:
        if time.monotonic() > deadline:
            raise ProjectError(
                f"bin/start has not started {missing[0]}, and said: {tools.error_line(output)}; "
                f"{home.folder / f'log_{short_host()}' / missing[0]}.log may say why"
            )
        time.sleep(_PAUSE)
    if slow:
        raise ProjectError(
            f"the project runs, but the daemon with process id {slow[0]} still finishes its work: run "
            "bin/start when it has ended"
        )


def remove_outdated_status(home: ServerHome) -> None:
    """Remove the status of an earlier assimilator that has ended: programs take it to run for minutes."""
    is_running = any(each.pid for each in local_daemons(home) if is_assimilator(each.daemon.command))
    if not is_running and home.read_status().release < CURRENT:
        with files.error_context(home.status, "removed"):
            home.status.unlink(missing_ok=True)


def _wait_for_feeder(home: ServerHome) -> None:
    """Wait until the feeder has made its shared memory, without which the scheduler sends clients away."""
    deadline = time.monotonic() + _FEEDER_SECONDS
    for pid in [process.pid for process in local_daemons(home) if process.daemon.program == "feeder"]:
        with contextlib.suppress(OSError):  # it has ended, or belongs to another user
            while b"/SYSV" not in Path(f"/proc/{pid}/maps").read_bytes() and time.monotonic() < deadline:
                time.sleep(_PAUSE)


def _remove_stale_pid_files(home: ServerHome) -> None:
    """Keep bin/stop from ending an unrelated process, such as a daemon of another project.

    It signals the number in every pid file, and under Python 3 it leaves these files behind.
    """
    for file in (home.folder / f"pid_{short_host()}").glob("*.pid"):
        if _running_pid(home, file) is None:
            with contextlib.suppress(OSError):  # it is gone, or belongs to another user
                file.unlink()


def _wait_for_end(pids: list[int], seconds: float) -> list[int]:
    """Wait until these processes have ended, and return those that have not."""
    deadline = time.monotonic() + seconds
    while (alive := [pid for pid in pids if _is_alive(pid)]) and time.monotonic() < deadline:
        time.sleep(_PAUSE)
    return alive


def _is_alive(pid: int) -> bool:
    try:
        Path(f"/proc/{pid}/cwd").readlink()
    except FileNotFoundError:
        return False
    except PermissionError:  # it belongs to another user
        return True
    return True
