"""A guest's result is the one that a new process under a client gives, whatever has run before it."""

import random
import shutil
import sys

import cloudpickle
import pymw_platforms
import pytest
from pymw.tasks.options import HERE
from pymw_packager import worker_archive
from pymw_packager.layers import archives, store
from pymw_packager.layers.plan import Environment, Plan
from pymw_worker import names
from pymw_worker.formats import bundle

from tests.stay.bench import RETURN, log_in, value_in
from tests.support.soak import rounds

pytestmark = pytest.mark.slow

# Each step returns what it finds, and then changes it for whatever may come later.
MEDDLER = """
import builtins, decimal, os, signal, sys, tempfile, warnings
import helper

def swap(found, change):
    change()
    return found

STEPS = {
    "global": lambda n: swap(list(helper.SEEN), lambda: helper.SEEN.append(n)),
    "builtin": lambda n: swap(getattr(builtins, "mark", None), lambda: setattr(builtins, "mark", n)),
    "variable": lambda n: swap(os.environ.get("MARK"), lambda: os.environ.update(MARK=str(n))),
    "decimal": lambda n: swap(str(decimal.Decimal(1) / 7), lambda: setattr(decimal.getcontext(), "prec", n)),
    "limit": lambda n: swap(sys.getrecursionlimit(), lambda: sys.setrecursionlimit(500 + n)),
    "umask": lambda n: os.umask(n % 8),
    "signal": lambda n: int(signal.signal(signal.SIGUSR1, signal.SIG_IGN)),
    "file": lambda n: swap(os.path.exists("left"), lambda: open("left", "w").close()),
    "data": lambda n: swap(open("table.txt").read(), lambda: open("table.txt", "w").write(str(n))),
    "scratch": lambda n: swap(len(os.listdir(tempfile.gettempdir())), tempfile.mkdtemp),
    "descriptor": lambda n: swap(len(os.listdir("/proc/self/fd")), os.pipe),
    "names": lambda n: sorted(os.environ),
    "set": lambda n: list({str(number) for number in range(n)}),
    "stdin": lambda n: (sys.stdin.read(), os.cpu_count(), len(sys.argv)),
    "numpy": lambda n: swap(numpy().geterr(), lambda: numpy().seterr(all="raise")),
    "printing": lambda n: swap(str(numpy().ones(2) / 3), lambda: numpy().set_printoptions(precision=n)),
    "array": lambda n: numpy().linalg.inv(numpy().random.default_rng(n).random((3, 3))),
    "warning": lambda n: swap(shown_warnings(), lambda: warnings.simplefilter("ignore")),
}

def shown_warnings():
    with warnings.catch_warnings(record=True) as shown:
        warnings.warn("careful")
    return len(shown)

def numpy():
    import numpy
    return numpy

def task(*steps):
    return [STEPS[name](number) for name, number in steps]
"""
STEPS = [
    "global",
    "builtin",
    "variable",
    "decimal",
    "limit",
    "umask",
    "signal",
    "file",
    "data",
    "scratch",
    "descriptor",
    "names",
    "set",
    "stdin",
]
STEPS += ["numpy", "printing", "array", "warning"]
# Tells whether numpy was there before the task, and draws random numbers.
DRAWING = """
import os, sys
def task(threads=None, restores=False):
    before = dict(os.environ)
    was_loaded = "numpy" in sys.modules
    if threads:
        os.environ["OPENBLAS_NUM_THREADS"] = threads
    import numpy, random
    if restores:
        os.environ.clear()
        os.environ.update(before)
    return was_loaded, numpy.random.random(), random.random()
"""


def through_client(carriers, code, *args):
    """Return a job that has run in a new process."""
    job = carriers("", *args, code=code)
    (job.home / "client_state.xml").unlink()  # so that it does not stay
    assert job.run() == 0
    return job


def test_guests_and_ordinary_jobs_give_the_same_bytes(carriers, project):
    chance = random.Random(76)
    code = bundle.pack(
        "source", "task", "3.6-", MEDDLER.encode(), {"helper.py": b"SEEN = []"}, {"table.txt": b"table"}
    )
    carrier = carriers().begin()
    for _ in range(rounds(4, 60)):
        # With each step once, a guest meets all that the one before has changed.
        steps = [(name, chance.randrange(1, 20)) for name in chance.sample(STEPS, len(STEPS))]
        steps += chance.sample(steps, chance.randrange(3))
        as_guest = carrier.ending_of(project.job("", *steps, code=code))
        by_client = through_client(carriers, code, *steps)
        assert as_guest.outputs[names.RESULT] == by_client.path(names.RESULT).read_bytes(), steps
        assert by_client.outcome().status == "value"


