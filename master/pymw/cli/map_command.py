"""`pymw map`: runs a program once for each combination of arguments, or each row of a table."""

from __future__ import annotations

import argparse
import queue
import re
import sys
import threading
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing, suppress
from functools import partial
from typing import Any

from pymw_packager import command
from pymw_packager.command import FAULTY, OK
from pymw_packager.plurals import counted
from pymw_packager.user_path import user_path
from pymw_worker.gpu.cards import TITLES
from pymw_worker.wrappers.command import EXACT

from pymw.cli import map_arguments, map_columns, map_shell
from pymw.cli.interface_options import add_interface_to, chosen
from pymw.cli.map_inputs import Inputs
from pymw.cli.map_output import Printer
from pymw.dispatching.width import Width
from pymw.errors import ArgumentError
from pymw.files import parcels
from pymw.future import PENDING, Future
from pymw.interfaces import registry
from pymw.interfaces.base import Interface
from pymw.master import Master
from pymw.programs.command import Command, FileName, is_file, is_folder
from pymw.tasks import dependence
from pymw.tasks.dependence import Dependence

DESCRIPTION = """\
Runs a program once for each value after `:::`. With several `:::`, it runs once for each combination. In the
command, {1} stands for the value from the first list, {2} for the value from the second, and {} for the value
from the only list. `:::: FILE` takes the values from the lines of a file (- is standard input). With --from,
the program runs once for each row of a CSV file, and {NAME} stands for the column NAME.

The command does not go through a shell unless you give --shell. PyMW sends each task the program, if it has a
path such as ./sim, and the files and directories that its arguments name.

Each task prints one line of JSON when it ends, with these fields: task (its number), arguments, returncode,
stdout, stderr, error (null if there is none), files, worker, seconds."""

EXAMPLES = """\
examples:
  pymw map -- ./sim --x {1} --seed {2} ::: 0.1 0.2 0.3 ::: 1 2
  pymw map --outputs '*.png' --run plots -- ./draw {} ::: data/*.csv
  pymw map -i boinc -p lab --run sweep-7 --from table.csv -- ./sim --t {temperature} > results.jsonl

exit status: 0 success; 1 some tasks failed; 2 the command could not run; 130 interrupted"""

Call = dict[str, str]  # the arguments by their fields: "1", "2", or the names of columns

_MAX_TASKS = dependence.MOST_CALLS  # unfinished ones: standard input may be endless
_MAX_BYTES = 1 << 27  # of their arguments, which hold the contents of files
_OF_PARALLEL = re.compile(r"(?<!\$)\{(\d*[./]+|#|%)\}")  # GNU parallel's fields that this command lacks


def add_to(commands: Any) -> None:
    """Add the command to those of `pymw`."""
    parser = commands.add_parser(
        "map",
        help="run a program once for each of many arguments",
        description=DESCRIPTION,
        epilog=EXAMPLES,
        usage="pymw map [options] -- COMMAND [ARGUMENT ...] [::: VALUE ...] ...",
    )
    add_interface_to(parser)
    parser.add_argument(
        "--run",
        metavar="RUN",
        help="save the results under this name; the same command then runs only the remaining tasks",
    )
    parser.add_argument(
        "--from",
        metavar="TABLE",
        dest="table",
        type=user_path,
        help="take the arguments from a CSV file with a header",
    )
    parser.add_argument(
        "--encoding", default="", help="the encoding of the CSV file or list (default: UTF-8)"
    )
    parser.add_argument(
        "--decimal", choices=[",", "."], default="", help="the decimal separator of the CSV file"
    )
    _add_files(parser)
    parser.add_argument("--retries", metavar="N", type=int, default=0, help="retry failed tasks N times")
    parser.add_argument("--timeout", metavar="SECONDS", type=float, help="stop tasks that run longer")
    parser.add_argument(
        "--runtime",
        choices=["wasi"],
        default="",
        help="run a Python program in the wasi runtime, which computes the same bits on every computer",
    )
    parser.add_argument("--gpu", choices=list(TITLES), help="give each task its own GPU of this kind")
    parser.add_argument(
        "--shell", action="store_true", help="pass the command to bash, or the system's shell"
    )
    parser.add_argument(
        "--environment", metavar="FILE", help="give the command the packages that FILE lists, such as uv.lock"
    )
    parser.add_argument(
        "-k", "--keep-order", action="store_true", help="print the results in the order of the arguments"
    )
    parser.add_argument("--halt", action="store_true", help="stop all tasks at the first failure")
    parser.add_argument("--raw", action="store_true", help="print the tasks' own output instead of JSON")
    parser.add_argument("words", nargs=argparse.REMAINDER, help=argparse.SUPPRESS)
    parser.set_defaults(command=_map)


