"""Runs a program as a task: puts the call's arguments into its command line, and returns its output."""

import codecs
import os
import platform
import re
import shutil
import stat
import subprocess
import sys
import threading
import types

from pymw_worker import errors, names, text
from pymw_worker.system import durable, interpreters, shell_pythons

# {x}, {1} and {}, also with a format such as {x:.3f}; {{x}} is the text {x}. Other braces stay as they are.
FIELD = re.compile("\\{\\{([A-Za-z_]\\w*|[0-9]*)\\}\\}|\\{([A-Za-z_]\\w*|[0-9]*)(:[^{}\\s]*)?\\}")
EXACT = "exact"  # in the place of is_text: output is text if it is UTF-8, and otherwise bytes
_SIGKILL, _SIGTERM = 9, 15
_NOT_STARTED = (126, 127)  # a shell's statuses for a command that it cannot run, or cannot find
_KERNEL_COUNTS = "/proc/vmstat"
# In arithmetic, bash runs the command in a value such as a[$(ls)], even if it comes from a variable.
_ARITHMETIC = re.compile(r"\(\(|\[\[|\$\[|\$\{\w+[:\[]|\]=|\b(let|declare|typeset|local|read|unset)\b|\s-v\s")
_SUBSCRIPT = re.compile(r"\[.*(\$[({]|`)", re.DOTALL)
_FOR_NUMBERS = re.compile(r"^(.?[<>^])?[-+ #0](?![<>^])|[=,_bdeEfFgGnoxX%]$")  # formats; see str.format
_OBEYED_BY_CMD = re.compile('["%!^&|<>\\r\\n]')
# Parts before a field that are complete for a shell: escaped characters, quoted texts, comments.
_CLOSED = re.compile("\\\\.|'[^']*'|\"(?:\\\\.|[^\"\\\\])*\"|(?<!\\S)#[^\\n]*", re.DOTALL)
# How to insert an argument as a part of one word of a shell, by the quote that is open there.
_IN_QUOTES = {"": '"${%d}"', '"': "${%d}", "'": "'\"${%d}\"'"}
_WORD_IN_SHELL = re.compile(r"""(?:\{[^{}]*\}|[^\s'";|&()<>])+""")
_PIECE = 1 << 16  # bytes to read at once
_SHOWN = 2000  # characters of stderr in the message of a failed program

# BOINC's platforms whose programs run on a processor, the best first. Unlike in platforms.py, the
# system counts, and not the build of Python.
_PLATFORMS = {
    "win32 amd64": "windows_x86_64 windows_intelx86",
    "win32 arm64": "windows_arm64 windows_x86_64 windows_intelx86",
    "win32": "windows_intelx86",
    "linux x86_64": "x86_64-pc-linux-gnu i686-pc-linux-gnu",
    "linux aarch64": "aarch64-unknown-linux-gnu arm-unknown-linux-gnueabihf",
    "linux armv": "arm-unknown-linux-gnueabihf",
    "linux i386": "i686-pc-linux-gnu",
    "linux i486": "i686-pc-linux-gnu",
    "linux i586": "i686-pc-linux-gnu",
    "linux i686": "i686-pc-linux-gnu",
    "darwin arm64": "arm64-apple-darwin x86_64-apple-darwin",
    "darwin x86_64": "x86_64-apple-darwin i686-apple-darwin",
    "darwin i386": "i686-apple-darwin",
}


