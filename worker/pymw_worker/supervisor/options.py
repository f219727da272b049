"""Defines the options with the paths of a task's files and its permissions."""

import optparse
import sys

from pymw_worker import names
from pymw_worker.errors import FormatError
from pymw_worker.formats import member_names
from pymw_worker.supervisor import decoys, trust
from pymw_worker.system import paths
from pymw_worker.text import message_of

_RUNTIME = "--runtime"

_task_parsers = []  # one for all jobs of a worker: making it takes several times as long as using it


class NotUnderstood(Exception):
    """An option or a request from the master is wrong. The message is one sentence."""


class _Parser(optparse.OptionParser):
    def error(self, msg):
        raise NotUnderstood(msg)


def parser(usage):
    """Return the parser of the worker's command line. Wrong options end this process with a message."""
    return _with_options(optparse.OptionParser(usage, prog="pymw_worker"))


def parse(arguments):
    """Return one task's options. Raises NotUnderstood."""
    if not _task_parsers:
        _task_parsers.append(_with_options(_Parser(add_help_option=False)))
    return read(_task_parsers[0], arguments)


def read(parser, arguments):
    """Parse the arguments and return the options. Calls the parser's `error` if they are wrong.

    --runtime counts only as the first of them, where the launcher and the master put it: a server writes the
    end of the command line, and must not choose what program runs.
    """
    program = None
    if arguments[:1] == [_RUNTIME] and len(arguments) > 1:
        program, arguments = arguments[1], arguments[2:]
    task_options, rest = parser.parse_args(arguments)
    task_options.runtime = program
    if rest:
        parser.error("unknown argument: %s" % rest[0])
    task_options.data = [_data(parser, text) for text in task_options.data or ()]
    task_options.nthreads = _threads(task_options.nthreads)
    task_options.trust = _trust(parser, task_options.trust, task_options.revoked)
    return task_options


def _with_options(parser):
    for name, default, description in (
        ("bundle", names.BUNDLE, "the code bundle"),
        ("arguments", names.ARGUMENTS, "the task's arguments"),
        ("result", names.RESULT, "path for the result"),
        ("log", names.LOG, "path for the log"),
        ("files", names.FILES, "path for the output files, if the task sends any"),
    ):
        parser.add_option(
            "--" + name, metavar="NAME", default=default, help=description + " (default: %default)"
        )
    parser.add_option(
        "--data",
        metavar="NAME=FILE",
        action="append",  # without a default, to which optparse would append the files of all jobs
        help="another input file, which is NAME in the task's directory; may be repeated",
    )
    parser.add_option(
        "--layers", metavar="FOLDER", default="", help="where the layers are, if there is no client"
    )
    parser.add_option("--path", metavar="FOLDERS", help="the task's PYTHONPATH, if there is no client")
    parser.add_option(
        "--tidy", action="store_true", default=False, help="run no task, only remove unused layers"
    )
    parser.add_option("--warm", action="store_true", help="for --serve: fork the task from a warm process")
    parser.add_option("--card", metavar="TEXT", help="the task's graphics card, if there is no client")
    parser.add_option("--task", metavar="NAME", default="", help="the task that the arguments must name")
    parser.add_option("--run", metavar="NAME", default="", help="... and its run")
    for name, metavar, description in (
        ("trust", "KEY,...", "run only code signed with these public keys"),
        ("revoked", "ID,...", "but not code signed with these"),
    ):
        parser.add_option(
            "--" + name, metavar=metavar, action="append", help=description + "; from the launcher"
        )
    parser.add_option(
        "--retry",
        action="store_true",
        default=False,
        help="let the launcher start another Python if this one proves to lack something that the task needs",
    )
    parser.add_option("--mark", metavar="TEXT", default="-", help="... and identify this one by this mark")
    parser.add_option(
        "--max-result",
        metavar="BYTES",
        type="int",
        help="don't send a larger result, only its size (default: no limit)",
    )
    parser.add_option(
        "--memory",
        metavar="BYTES",
        type="int",
        help="memory that a task in a runtime may have, if that is more than 1 GiB",
    )
    return _with_client_s_options(parser)


def _with_client_s_options(parser):
    """Add the options that a BOINC client appends, or the volunteer does by app_config.xml."""
    for name in ("--nthreads", "--device"):
        parser.add_option(name, help=optparse.SUPPRESS_HELP)
    parser.add_option(
        decoys.DEMAND,
        action="store_true",
        default=False,
        help="under a client, give the task back unless its sandbox stops reading, writing and the network",
    )
    return parser


def _trust(parser, keys, revoked):
    """Return the Trust or None. Refuse a repeated option, as the server may have added it."""
    for values in (keys, revoked):
        if values and len(values) > 1:
            parser.error("--trust and --revoked may be given only once, by the launcher")
    try:
        return trust.parse(keys and keys[0], revoked and revoked[0])
    except ValueError:
        parser.error(message_of(sys.exc_info()[1]))


def _threads(text):
    """Return the number of threads that a task may have; None if the volunteer's text is not a number."""
    try:
        return max(1, int(text))
    except (TypeError, ValueError):
        return None


def _data(parser, text):
    """Return (name as text, file) from NAME=FILE."""
    name, equals, source = text.partition("=")
    if not equals or not source:
        parser.error("--data needs NAME=FILE, not %s" % text)
    name = paths.from_client(name)
    try:
        member_names.check([name], "--data")
    except FormatError:
        parser.error(message_of(sys.exc_info()[1]))
    return name, source