def _add_files(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--outputs",
        metavar="NAME",
        action="append",
        default=[],
        help="bring back the output files that match this pattern; may be repeated",
    )
    parser.add_argument(
        "--files",
        metavar="FILE",
        action="append",
        default=[],
        help="send this file or directory, or those that match this pattern, to every task; may be repeated",
    )
    parser.add_argument(
        "--files-to",
        metavar="DIR",
        help="put output files into this directory (default: pymw_files, or the run's directory)",
    )
    parser.add_argument("--in-place", action="store_true", help="put output files into the current directory")
    parser.add_argument(
        "--spot-check",
        nargs="?",
        type=float,
        const=True,
        default=False,
        metavar="SHARE",
        help="repeat a few commands on this computer, and warn if a volunteer's output differs",
    )
    parser.add_argument(
        "--shared-disk",
        action="store_true",
        help="send no files, and use this directory without a sandbox; needs `join-script --shared-disk`",
    )


def _map(options: argparse.Namespace) -> int:
    words, sources = map_arguments.split(options.words, options.encoding)
    columns = None
    if options.table:
        if sources:
            raise ArgumentError("use either --from or :::, not both")
        columns = map_columns.read(options.table, options.encoding, words, options.shell)
    line = columns.words if columns else words
    _check_command(words, line, options)
    program = Command(" ".join(line) if options.shell else line, {}, options.shell, EXACT)
    calls = _rows(columns, options.decimal) if columns else _combinations(sources)
    interface = registry.named(**{"name": "multicore", **chosen(options)})
    with closing(Printer(options.raw, options.keep_order)) as printer, _master(options, interface) as master:
        inputs = Inputs(master, words, program.named())
        program.inputs = inputs.of_line
        tasks = _Tasks(master, interface, program, options, inputs, printer)
        tasks.fields = columns.fields if columns else {}
        tasks.run(calls, len(calls) if isinstance(calls, list) else map_arguments.count(sources))
    if inputs.changed:
        first, *others = inputs.changed
        command.complain(
            "pymw",
            f"{first}{f' and {len(others):,} more' if others else ''} changed while the run's tasks ran; "
            "that counts as their output, so they were not repeated: to repeat them, name another --run",
        )
    if not options.shell and (note := map_shell.note(words, bool(tasks.failed))):
        command.complain("pymw", note)
    if tasks.failed:
        halted = "; --halt has stopped the others" if options.halt else ""
        submitted = counted(tasks.submitted, "task has", "tasks have")
        command.complain("pymw", f"{tasks.failed:,} of {submitted} failed{halted}")
    return FAULTY if tasks.failed else OK


def _check_command(words: Sequence[str], line: Sequence[str], options: argparse.Namespace) -> None:
    """Raise ArgumentError for habits from GNU parallel and shells. In `line`, columns are fields."""
    if unknown := next(filter(None, map(_OF_PARALLEL.search, line)), None):
        raise ArgumentError(f"{unknown[0]} is not supported: use {{}}, {{1}} or, with --from, {{NAME}}")
    if options.halt and re.match(r"(now|soon|never)(,|$)|\d$", words[0]):
        raise ArgumentError(f"--halt takes no value such as {words[0]}: it stops at the first failure")
    if not options.shell:
        map_shell.check_program(line[0])


