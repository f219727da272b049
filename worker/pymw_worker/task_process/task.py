"""The task's own process: loads the function, calls it, and writes the outcome for the supervisor.

    PYTHON -c names.START ARCHIVE BUNDLE ARGUMENTS SLOT

The job's data files and layers may follow. The current folder is the task's folder. All paths are absolute.
"""

import os
import sys
import time
import types

from pymw_worker import names, old_paths, text
from pymw_worker.errors import FormatError, Unloadable, Unreturnable
from pymw_worker.formats import arguments, outcome
from pymw_worker.system import durable
from pymw_worker.task_api import progress_file, task_files
from pymw_worker.task_process import confinement, disk_use, findings, isolation, leaving, self_check

MAX_TRACEBACK = 1 << 18  # bytes
_LOADING_NEEDS_NETWORK = "the function or its arguments cannot be loaded without a download or a server: %s"

# What nearly every task needs.
_COMMON = (
    "pymw_worker.task_process.function",
    "pymw_worker.task_process.foreign_paths",
    "pymw_worker.pickling.values",
    "pymw_worker.checkpoint",
    "hashlib",
    "random",
    "zlib",
    "faulthandler",
    "cloudpickle",
)

_now = getattr(time, "perf_counter", time.time)  # taken now: a task may replace it

_first_main = []  # keeps that module alive, because Python 2 would clear its names


def main(preloaded=()):
    """Run the task; end the process with status 0 after writing the outcome, else with outcome.UNWRITABLE.

    preloaded: names of modules that a newly started process would not have loaded yet.
    """
    os.environ[names.SLOT_VARIABLE] = sys.argv[3]
    card, worker_options = None, confinement.options_in(sys.argv[2])
    if worker_options and worker_options.gpu:
        from pymw_worker.task_process import graphics

        kind, memory = worker_options.gpu
        card = graphics.find(kind, memory, sys.argv[1:])
    enter(sys.argv[1:], worker_options)
    leaving.end(run(preloaded, card, worker_options=worker_options))


def import_common():
    """Import what most tasks need, in a process that forks them."""
    for name in _COMMON:
        try:
            __import__(name)
        except Exception:  # the task works without it, or reports that it is missing
            pass


def enter(paths, worker_options):
    """Limit this process to what a task may use. The arguments are those of confinement.enter."""
    confinement.enter(paths, worker_options)
    if names.PROCESSORS_VARIABLE in os.environ:
        confinement.limit_processors(int(os.environ[names.PROCESSORS_VARIABLE]))


def run(preloaded, card=None, after_job=None, worker_options=None):
    """Run the task after `enter`, and those of later jobs if the process is kept; return its exit status.

    Args:
        preloaded: as in `main`.
        card: from graphics.find.
        after_job: a function to call when a job's outcome is written.
        worker_options: those of the first job, if this process has read them.
    """
    bundle_path, arguments_path, slot = sys.argv[1:4]
    refusal = self_check.run(slot)
    _open_streams()
    findings.begin_process(slot)
    _first_main.append(sys.modules["__main__"])
    sys.modules["__main__"] = types.ModuleType("__main__")  # without the worker's names
    if refusal:
        return _write_outcome(slot, _unloadable, refusal)
    run_job = _watched(_run, os.environ.pop(names.RUN_VARIABLE, None), slot)
    kept = None
    if names.KEEP_VARIABLE in os.environ:
        from pymw_worker.task_process import keeping

        kept = keeping.Keeping(slot)

    def load_first(*paths):
        return _load_first(paths, slot, preloaded, card)

    folder, load = os.getcwd(), load_first
    while True:
        findings.begin_job(slot)
        status = _write_outcome(
            slot, run_job, load, bundle_path, arguments_path, slot, folder, worker_options
        )
        if after_job is not None:
            after_job()
        job = status == 0 and kept is not None and kept.next_job()
        if not job:
            return status
        from pymw_worker.task_process import function

        bundle_path, arguments_path, load = job.bundle, job.arguments, function.load_next
        worker_options = None


