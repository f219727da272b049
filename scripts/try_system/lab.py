"""The steps with a project on this computer's loopback interface, and with a real, private BOINC client."""

import json
import os
import re
import shutil
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import psutil  # type: ignore[import-untyped]
from pymw_packager import client_programs
from pymw_packager.client_process import LOG_FILE, free_port
from pymw_packager.errors import MissingToolError
from pymw_server.embedded import own_client
from pymw_server.embedded.layout import Layout

from scripts.try_system import mac_client, promises
from scripts.try_system.commands import Command, Commands, installed
from scripts.try_system.processes import is_alive, name_of
from scripts.try_system.report import Row, Step, StepFailed, StepSkipped

PROJECT = "lab"  # as in the programs
_PROCESSORS = 2
_STOP_SECONDS = 120.0  # for a task or a client to end
_NO_CLIENT = re.compile(r"this computer does not compute[^:]*: (.*)")  # in the server's log


class Lab:
    """The README's project.

    Args:
        mac_program: the client that the user has named, if any.
    """

    def __init__(self, commands: Commands, mac_program: Path | None) -> None:
        self._commands = commands
        self._layout = Layout(commands.folder / PROJECT)
        self._client_folder = self._layout.folder / own_client.FOLDER
        self._mac_program = mac_program
        self._server: Command | None = None  # once it is ready
        self._why_no_client = ""
        self._mac_command: list[str] = []
        self._mac_client: Command | None = None
        self._client_version = ""
        self._kept_logs = 0

    def steps(self) -> dict[str, Step]:
        """Return the steps, by what they try."""
        return {
            "`pymw project create` and `serve`": self._serve,
            "the README's program on a volunteer": self._with_client(self._readme),
            "the sandbox under a client": self._with_client(self._sandbox),
            "a cancel of a running task": self._with_client(self._cancel),
            "a checkpoint, through a kill of the client": self._with_client(self._checkpoint),
            "Ctrl-C stops the server": self._interrupt,
        }

    def keep_logs(self) -> None:
        """Copy the logs of the client and its tasks, which a restart or a task's end removes."""
        self._kept_logs += 1
        for log in (self._client_folder / LOG_FILE, *self._in_slots("stderr.txt")):
            name = "-".join(log.relative_to(self._client_folder).parts)
            with suppress(OSError):
                shutil.copyfile(log, self._commands.logs / f"client-{self._kept_logs}-{name}")

    def _serve(self, row: Row) -> None:
        url = f"http://127.0.0.1:{free_port()}/pymw/"
        project = [installed("pymw"), "project"]
        self._commands.output_of("create", [*project, "create", PROJECT, "--url", url])
        options = []
        try:
            if sys.platform == "darwin" or self._mac_program:
                self._prepare_mac_client(url)
            else:
                client_programs.require()
                options = ["--compute", str(_PROCESSORS)]
        except (StepSkipped, MissingToolError) as error:
            self._why_no_client = str(error)
        server = self._commands.start("serve", [*project, "serve", PROJECT, *options])
        self._commands.wait_for(lambda: "ready: " in server.output(), "the server's start", [server])
        self._server = server
        self._start_mac_client()

    def _prepare_mac_client(self, url: str) -> None:
        program = mac_client.find(self._mac_program)
        key = self._layout.read_key("volunteer_key")
        self._mac_command = mac_client.prepare(program, self._client_folder, url, key, _PROCESSORS)

    def _start_mac_client(self) -> None:
        """Start the client, unless that is the server's job."""
        if self._mac_command:
            self._mac_client = self._commands.start("client", self._mac_command, mac_client.variables())

    def _needed(self) -> list[Command]:
        """Return the commands without which a wait is in vain."""
        return [command for command in (self._server, self._mac_client) if command]

    def _with_client(self, step: Callable[[Row], None]) -> Step:
        def run(row: Row) -> None:
            if self._server is None:
                raise StepSkipped("the server has not started")
            if self._why_no_client:
                raise StepSkipped(self._why_no_client)
            try:
                self._wait_for_client(self._server)
                row.client = self._client_version
                step(row)
            finally:
                self.keep_logs()

        return run

    def _wait_for_client(self, server: Command) -> None:
        """Wait until the client has started. If it does not, later steps are skipped. Raises StepFailed."""

        def has_started() -> bool:
            if self._read_client_version():
                return True
            if problem := _NO_CLIENT.search(server.errors() + server.output()):  # it would try for ever
                raise StepFailed(f"the client does not start: {problem[1].strip()}")
            return False

        try:
            self._commands.wait_for(has_started, "the client's start", self._needed())
        except StepFailed:
            self._why_no_client = "the client has not started"
            raise

    def _read_client_version(self) -> str:
        """Return the version in the client's log; "" until it has started."""
        log = self._mac_client.stdout if self._mac_client else self._client_folder / LOG_FILE
        with suppress(OSError):
            if match := re.search(rb"Starting BOINC client version (\S+) ", log.read_bytes()):
                self._client_version = match[1].decode("ascii")
        return self._client_version

    @contextmanager
    def _program(self, name: str, *arguments: str) -> Iterator[Command]:
        with self._commands.running(name, [*self._commands.program(f"{name}.py"), *arguments]) as program:
            yield program

    def _readme(self, row: Row) -> None:
        with self._program("readme", "boinc") as program:
            promises.check_sum(self._commands.finish(program, self._needed()))

    def _sandbox(self, row: Row) -> None:
        with self._program("sandbox") as program:
            promises.check_sandbox(json.loads(self._commands.finish(program, self._needed())), row)

    def _cancel(self, row: Row) -> None:
        with self._program("cancel") as program:
            task = psutil.Process(int(self._note_of(program)))
            program.press_enter()
            # The program stays open meanwhile, because its end would cancel the task, too.
            needed = [program, *self._needed()]
            self._commands.wait_for(lambda: not is_alive(task), "the task's end", needed, _STOP_SECONDS)
            program.press_enter()
            self._commands.finish(program, self._needed())

    def _checkpoint(self, row: Row) -> None:
        with self._program("resume") as program:
            token = self._note_of(program)
            self.keep_logs()
            self._kill_client()
            self._start_mac_client()
            printed = self._commands.finish(program, self._needed()).strip()
        if printed != f"loaded {token}":
            raise StepFailed(f"the task has not continued from its checkpoint, but has returned {printed!r}")

    def _note_of(self, program: Command) -> str:
        """Wait until a program's task has left a note in its directory, and return the text."""
        texts: list[str] = []

        def read() -> bool:
            for note in self._in_slots(f"{program.name}.note"):
                texts.append(note.read_text(encoding="ascii"))
            return bool(texts)

        self._commands.wait_for(read, "the task's start", [program, *self._needed()])
        return texts[0]

    def _in_slots(self, name: str) -> list[Path]:
        """Return the files of this name in the directories of all tasks."""
        # Path.glob would follow the link in which the worker keeps its state, and fail.
        walk = os.walk(self._client_folder / "slots")
        return [Path(folder, name) for folder, _, files in walk if name in files]

    def _clients(self) -> list[psutil.Process]:
        """Return our client's processes. An installed client is not in the family."""
        return [process for process in self._commands.family.look() if name_of(process) == "boinc"]

    def _kill_client(self) -> None:
        clients = self._clients()
        if not clients:
            raise StepFailed("the client's process has not been found")
        for client in clients:
            client.kill()
        self._wait_for_end(clients)

    def _wait_for_end(self, clients: list[psutil.Process]) -> None:
        def have_ended() -> bool:
            return not any(map(is_alive, clients))

        self._commands.wait_for(have_ended, "the client's end", seconds=_STOP_SECONDS)

    def _interrupt(self, row: Row) -> None:
        server = self._server
        if server is None:
            raise StepSkipped("the server has not started")
        if server.has_ended():
            raise server.failure()
        clients = [] if self._mac_client else self._clients()
        if clients:
            row.client = self._client_version
        self._commands.press_ctrl_c(server)
        self._commands.finish(server)
        self._wait_for_end(clients)