def test_lambdas_that_share_a_warm_process_give_the_bytes_of_new_processes(carriers, project):
    chance = random.Random(76)
    python = "{}.{}".format(*sys.version_info)
    modules = {"helper.py": b"SEEN = []", "meddler.py": MEDDLER.encode()}
    carrier = carriers().begin()

    def code_of(function):
        pickled = cloudpickle.dumps(function)
        return bundle.pack("pickle", "<lambda>", python, pickled, modules, {"table.txt": b"table"})

    def lambdas(steps):
        return [
            lambda: __import__("meddler").task(*steps),
            lambda: {"backwards": __import__("meddler").task(*reversed(steps))},
        ]

    for number in range(rounds(3, 60)):
        steps = [(name, chance.randrange(1, 20)) for name in chance.sample(STEPS, len(STEPS))]
        code = code_of(lambdas(steps)[number % 2])
        as_guest = carrier.ending_of(project.job("", code=code))
        assert value_in(as_guest)
        by_client = through_client(carriers, code)
        assert as_guest.outputs[names.RESULT] == by_client.path(names.RESULT).read_bytes(), steps
    assert carrier.call("", code=code_of(lambda: "numpy" in sys.modules)), "they have shared one"


def test_numpy_is_imported_once_and_each_task_draws_other_numbers(carrier):
    carrier.begin()
    loaded, of_numpy, of_python = zip(*[carrier.call(DRAWING) for _ in range(4)], strict=True)
    assert loaded == (False, True, True, True)
    assert len(set(of_numpy)) == len(set(of_python)) == 4
    assert not carrier.call(DRAWING, program="other")[0]
    assert not carrier.call(DRAWING + "# other code", program="other")[0]


def test_each_task_has_its_own_copy_of_a_file_that_an_import_keeps_open(carrier, tmp_path):
    source = """
import os, sys
def task(archive):
    was_loaded = "numpy" in sys.modules
    import numpy.testing  # as scipy does; it makes importlib.metadata open the archives on sys.path
    files = [n for n in range(99) if os.path.realpath("/proc/self/fd/%d" % n) == archive]
    return was_loaded, [os.lseek(n, 1, os.SEEK_CUR) for n in files]
"""
    carrier.worker = tmp_path / "worker.zip"
    carrier.worker.write_bytes(worker_archive.build("", False)[1])
    carrier.begin()
    (_, positions), *later = [carrier.call(source, str(carrier.worker)) for _ in range(3)]
    assert later == [(True, positions)] * 2


def test_a_task_that_prepares_numpy_s_import_always_imports_it_itself(carrier):
    carrier.begin()
    assert [carrier.call(DRAWING, "3")[0] for _ in range(2)] == [False, False]


@pytest.mark.parametrize("restores", [False, True])
def test_a_task_that_prepares_an_import_too_late_runs_again_in_a_new_process(carrier, restores):
    carrier.begin()
    carrier.call(DRAWING)
    assert not carrier.call(DRAWING, "3", restores)[0]
    assert not carrier.call(DRAWING)[0], "no further task is computed twice"


def test_numpy_s_own_filters_precede_one_that_a_task_sets_before_the_import(carrier, project):
    source = """
import contextlib, warnings
def task(action, is_undone):
    with warnings.catch_warnings() if is_undone else contextlib.nullcontext():
        warnings.simplefilter(action)
        import numpy
        warnings.warn("numpy.dtype size changed")
    return "ignored"
"""
    carrier.begin()
    for arguments in [("error", True), ("error", False), ("error", True), ("default", False)]:
        assert carrier.call(source, *arguments) == "ignored"
    ending = carrier.ending_of(project.job(source, "error", False))
    assert (value_in(ending), log_in(ending).facts["restarts"]) == ("ignored", "1")


def test_numpy_stays_imported_when_variables_or_the_number_of_calls_change(carrier):
    def call(rate, modules, entry="task"):
        def task():
            was_loaded = "numpy" in sys.modules
            __import__("numpy")
            return was_loaded, rate

        python = "{}.{}".format(*sys.version_info)
        return carrier.call("", code=bundle.pack("pickle", entry, python, cloudpickle.dumps(task), modules))

    carrier.begin()
    assert call(1, {}) == (False, 1)
    assert call(2, {}) == (True, 2)
    assert call(3, {"model.py": b""}) == (False, 3)
    assert call(3, {"model.py": b""}, "other") == (False, 3)


