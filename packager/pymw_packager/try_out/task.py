"""Runs one small task with an app version: in this computer's BOINC client if it can, or else without."""

import pickle
import re
import sys
import time
from dataclasses import dataclass, field, replace
from pathlib import Path

from pymw_worker import names
from pymw_worker.formats import arguments, bundle, log, outcome
from pymw_worker.task_process import self_check

from pymw_packager import client_programs, private_keys
from pymw_packager.client_folder import Job
from pymw_packager.interpreters.trying import IMPORTING, BuiltIn
from pymw_packager.private_keys import TaskKey
from pymw_packager.temporary_folder import work_folder
from pymw_packager.trial import Ended, Trial, TrialError
from pymw_packager.try_out import wine
from pymw_packager.try_out.process import SECONDS, Runner

_TASK = "try"
_FUNCTION = "say_python"
_ANY_PYTHON = "2.5-"
_UNPACKED = "pymw_runtime_"  # begins the name of the folder into which the launcher unpacks its Python
# It reports in lines of text, because we don't unpickle what an app version returns.
_SOURCE = f"""{IMPORTING}
def {_FUNCTION}(packages, required):
    import sys
    failures = {{}}
    if sys.platform == "wasi" or {_UNPACKED!r} in sys.executable:  # the system's Python lacks them
        failures = import_failures(packages)
    for name in required:
        if name in failures:
            raise RuntimeError("%s cannot be imported (%s)" % (name, failures[name]))
    print("")
    for name in failures:
        print("not imported: %s: %s" % (name, failures[name][:300]))
    print("executable: %s" % sys.executable)
""".encode()
# The variable that decides where a launcher without a client unpacks.
_CACHE_VARIABLE = {"win32": "LOCALAPPDATA", "darwin": "HOME"}.get(sys.platform, "XDG_CACHE_HOME")


@dataclass(frozen=True)
class TaskRun:
    """One run of the task.

    Attributes:
        ended: its end, in the words of a BOINC client.
        client: the name and version of that client; "" if there was none.
        python: the version of the Python in which it has returned, such as ``3.11.9``; None if it has not.
        executable: the path of that Python.
        not_imported: why it has done without some built-in packages, by their names.
        stopped: what its sandbox has stopped, in the log's words. Only a task under a client has a sandbox.
    """

    ended: Ended
    client: str = ""
    python: str | None = None
    executable: str = ""
    not_imported: dict[str, str] = field(default_factory=dict)
    stopped: str = self_check.NOTHING

    @property
    def succeeded(self) -> bool:
        """Whether the task has returned."""
        return self.python is not None

    @property
    def is_embedded(self) -> bool:
        """Whether it ran in the app version's own Python."""
        return _UNPACKED in self.executable


def _job(key: TaskKey | None, packages: BuiltIn) -> Job:
    """Return a task that imports the packages, and prints the path of its Python."""
    values = (packages.modules, sorted(packages.required))
    code = bundle.pack(bundle.SOURCE, _FUNCTION, _ANY_PYTHON, _SOURCE)
    call = arguments.write(bundle.read(code).digest, _TASK, pickle.dumps((values, {}), protocol=2))
    if key is not None:
        code = private_keys.sign_head(code, bundle.KIND, key)
        call = private_keys.sign_head(call, arguments.KIND, key)
    inputs = {names.BUNDLE: code, names.ARGUMENTS: call}
    return Job(inputs, (names.RESULT, names.LOG), f"--python {_ANY_PYTHON} --task {_TASK}")


