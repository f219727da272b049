"""Interfaces that were written for the original PyMW keep the promises of all interfaces."""

import subprocess
import sys
import tempfile
import threading

import pytest
from pymw import errors
from pymw.interfaces import registry
from pymw.interfaces.multicore import MulticoreInterface
from pymw.interfaces.original import task_files

from tests.master.interfaces.conformance import Conformance, Shared
from tests.master.interfaces.tasks import SOON, same
from tests.support.soak import only_soaking

pytestmark = pytest.mark.slow


class Subclass(MulticoreInterface):
    """Overrides one of the original's methods."""

    def execute_task(self, task, worker):
        super().execute_task(task, worker)


class WithWorkers:
    """The original's methods for a fixed number of workers."""

    def __init__(self, workers):
        self.workers = workers
        self.free = list(range(workers))

    def get_available_workers(self):
        return list(self.free)

    def reserve_worker(self, worker):
        self.free.remove(worker)

    def worker_finished(self, worker):
        self.free.append(worker)

    def get_status(self):
        return {"num_total_workers": self.workers, "num_active_workers": self.workers - len(self.free)}


class Front(WithWorkers):
    """Passes its tasks on to one of our interfaces."""

    def __init__(self, workers):
        super().__init__(workers)
        self.behind = MulticoreInterface(workers)

    def execute_task(self, task, worker):
        self.behind.execute_task(task, worker)

    def _cleanup(self):
        self.behind.close()


class Programs(WithWorkers):
    """Starts each task's program, as the original's generic interface did."""

    def execute_task(self, task, worker):
        with tempfile.TemporaryDirectory() as folder:
            command = [sys.executable, task._executable_name, task._input_arg, task._output_arg]
            subprocess.run(command, cwd=folder, check=False)
        task.task_finished()


class OnOriginal(Shared, Conformance):
    many = 30

    # Such an interface may make a call itself. So what cannot be sent fails as a task, and not in `submit`.

    def test_arguments_that_cannot_be_pickled_are_refused_at_once(self, master):
        with pytest.raises(errors.ArgumentError, match="same"):
            master.submit(same, threading.Lock()).result(SOON)

    def test_functions_whose_value_can_never_travel_are_refused_at_once(self, master):
        def numbers():
            yield 1

        with pytest.raises(errors.FunctionError, match="numbers"):
            master.submit(numbers).result(SOON)

    def test_a_program_with_options_for_other_computers_runs_unchanged(self, narrow):
        """Only a single worker of multicore has two cores for a task on every computer."""
        super().test_a_program_with_options_for_other_computers_runs_unchanged(narrow)


@pytest.mark.sampled
class TestSubclass(OnOriginal):
    def make(self, workers):
        return registry.interface(Subclass(workers))


@pytest.mark.sampled
class TestFront(OnOriginal):
    def make(self, workers):
        return registry.interface(Front(workers))


class TestPrograms(OnOriginal):
    pytestmark = only_soaking("each task starts a worker; test_user_interfaces.py has the usual cases")
    stops_tasks = hears = shows_output = returns_code = False
    many = 6

    # The original's three files have no place for output files, large data files and reports.
    test_output_files_go_into_the_program_s_folder = None
    test_files_come_back_that_the_program_has_asked_for = None
    test_input_files_come_back_only_if_the_task_has_changed_them = None
    test_a_file_name_that_other_computers_cannot_have_is_refused = None
    test_another_attempt_leaves_no_files_of_the_first = None
    test_a_file_that_only_the_program_has_is_explained = None
    test_a_large_input_file_is_read_where_it_is = None
    test_reports_are_complete_in_the_end = None
    test_a_task_that_raises_keeps_its_reports = None
    # Its 30 seeds would start 2,700 workers, and here each call has its own process anyway.
    test_a_call_computes_what_it_would_as_the_only_one = None

    @pytest.fixture(autouse=True)
    def _files_outside_the_clone(self, tmp_path_factory, monkeypatch):
        monkeypatch.setattr(task_files, "FOLDER", tmp_path_factory.getbasetemp() / "tasks")

    def make(self, workers):
        return registry.interface(Programs(workers))