def _watched(run_job, program_folders, slot):
    """Return a function like `run_job` that does what a run needs, if there is one."""
    if not program_folders:
        return run_job
    task_files.watch()
    if sys.version_info < (3, 7) or sys.platform == "wasi":
        return run_job
    from pymw_worker.reads import job_report

    job_report.begin_process(program_folders, slot)
    return lambda *values: job_report.run(findings.of_files, run_job, *values)


def _write_outcome(slot, produce, *values):
    """Write the outcome whose keyword arguments produce(*values) returns; return the exit status."""
    try:
        fields = produce(*values)
        task_files.sync_written()
        outcome.write(os.path.join(slot, names.OUTCOME), **fields)
    except EnvironmentError:
        disk_use.note_if_full([sys.exc_info()[1]])
        why = text.reason(sys.exc_info()[1])
        sys.stderr.write("pymw worker: the task's files cannot be written: %s\n" % why)
        return outcome.UNWRITABLE
    return 0


def _load_first(paths, slot, preloaded, card):
    """Take the card from graphics.find; return what function.load does with these paths."""
    from pymw_worker.task_process import function, program_lookups

    if card is not None:
        from pymw_worker.task_process import graphics

        graphics.take(card, slot)
    program_lookups.begin()
    loaded = function.load(*(paths + (preloaded,)))
    program_lookups.name_program(sys.modules["__main__"].__file__)
    return loaded


def _run(load, bundle_path, arguments_path, slot, folder, worker_options):
    """Run one job's task; return keyword arguments for outcome.write.

    Args:
        load: a function like function.load_next.
        worker_options: the job's WorkerOptions; None if they have not been read.
    """
    from pymw_worker.task_api import reports, series

    try:
        # First, because a function that is loaded counts each file outside its slot as one that it lacks.
        worker_options = worker_options or arguments.read_options(arguments_path)
        disk_use.begin_job(worker_options, slot, folder)
        isolation.begin_job(slot)
        if worker_options.network or names.UNCONFINED_VARIABLE in os.environ:
            series.expect_unseen_effects()
        called, args, kwargs = load(bundle_path, arguments_path, folder)
        reports.begin(worker_options.live and slot)
    except MemoryError:
        return _out_of_memory(slot)
    except FormatError:
        return dict(status=outcome.UNLOADABLE, message=text.message_of(sys.exc_info()[1]))
    except Unloadable:
        error = sys.exc_info()[1]
        disk_use.note_if_full([getattr(error, "__cause__", None)])
        hint = confinement.network_hint(error)
        _keep_traceback(slot, hint)
        places = old_paths.loaded("pymw_worker.files.redirection")
        if hasattr(places, "report_failed_loading"):
            places.report_failed_loading()
        if hint:  # a library's own words would advise checking the connection; the traceback has them
            return dict(_unloadable(error), message=_LOADING_NEEDS_NETWORK % hint)
        return _unloadable(error)
    agreement, patterns = worker_options.agreement, list(worker_options.outputs)
    if not patterns:
        return dict(_called(slot, folder, called, args, kwargs), agreement=agreement)
    from pymw_worker import outputs
    from pymw_worker.task_process import program_end

    program_end.expect()
    result = dict(_called(slot, folder, called, args, kwargs), agreement=agreement)
    try:
        if result["status"] != outcome.MEMORY:
            program_end.finish(folder, patterns)
    except MemoryError:
        return _out_of_memory(slot)
    return outputs.packed(result, slot, folder, bundle_path, patterns, worker_options.most_returned)


def _called(slot, folder, called, args, kwargs):
    """Call the function in the task's folder; return keyword arguments for outcome.write."""
    from pymw_worker.task_process import function

    began = _now()
    try:
        value = function.call(called, args, kwargs)
    except MemoryError:
        return _out_of_memory(slot)
    except:  # includes SystemExit and KeyboardInterrupt, which only the function can have raised
        return _raised(slot, folder)
    _note_time(slot, _now() - began)
    return _returned(value)