class _Tasks:
    """Submits the calls, and prints their results.

    Standard input and tasks may both take long, so the main thread waits for one queue. A thread puts the
    next call into it when asked; the threads in which tasks end put their numbers into it.

    Attributes:
        fields: The command's fields by the names of their columns; empty without a table.
    """

    def __init__(
        self,
        master: Master,
        interface: Interface,
        program: Command,
        options: argparse.Namespace,
        inputs: Inputs,
        printer: Printer,
    ) -> None:
        self.submitted = self.failed = 0
        self.fields: dict[str, str] = {}
        self._master = master.for_many_calls()
        self._program, self._options, self._printer = program, options, printer
        self._width = Width(interface)
        sees_folder = interface.in_place or options.shared_disk
        self._sends_files = not sees_folder or bool(options.outputs or options.files)
        # A cluster's tasks change their files while this command is away, which would look like new input.
        follows_changes = options.in_place if self._sends_files else interface.in_place
        self._inputs = inputs if options.run and follows_changes else None
        self._events: queue.SimpleQueue[Any] = queue.SimpleQueue()
        self._asked = threading.Semaphore(0)
        self._open: dict[int, tuple[Call, int]] = {}  # with the bytes of its arguments, by number
        self._unfinished: set[Future[Any]] = set()
        self._bytes = 0
        self._total: int | None = None  # of the calls; unknown until standard input has ended

    def tasks_to_come(self) -> int | None:
        """Return how many calls are not submitted; None if that is not known."""
        return None if self._total is None else self._total - self.submitted

    def dependence(self) -> Dependence:
        """Return the calls that are not submitted, and why they are not submitted now."""
        left = self.tasks_to_come()
        if left is None:
            return Dependence(0, ("standard input has not ended",))
        return Dependence(left, (dependence.TOO_MANY,) if len(self._open) + left > _MAX_TASKS else ())

    def withdraw(self) -> None:
        """Submit no more, and cancel the calls that no computer has taken, unless they are promised."""
        self._total = self.submitted
        for task in self._unfinished.copy():
            if not task.owner.is_promised(task):
                task.stop((PENDING,))

    def run(self, calls: Iterable[Call], total: int | None) -> None:
        """Run all calls, whose number may be unknown. Raises ArgumentError, RunError, OSError."""
        self._total = total
        self._master.add_source(self)
        threading.Thread(target=self._read, args=(calls,), name="pymw arguments", daemon=True).start()
        try:
            self._serve()
            if self._open:  # after --halt
                self._total = self.submitted
                self._master.cancel()
        finally:
            # Also after Ctrl-C: a task that has changed its files here must not be repeated.
            if self._inputs is not None and not self._sends_files:
                self._master.cancel()
            while not self._events.empty():
                if isinstance(event := self._events.get(), tuple):
                    self._end(*event)
        self._printer.show_rest()

    def _serve(self) -> None:
        has_more, has_asked = True, False
        while (has_more or self._open) and not (self.failed and self._options.halt):
            if has_more and not has_asked and self._has_room():
                has_asked = True
                self._asked.release()
            with suppress(queue.Empty):
                event = self._events.get(timeout=1)  # Windows handles Ctrl-C only between waits
                if isinstance(event, BaseException):
                    raise event
                if isinstance(event, tuple):
                    self._end(*event)
                    self._printer.show(event[0])
                elif has_more := event is not None:
                    has_asked = False
                    self._submit(event)
                else:
                    self._total = self.submitted

    def _read(self, calls: Iterable[Call]) -> None:
        try:
            for call in calls:
                self._asked.acquire()
                self._events.put(call)
            self._events.put(None)
        except Exception as error:
            self._events.put(error)

    def _has_room(self) -> bool:
        if 0 < self._width() <= len(self._open):
            # With --halt nothing waits in a queue, from which it would start right after a failure.
            return not self._options.halt and self._bytes < _MAX_BYTES and len(self._open) < _MAX_TASKS
        return len(self._open) < _MAX_TASKS

    def _submit(self, call: Call) -> None:
        values = [self._argument(word) for word in _words(call)]
        args = [] if self.fields else values
        kwargs: dict[str, Any] = dict(zip(self.fields.values(), values, strict=False))
        if self._inputs is not None and (versions := self._inputs.begin(_words(call))):
            kwargs["pymw_files"] = versions
        try:
            task = self._master.submit(self._program, *args, **kwargs)
        except (TypeError, ValueError) as error:  # they do not fit the command
            raise ArgumentError(str(error)) from error
        self.submitted += 1
        size = len(packed) if isinstance(packed := task.call, bytes) else 0
        size += sum(parcel.size for parcel in parcels.of(packed))
        self._open[self.submitted] = call, size
        self._bytes += size
        self._unfinished.add(task)
        task.add_done_callback(partial(self._hold, self.submitted, call))

    def _argument(self, value: str) -> str:
        if self._sends_files:
            return FileName(value) if is_file(value) or is_folder(value) else value
        return str(user_path(value)) if value.startswith("~") and is_file(value) else value

    def _hold(self, number: int, call: Call, task: Any) -> None:
        assert isinstance(task, Future)
        self._unfinished.discard(task)
        try:
            if not task.cancelled():
                self._printer.hold(task, number, call)
                self._events.put((number, task.exception() is not None))
        except Exception as error:  # such as MemoryError: the main thread would wait for ever
            self._events.put(error)

    def _end(self, number: int, has_failed: bool) -> None:
        call, size = self._open.pop(number)
        self._bytes -= size
        self.failed += has_failed
        if self._inputs is not None:
            self._inputs.end(_words(call), has_failed)


def _words(call: Call) -> list[str]:
    return [map_arguments.for_system(value) for value in call.values()]


def _master(options: argparse.Namespace, interface: Interface) -> Master:
    try:
        return Master(
            interface,
            run=options.run,
            progress=sys.stderr.isatty() and not sys.stdout.isatty(),
            outputs=options.outputs,
            in_place=options.in_place,
            files=options.files,
            retries=options.retries,
            timeout=options.timeout,
            files_to=options.files_to,
            runtime=options.runtime,
            gpu=options.gpu,
            spot_check=options.spot_check,
            shared_disk=options.shared_disk,
            environment=options.environment,
        )
    except ValueError as error:  # for example a file outside the task's folder
        raise ArgumentError(str(error)) from error


def _combinations(sources: list[Iterable[str]]) -> Iterator[Call]:
    if not sources:
        raise ArgumentError(
            "arguments are missing: add ::: VALUE ... after the command, :::: - for the lines of standard "
            "input, or --from TABLE"
        )
    fields = [str(number) for number in range(1, len(sources) + 1)]
    return (dict(zip(fields, values, strict=True)) for values in map_arguments.combinations(sources))


def _rows(columns: map_columns.Columns, decimal: str) -> list[Call]:
    if not columns.fields:
        raise ArgumentError("the command names no column of the table: put one in braces: --x {temperature}")
    rows = columns.table.rows(columns.fields, decimal)
    for note in columns.table.notes:
        command.complain("pymw", note)
    return rows