def test_shared_memory_that_a_task_has_left_does_not_reach_the_next(carrier):
    source = """
import os
def task():
    is_own = [line for line in open("/proc/self/mounts") if line.startswith("pymw /dev/shm")]
    found = is_own and os.listdir("/dev/shm")
    if is_own:
        open("/dev/shm/left", "w").close()
    return found
"""
    carrier.begin()
    assert [carrier.call(source) for _ in range(2)] == [[], []]


def test_a_task_gets_a_new_process_if_the_warm_one_has_died(carrier, project):
    source = """
import os, signal
def task():
    for pid in open("/proc/%d/task/%d/children" % (os.getppid(), os.getppid())).read().split():
        if int(pid) != os.getpid() and b"warm_process" in open("/proc/%s/cmdline" % pid, "rb").read():
            os.kill(int(pid), signal.SIGKILL)
            return "killed"
"""
    carrier.begin()
    assert [carrier.call(source) for _ in range(2)] == ["killed", None]
    assert value_in(carrier.ending_of(project.job(RETURN, 1))) == (1,)


@pytest.mark.parametrize(("version", "stays"), [("2.7", False), ("3.6", True), ("3.13", True)])
def test_old_and_new_pythons(carriers, project, find_python, version, stays):
    carrier = carriers(python=str(find_python(version))).begin()
    if stays:
        assert [carrier.call(RETURN, number) for number in range(2)] == [(0,), (1,)]
        project.dismiss()
    carrier.finish()
    assert bool(project.asks) == stays
    assert "Warning" not in carrier.stderr()


# Replaces one of the worker's modules, as a stored bundle of PyMW 1.x does, and imports one that uses it.
REPLACING = """
import sys
from pymw_worker import task_process
def task(replaces):
    was_loaded = "pymw_worker.task_process.blobs" in sys.modules
    if replaces:
        name = "pymw_worker.task_process.program_state"
        task_process.program_state = sys.modules[name] = type(sys)(name)
    from pymw_worker.task_process import blobs
    assert blobs.program_state is task_process.program_state
    return was_loaded
"""


def test_the_worker_s_modules_are_preloaded_only_for_tasks_that_replace_none(carrier):
    carrier.begin()
    were_loaded = [carrier.call(REPLACING, replaces) for replaces in (True, False, False, True)]
    assert were_loaded == [False, False, True, False]


# Stand-ins; tests/libraries/check_warm.py has the real libraries.
LAYER = {
    "lib/sklearn/__init__.py": b"import os\nSEEN = dict(os.environ)\n",
    "lib/sklearn/plotting.py": b"import matplotlib\n",
    "lib/matplotlib.py": b"",
}
FROM_LAYER = b"""
import os, sys
def task(module, variable, value=None):
    was_loaded = "sklearn" in sys.modules
    if value:
        os.environ[variable] = value
    return was_loaded, __import__(module).SEEN.get(variable), os.environ.get(variable)
"""


@pytest.fixture
def call_with_layer(carrier, project, tmp_path, monkeypatch):
    monkeypatch.setattr(store, "folder", lambda: tmp_path / "cache")
    layer = archives.of_files(LAYER)
    plan = Plan({pymw_platforms.this_host().name: Environment(HERE, None, [layer], {})})
    code = plan.added_to(bundle.pack("source", "task", "3.8-", FROM_LAYER), {})
    shutil.copy(layer.path, carrier.project / "archive")
    carrier.begin()

    def call(*arguments):
        job = project.job("", *arguments, code=code)
        job.inputs[layer.name] = "archive"
        return value_in(carrier.ending_of(job))

    return call


@pytest.mark.parametrize(
    ("variable", "ours"),
    [("JE_ARROW_MALLOC_CONF", "background_thread:false"), ("SKLEARN_ASSUME_FINITE", None)],
)
def test_a_layer_s_library_is_preloaded_until_a_task_sets_its_variable(call_with_layer, variable, ours):
    assert call_with_layer("sklearn", variable) == (False, None, None)
    assert call_with_layer("sklearn", variable) == (True, ours, None)
    assert call_with_layer("sklearn", variable, "own") == (False, "own", "own")


def test_no_library_that_is_unfit_for_forks_comes_along_with_another(call_with_layer):
    modules = ["sklearn", "sklearn.plotting", "sklearn.plotting"]
    assert [call_with_layer(module, "MPLBACKEND")[0] for module in modules] == [False, True, False]