def _note_time(slot, seconds):
    """Write how long the job's calls have taken, and how many it has made.

    From this the master learns what the rest of a job costs, and the project how fast the computer is.
    """
    if sys.platform == "wasi":  # its clocks are not real
        return
    line = "%.6f %d" % (seconds, progress_file.parts_begun())
    try:
        durable.write_in_place(os.path.join(slot, names.CALL_TIME), line.encode("ascii"))
    except EnvironmentError:
        pass  # the task may have used up the disk or its descriptors


def _returned(value):
    from pymw_worker.pickling import values

    try:
        pickled = values.dumps(value)
        if not text.PYTHON_3:
            from pymw_worker.pickling import like_python_3

            pickled = like_python_3.dumps(value, pickled)
        return dict(status=outcome.VALUE, value_bytes=pickled)
    except MemoryError:
        return dict(status=outcome.MEMORY, message="the task ran out of memory while its value was pickled")
    except Unreturnable:
        return dict(status=outcome.UNRETURNABLE, message=text.message_of(sys.exc_info()[1]))


def _raised(slot, folder):
    """Return the outcome for the exception that is being handled."""
    from pymw_worker.pickling import values
    from pymw_worker.task_process import function

    error = sys.exc_info()[1]
    _keep_traceback(slot, confinement.network_hint(error))
    fault = function.missing_module(error)
    if not fault:
        from pymw_worker.task_process import faults

        fault = faults.of_computer(error, sys.exc_info()[2], slot, folder)
    if fault:
        return _unloadable(fault)
    result = dict(status=outcome.EXCEPTION, type=values.type_name(error), message=text.message_of(error))
    try:
        result["exception_bytes"] = values.dumps(error)
    except (Unreturnable, MemoryError):
        pass
    return result


def _unloadable(error):
    """Return the outcome for an Unloadable, with the exception behind it if that is the program's own."""
    from pymw_worker.pickling import values

    result = dict(status=outcome.UNLOADABLE, type=error.kind, message=text.message_of(error))
    result["details"] = error.details
    if error.kind == Unloadable.PROGRAM:
        try:
            result["exception_bytes"] = values.dumps(error.__cause__)
        except (Unreturnable, MemoryError):
            pass
    return result


def _out_of_memory(slot):
    _keep_traceback(slot)
    return dict(status=outcome.MEMORY, message="the task ran out of memory")


def _keep_traceback(slot, hint=""):
    """Write the traceback of the exception that is being handled, without the worker's own frames.

    hint: one more line.
    """
    written = text.to_bytes(text.traceback_of(*sys.exc_info()))
    if hint:
        written += text.to_bytes("(%s)\n" % hint)
    durable.write_in_place(os.path.join(slot, names.TRACEBACK), written[-MAX_TRACEBACK:])


def _read_utf8():
    """Make UTF-8 the default encoding of open(). Python 3.7 has PYTHONUTF8 for that."""
    if sys.version_info < (3, 7):
        import locale

        # Since 3.3, open() uses a smaller module, which is already loaded.
        for module in (locale, sys.modules.get("_bootlocale")):
            if module is not None:
                module.getpreferredencoding = lambda do_setlocale=True: "UTF-8"


def _open_streams():
    """Open stdout and stderr so that each line is written at once and any character can be written."""
    try:
        import faulthandler  # novm: Python < 3.3 does without

        faulthandler.enable()
    except ImportError:
        pass
    if text.PYTHON_3:
        _read_utf8()
        how = ("w", 1, "utf-8", "backslashreplace", "\n", False)
        sys.stdout, sys.stderr = open(1, *how), open(2, *how)
    elif os.name == "nt":
        import msvcrt

        # Windows' C library would end lines with "\r\n", and has no buffer for single lines.
        for descriptor in (1, 2):
            msvcrt.setmode(descriptor, os.O_BINARY)
        sys.stdout = os.fdopen(1, "wb", 0)
        sys.stderr = os.fdopen(2, "wb", 0)
    else:
        sys.stdout = os.fdopen(1, "w", 1)
        sys.stderr = os.fdopen(2, "w", 0)