class Command(object):
    """A program that is called like a function.

    Attributes:
        words: Its command line, split into arguments, with fields for those of a call. With `shell`, the
            only word is a line for the computer's shell.
        programs: The files that replace the first word, by BOINC's name of the platform; {} if that word is
            a file, or a program that the computer has.
        runnable: The files in the task's folder that may be run.
        is_text: Whether its output is text rather than bytes.
    """

    def __init__(self, words, programs=None, runnable=(), shell=False, is_text=True):
        self.words, self.programs, self.runnable = list(words), programs or {}, runnable
        self.shell, self.is_text = shell, is_text
        self.__name__ = os.path.basename(words[0].split(" ")[0])

    def __call__(self, *args, **kwargs):
        """Run it in a task's folder; write its output to the task's own as well. See `run`."""
        # None is a large file, which has come with the code bundle; text is only a part of the task's key.
        # These files are looked up with lexists, which redirection.py does not count as the task's search.
        for name, content in kwargs.pop("pymw_files", {}).items():
            if content is None and os.path.islink(name):
                _copy_link(name)
            elif name.endswith("/") and not os.path.lexists(name):  # an empty folder
                os.makedirs(name)
        for name in self.runnable:
            mode = os.stat(name).st_mode
            if not mode & stat.S_IXUSR:  # the master runs on Windows
                if os.path.islink(name) and names.SLOT_VARIABLE in os.environ:  # to a read-only download
                    _copy_link(name)
                os.chmod(name, mode | stat.S_IXUSR)
        if names.READS in sys.modules:
            self._note_inputs(args, kwargs)
        try:
            return self.run(args, kwargs, True)
        finally:
            if "pymw_parcels" in sys.modules:  # parcels.py, which has put the call's small files here
                sys.modules["pymw_parcels"].remove()

    def _note_inputs(self, args, kwargs):
        """Tell a run of the shell's variables, and of paths that arguments complete, as in data/{}.txt."""
        from pymw_worker.task_process import command_uses

        def put(match):
            try:
                value = self._argument(match.group(2), args, kwargs)
                return _as_text(_formatted(value, match.group(3)[1:]) if match.group(3) else value)
            except (AttributeError, TypeError, ValueError):  # it is no field, or `line` reports it
                return match.group()

        words = _WORD_IN_SHELL.findall(self.words[0]) if self.shell else self.words
        paths = [FIELD.sub(put, word.rpartition("=")[2]) for word in words if FIELD.search(word)]
        variables = command_uses.variables_in(self.words[0]) if self.shell else []
        sys.modules[names.READS].note_command(paths, [name for name in variables if name not in kwargs])

    def run(self, args, kwargs, to_repeat=False):
        """Run it; return its returncode, stdout and stderr.

        Raises pymw.CommandFailed for another returncode than 0, errors.ModuleMissing if it cannot be started.
        """
        line = self.line(args, kwargs)
        reason = "no program was given for this platform"
        for program in self._found(line):
            earlier_kills = _kernel_s_kills()
            try:
                status, outputs = _run(line, program, self.shell, to_repeat)
            except EnvironmentError:
                reason = text.message_of(sys.exc_info()[1])
                reason = interpreters.obstacle(program) or reason
                continue  # the program for the next platform may run here
            if _has_lacked_memory(status, earlier_kills):
                os.kill(os.getpid(), _SIGKILL)  # so the worker handles it like the kill of any task
            if self.is_text == EXACT:
                outputs = [_exact(output) for output in outputs]
            elif self.is_text:
                outputs = [_decode(output) for output in outputs]
            return self._result(status, *outputs)
        _note_unstarted()
        # Another computer may have it.
        raise errors.ModuleMissing(
            "the program %s cannot be started on this computer (%s): %s"
            % (self.__name__, sys.platform + " " + platform.machine(), reason)
        )

    def line(self, args, kwargs):
        """Return the words of the command line with the arguments of a call. Raises TypeError, ValueError."""
        used, values = set(), []

        def put(match):
            literal, name, form = match.groups()
            if name is None:
                return "{%s}" % literal
            if name not in kwargs and is_variable(match):
                return match.group()
            value = self._argument(name, args, kwargs)
            used.add(int(name) if name.isdigit() else name or 1)
            if form:
                value = _formatted(value, form[1:]) or value
            return add(_as_text(value), match.string[: match.start()])

        def add(value, before=""):
            if not self.shell:
                return value
            if os.name == "nt":
                return _quoted_for_windows(value, before)
            if _SUBSCRIPT.search(value) and _ARITHMETIC.search(self.words[0]):
                raise ValueError("bash could run a part of the argument %r: use no shell" % (value,))
            values.append(value)
            return _IN_QUOTES[_open_quote(before)] % len(values)

        line = [FIELD.sub(put, word) for word in self.words]
        if not used and args:  # as xargs does
            line += [add(_as_text(value)) for value in args]
            used.update(range(1, len(args) + 1))
        unused = [name for name in list(range(1, len(args) + 1)) + sorted(kwargs) if name not in used]
        if unused:
            raise TypeError("%s has no place for the argument %s" % (self.__name__, unused[0]))
        if self.shell and os.name == "nt":
            return [" ".join(line)]
        if self.shell:  # the shell gets the arguments separately from the script, so it never interprets them
            return [_shell(), "-c", " ".join(line), self.__name__] + values
        return line

    def _argument(self, name, args, kwargs):
        """Return the argument that a field names: by name, by number from 1 on, or "" for the only one."""
        if name and not name.isdigit():
            if name not in kwargs:
                hint = "if {%s} is text for the program, write {{%s}}" % (name, name)
                raise TypeError("%s needs the argument %s; %s" % (self.__name__, name, hint))
            return kwargs[name]
        if not name and len(args) != 1:
            raise TypeError("%s has {} for one argument, but got %d" % (self.__name__, len(args)))
        if not 1 <= int(name or 1) <= len(args):
            raise TypeError("%s has {%s}, but got %d arguments" % (self.__name__, name, len(args)))
        return args[int(name or 1) - 1]

    def _found(self, line):
        """Return the programs to try, the best first."""
        if self.programs and not self.shell:
            return [os.path.abspath(self.programs[name]) for name in _here() if name in self.programs]
        is_file = os.path.dirname(line[0]) and os.path.isfile(line[0])
        return [os.path.abspath(line[0]) if is_file else line[0]]

    def _result(self, status, stdout, stderr):
        if status == 0:
            return getattr(types, "SimpleNamespace")(returncode=status, stdout=stdout, stderr=stderr)  # noqa: B009
        if status in _NOT_STARTED:
            _note_unstarted()
        how = "was killed by signal %d" % -status if status < 0 else "has ended with exit status %d" % status
        last_output = _decode(stderr).strip()[-_SHOWN:]
        failed = _error_class()("%s %s%s" % (self.__name__, how, last_output and ": " + last_output))
        failed.returncode, failed.stdout, failed.stderr = status, stdout, stderr
        raise failed


