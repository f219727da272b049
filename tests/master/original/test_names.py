"""Names of the original PyMW, wherever its programs looked for them."""

import subprocess
import sys
import threading
from pathlib import Path

import pymw as package
import pytest
from pymw import errors, interfaces, pymw

from tests.master.original.conftest import Make

pytestmark = pytest.mark.slow


def null_worker(data):  # type: ignore[no-untyped-def]
    return data


def err_worker():  # type: ignore[no-untyped-def]
    return 0 / 0


@pytest.mark.parametrize(
    "code",
    [
        "import pymw; pymw.PyMW_Master",
        "import pymw; pymw.pymw.PyMW_Master; pymw.TaskException",
        "import pymw; pymw.interfaces.GenericInterface; pymw.interfaces.generic.GenericInterface",
        "import pymw.interfaces; pymw.interfaces.BOINCInterface, pymw.interfaces.MulticoreInterface",
        "import pymw.interfaces.mpi; pymw.interfaces.mpi.MPIInterface",
        "from pymw import PyMW_Master",
        "from pymw import *; pymw.PyMW_Master, pymw.interfaces.grid_simulator.GridSimulatorInterface",
        "from pymw import *; import pymw.interfaces.multicore; pymw.pymw.PyMW_Master",
        "from pymw.pymw import *; PyMW_Master, PyMW_Task, PyMW_List, PyMW_Scheduler, PyMW_MapReduce",
        "from pymw.interfaces import *; generic.GenericInterface, boinc.BOINCInterface, parse_options",
        "from pymw.interfaces.generic import GenericInterface",
    ],
)
def test_a_program_finds_the_name_when_it_has_imported_nothing_else(code: str) -> None:
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")


def test_an_unknown_name_raises_attribute_error() -> None:
    for module in (package, interfaces):
        with pytest.raises(AttributeError, match="PyMaster"):
            _ = module.PyMaster


def test_exceptions_keep_their_argument_as_param() -> None:
    assert pymw.TaskException("gone").param == "gone"
    assert pymw.InterfaceException("no such host", "details").param == "no such host"
    assert errors.UntrustedResult("asks for a class", "Point").param == "asks for a class"


def test_a_task_has_its_value_or_its_error(make_master: Make) -> None:
    master = make_master(interfaces.GenericInterface(2))
    good, bad = master.submit_task(null_worker, (5,)), master.submit_task(err_worker)
    assert master.get_result(good) == (good, 5)
    assert (good._output_data, good._error) == (5, None)
    with pytest.raises(pymw.TaskException) as caught:
        master.get_result(bad)
    assert bad._output_data is None and str(bad._error) == str(caught.value) == caught.value.param


def test_a_task_s_files_are_written_when_their_names_are_read(make_master: Make) -> None:
    master = make_master(interfaces.GenericInterface(1))
    task = master.submit_task(null_worker, (5,))
    names = task._executable_name, task._input_arg
    master.get_result(task)
    assert all(Path(name).exists() for name in names) and task._executable == names[0]
    late = master.submit_task(null_worker, (5,))
    master.get_result(late)
    assert Path(late._executable_name).exists()


def test_a_list_is_shared_by_threads() -> None:
    items = pymw.PyMW_List()
    assert items.pop() is None and not items.contains(1) and len(items) == 0
    found: list[object] = []
    thread = threading.Thread(target=lambda: found.append(items.pop_specific([3], blocking=True)))
    thread.start()
    for number in (1, 2, 3):
        items.append(number)
    thread.join(30)
    assert found == [3] and items.get_data() == [1, 2] and items.contains(2)
    assert (items.pop_specific([1]), items.pop(blocking=True), items.pop()) == (1, 2, None)


class Task:
    """A minimal task for an interface."""

    def __init__(self, ended: "pymw.PyMW_List", number: int) -> None:
        self.ended, self.number = ended, number
        self.error: Exception | None = None

    def task_finished(self, task_err: Exception | None = None) -> None:
        self.error = task_err
        self.ended.append(self)


def test_a_scheduler_executes_the_tasks_of_a_list() -> None:
    class Interface:
        def __init__(self) -> None:
            self.free, self.most = [1, 2], 0

        def get_available_workers(self) -> list[int]:
            return list(self.free)

        def reserve_worker(self, worker: int) -> None:
            self.free.remove(worker)
            self.most = max(self.most, 2 - len(self.free))

        def worker_finished(self, worker: int) -> None:
            self.free.append(worker)

        def execute_task(self, task: Task, worker: int) -> None:
            if task.number == 3:
                raise LookupError("three")
            task.task_finished()

    waiting, ended, interface = pymw.PyMW_List(), pymw.PyMW_List(), Interface()
    for number in range(8):
        waiting.append(Task(ended, number))
    pymw.PyMW_Scheduler(waiting, interface)._start_scheduler()
    tasks = [ended.pop(blocking=True) for _ in range(8)]
    assert sorted(task.number for task in tasks) == list(range(8))
    assert [task.number for task in tasks if task.error] == [3]
    assert len(waiting) == 0 and 1 <= interface.most <= 2