def run(launcher: Path, runner: Runner, key: TaskKey | None, packages: BuiltIn) -> TaskRun:
    """Run the task as a new volunteer's first one.

    Wine lacks functions that Windows has, such as one that numpy calls. That is not a fault of the build, so
    the task runs again without such a package.
    """
    modules = dict(packages.modules)
    beyond_wine: dict[str, str] = {}
    while True:
        task_run = _run_once(launcher, runner, _job(key, packages._replace(modules=modules)))
        function = wine.missing_function(task_run.ended.stderr)
        begun = re.findall(r"importing (\S+)", task_run.ended.stderr)
        if task_run.succeeded or not function or not begun or begun[-1] not in modules:
            return replace(task_run, not_imported=task_run.not_imported | beyond_wine)
        del modules[begun[-1]]
        beyond_wine[begun[-1]] = f"this Wine lacks {function}, so try it on Windows"


def _run_once(launcher: Path, runner: Runner, task: Job) -> TaskRun:
    with work_folder() as folder:
        if runner.emulator or not _has_client(folder):
            return _with_outputs(TaskRun(_without_client(launcher, runner, task, folder)))
        try:
            with Trial(folder, launcher.parent, task) as trial:
                ended = trial.wait(SECONDS)
                ended = replace(ended, elapsed_seconds=_exact_seconds(ended, folder))
                return _with_outputs(TaskRun(ended, trial.version()))
        except TrialError as error:  # the other app versions are still tried
            return replace(unfinished(str(error)), client="the BOINC client")


def unfinished(reason: str) -> TaskRun:
    """Return the failure of a task that has not run to an end."""
    ended = Ended("not run", exit_status=1, elapsed_seconds=0, cpu_seconds=0, stderr=reason, outputs={})
    return TaskRun(ended)


def _exact_seconds(ended: Ended, client_folder: Path) -> float:
    """Return the time from the creation of the task's slot to its log. The client counts whole seconds."""
    if names.LOG not in ended.outputs:
        return ended.elapsed_seconds
    seconds = ended.outputs[names.LOG].stat().st_mtime - (client_folder / "slots").stat().st_mtime
    return seconds if seconds > 0 else ended.elapsed_seconds


def _has_client(folder: Path) -> bool:
    """Return whether this computer has a BOINC client that starts."""
    if sys.platform == "darwin":  # its client insists on its own accounts
        return False
    programs = map(client_programs.find, ("boinc", "boinccmd"))
    return all(program and Runner().run([program, "--version"], folder).status == 0 for program in programs)


def _without_client(launcher: Path, runner: Runner, task: Job, folder: Path) -> Ended:
    slot = folder / "slot"
    slot.mkdir()
    for name, content in task.inputs.items():
        (slot / name).write_bytes(content)
    runner = replace(runner, environment={**runner.environment, _CACHE_VARIABLE: str(folder)})
    start = time.monotonic()
    finished = runner.run([launcher, *task.command_line.split()], slot)
    return Ended(
        state="uploaded" if finished.status == 0 else "compute error",
        exit_status=finished.status,
        elapsed_seconds=time.monotonic() - start,
        cpu_seconds=0.0,  # only a client counts them
        stderr=finished.output,
        outputs={name: slot / name for name in task.outputs if (slot / name).is_file()},
    )


def _with_outputs(task_run: TaskRun) -> TaskRun:
    """Add what the task's result and log say."""
    ended = task_run.ended
    if not ended.succeeded or ended.outputs.keys() != {names.RESULT, names.LOG}:
        return task_run
    result = outcome.read(str(ended.outputs[names.RESULT]))
    if result.status != outcome.VALUE:  # to BOINC, an exception is a success
        return replace(task_run, ended=replace(ended, stderr=f"{ended.stderr}\n{result.message}"))
    task_log = log.read(str(ended.outputs[names.LOG]))
    printed = task_log.stdout.decode("utf-8", "replace")
    return replace(
        task_run,
        python=str(task_log.facts["python"]),
        executable=printed.rpartition("\nexecutable: ")[2].strip(),
        not_imported=dict(re.findall(r"^not imported: (\S+): (.*\S)", printed, re.MULTILINE)),
        stopped=str(task_log.facts.get(self_check.FACT) or self_check.NOTHING),
    )