def _note_unstarted():
    lookups = sys.modules.get("pymw_worker.task_process.lookups")  # only workers import it
    if lookups is not None:
        lookups.note_unstarted_command()


def _has_lacked_memory(status, earlier_kills):
    """Return whether there is evidence that a program was killed for memory, and the worker can act on that.

    When memory runs out, Linux or earlyoom kills the large program and not this process. That must not fail
    the call, because the volunteer's own programs may be the cause. But `timeout` and `ulimit -t` send the
    same signals, and then the program's output is the call's result.

    Args:
        earlier_kills: what `_kernel_s_kills` has returned before the program's start.
    """
    slot = _client_s_slot()
    if not slot or status not in (-_SIGKILL, -_SIGTERM):
        return False
    if os.path.isdir(os.path.join(slot, names.SHORTAGE)):
        return True
    return status == -_SIGKILL and _kernel_s_kills() > earlier_kills


def _client_s_slot():
    """Return the task's slot if its worker gives killed jobs back to a project; otherwise None."""
    slot = os.environ.get(names.SLOT_VARIABLE)
    if slot and os.name == "posix":
        return slot if os.path.exists(os.path.join(slot, "init_data.xml")) else None
    return None


def _kernel_s_kills():
    """Return how many processes Linux has killed for memory; 0 if it does not tell, or no worker asks."""
    if not _client_s_slot():
        return 0
    try:
        descriptor = os.open(_KERNEL_COUNTS, os.O_RDONLY)
    except EnvironmentError:
        return 0
    stream = os.fdopen(descriptor, "rb")
    try:
        count = re.search(r"\boom_kill (\d+)", stream.read().decode("latin-1"))  # since Linux 4.13
    finally:
        stream.close()
    return int(count.group(1)) if count else 0


def is_variable(field):
    """Return whether a match of FIELD looks like a variable of the shell, such as ${HOME}."""
    before = field.string[: field.start()]
    return bool(re.search(r"(?<!\\)\$\Z", before) and re.match("[A-Za-z_]", field.group(2) or ""))


def _shell():
    """Return bash, whose syntax most people type, if this computer has it."""
    folders = ["/bin"] + os.environ.get("PATH", "").split(os.pathsep)
    paths = [os.path.join(folder, "bash") for folder in folders if os.path.isabs(folder)]
    return ([path for path in paths if os.access(path, os.X_OK)] + ["/bin/sh"])[0]


def _formatted(value, form):
    """Return an argument in a format. The shell and tables have only text, which may stand for a number."""
    if isinstance(value, str) and _FOR_NUMBERS.search(form):
        try:
            value = (int if re.match(r"[-+]?\d+\Z", value) else float)(value)
        except ValueError:
            if form[-1].isalpha():
                raise ValueError("the format %s needs a number, but the argument is %r" % (form, value))
    return format(value, form)  # novm


def _run(line, program, is_for_shell, to_repeat):
    """Run a program; return its exit status, stdout and stderr.

    to_repeat: whether to copy its output to the task's stdout and stderr at once, where users may watch it.
    """
    if sys.platform == "wasi":
        from pymw_worker.task_process import python_program

        return python_program.run(line, program, to_repeat)
    is_for_cmd = is_for_shell and os.name == "nt"
    words, _ = shell_pythons.prepared(interpreters.runnable([program] + line[1:]))
    nothing = open(os.devnull, "rb")
    try:
        process = subprocess.Popen(
            line[0] if is_for_cmd else words,
            shell=is_for_cmd,
            stdin=nothing,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )
    finally:
        nothing.close()
    outputs = [], []
    streams = (sys.stdout, sys.stderr) if to_repeat else (None, None)
    other = threading.Thread(target=_read, args=(process.stderr, outputs[1], streams[1]))
    other.start()
    _read(process.stdout, outputs[0], streams[0])
    other.join()
    return process.wait(), ["".encode("ascii").join(pieces) for pieces in outputs]


def _read(pipe, pieces, stream):
    """Read a pipe to its end; also copy its bytes to a stream, unless that is None."""
    decoder = codecs.getincrementaldecoder("utf-8")("replace")
    piece = None
    while piece is None or piece:
        piece = os.read(pipe.fileno(), _PIECE)
        pieces.append(piece)
        try:
            if stream is not None:
                stream.write(decoder.decode(piece, not piece).replace("\r\n", "\n"))
        except Exception:  # the task has closed it; the program must not wait for a reader
            stream = None
    pipe.close()


def _error_class():
    """Return pymw.CommandFailed, or without PyMW a class that the program receives as pymw.CommandFailed."""
    error_class = getattr(sys.modules.get("pymw.errors"), "CommandFailed", None)
    return error_class or type("CommandFailed", (Exception,), {"__module__": "pymw.errors"})


def _here():
    """Return the platforms whose programs run on this computer."""
    system = "linux" if sys.platform.startswith("linux") else sys.platform  # "linux2" in Python 2
    kind = "%s %s" % (system, platform.machine().lower())
    fitting = [start for start in _PLATFORMS if kind.startswith(start)]
    return _PLATFORMS[max(fitting)].split() if fitting else []


def _copy_link(name):
    """Replace the link to a large file by a copy: programs may change their arguments, or refuse links."""
    original = os.path.realpath(name)
    durable.remove(name)
    shutil.copy(original, name)


def _as_text(value):
    """Return an argument as text for the command line."""
    value = value if isinstance(value, (text.TEXT, str)) else str(value)
    if "\0" in value:
        raise ValueError("an argument of a program cannot contain the character NUL")
    return value


def _open_quote(line):
    """Return the quote that is open at the end of the text before a field, or ""."""
    match = re.search("[\"']", _CLOSED.sub("", line))
    return match.group() if match else ""


def _quoted_for_windows(value, before):
    """Return text as a part of one word for cmd. Raises ValueError if cmd would interpret a part of it.

    before: the text before it in the line.
    """
    if _OBEYED_BY_CMD.search(value):
        raise ValueError("%r cannot be an argument for the shell of Windows: use no shell" % (value,))
    if before.count('"') % 2:
        return value
    return '"%s"' % value


def _exact(output):
    """Return output as text if that loses nothing, except the line endings of Windows: results must agree."""
    try:
        decoded = output.decode("utf-8")
    except UnicodeError:
        return output
    return _decode(decoded) if os.name == "nt" else decoded


def _decode(output):
    """Return output as text with the same line endings on all systems, so that results can agree."""
    if not isinstance(output, text.TEXT):
        output = output.decode("utf-8", "replace")
    return output.replace("\r\n", "\n")
