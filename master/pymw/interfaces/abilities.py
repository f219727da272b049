"""The optional abilities of an interface, besides running tasks.

`base.Interface` inherits them all, and their members' defaults say that it lacks them. To give an interface
an ability, override the members of that class.
"""

from __future__ import annotations

import math
import sys
from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from functools import cached_property
from typing import TYPE_CHECKING, Any, ClassVar, NamedTuple, Protocol

from pymw import results
from pymw.boinc.protocol.waiting_reasons import Reason
from pymw.errors import InterfaceError
from pymw.future import Future, Recall
from pymw.interfaces.job_table import Job, JobTable
from pymw.interfaces.preparation import Preparation
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.large_data.blob_files import InBundles
from pymw.programs.large_data.stored_data import Store
from pymw.programs.user_function import PackedCall, UserFunction
from pymw.tasks.agreement import Agreement
from pymw.tasks.counts import FunctionCounts
from pymw.tasks.declarations import Interfaces
from pymw.tasks.dependence import Dependence
from pymw.tasks.ending import Ending
from pymw.tasks.options import Options

if TYPE_CHECKING:
    from pymw_packager.layers.plan import Plan

    from pymw.boinc.protocol.abilities import Overview
    from pymw.files.publishing import Outgoing
    from pymw.interfaces.stated_environment import StatedEnvironments

Task = Future[Any]


class TakesCalls:
    """Chooses the form in which it gets a function and its arguments."""

    in_process: bool = False
    """Whether it accepts functions themselves (task.work.function, task.call as (args, kwargs)).

    Otherwise it gets task.bundle, a CodeBundle, and task.call, the pickled arguments.
    """

    task_class: ClassVar[type[Task]] = Future
    """The class of the tasks that it gets."""

    any_python: bool = False
    """Whether workers may have another version of Python, so that the original's tasks are sent as source."""

    shares_arguments: bool = False
    """Whether large arguments that several calls have are moved into task.bundle, to be sent once."""

    completes_calls: bool = False
    """Whether it gives jobs their files and their large data itself (parcels.py, blob_files.py)."""

    hash_seed: str | None = None
    """PYTHONHASHSEED for the workers of a run, set before `open`; None: use hash_seed.of_program."""

    def prepare(
        self, work: UserFunction, args: tuple[Any, ...], kwargs: dict[str, Any]
    ) -> tuple[CodeBundle | None, Any]:
        """Return the values for a task's `bundle` and `call`. Raises FunctionError."""
        if self.in_process:
            return None, (args, kwargs)
        if self.completes_calls:
            return work.pack_with_blobs(args, kwargs)
        packed = work.pack(args, kwargs)
        return self._in_bundles.moved(*packed) if self.shares_arguments else packed

    @cached_property
    def _in_bundles(self) -> InBundles:
        return InBundles()

    @property
    def store(self) -> Store | None:
        """Where it keeps large arrays once for all tasks; None if each task has a copy."""
        return None


class OffersOptions(TakesCalls):
    """Supports some options of tasks, and refuses tasks that it cannot run."""

    kind_with_bundles: ClassVar[Interfaces] = Interfaces.USERS_OWN
    """Its kind, unless it is `in_process`."""

    has_runtimes: bool = False
    """Whether tasks may run outside a Python process (the option runtime)."""

    @property
    def kind(self) -> Interfaces:
        """Its kind, by which each option of tasks declares whether this interface supports it."""
        return Interfaces.THREADS if self.in_process else self.kind_with_bundles

    def check(self, task: Task) -> None:
        """Raise InterfaceError if a new task can never run, so that `submit` raises it."""
        file = task.options.environment
        if not isinstance(file, str):
            return
        may_get_packages = self.kind in Interfaces.WITH_WORKER | Interfaces.USERS_OWN
        if task.options.shared_disk or not may_get_packages:
            self._stated_environments.check(task.bundle, file)

    @cached_property
    def _stated_environments(self) -> StatedEnvironments:
        from pymw.interfaces.stated_environment import StatedEnvironments  # noqa: PLC0415  slow to import

        return StatedEnvironments()

    def patience(self, options: Options) -> float | None:
        """Return the seconds after `started` when the master must stop a task; None: never.

        More than options.timeout if the workers enforce that limit themselves.
        """
        return options.timeout

    def time_out(self, task: Task, end: Ending) -> bool:
        """Begin to stop a task that has exceeded its time limit, and report it later with `end`.

        Returns False if the interface cannot do that: then the master cancels the task.
        """
        return False


class PacksCalls(Protocol):
    """Makes jobs of calls, for an interface that replaces jobs. The new jobs are not in the table yet."""

    def jobs_for(self, calls: list[Task]) -> list[Job]:
        """Return as few jobs for these calls as their present options allow."""

    def better_jobs(self) -> Iterator[tuple[list[Job], list[Job]]]:
        """Yield waiting jobs whose numbers of calls have turned out wrong, and the jobs for their place."""

    def report_delivered(self, jobs: Sequence[Job]) -> None:
        """Report the ends of the calls that have come in the parts of these unfinished jobs."""

    def copy_overdue(self) -> None:
        """Let the calls that wait behind an overdue one go to idle processors, too."""

    def send_recalls(self) -> None:
        """Tell the project which jobs must begin no further call."""

    def take_back(self, job: Job) -> None:
        """Take the calls from a job that the project has cancelled, if that answers its recall."""

    def unstopped_jobs(self) -> list[Job]:
        """Return the jobs that keep making cancelled submits, although they were recalled."""


class CombinesCalls:
    """Runs several calls of a map as one job, because starting a job costs time."""

    chunk_width: int = 0
    """How many tasks run at once, if Master.map may combine many calls into one task; otherwise 0."""

    job_seconds: float = 0.0
    """The longest run time in seconds that is planned for a job with several calls of a map.

    0 if each task is a separate job.
    """

    packer: PacksCalls | None = None
    """Makes its jobs, and enters them into `job_table`; set before `open` if it has `job_seconds`."""

    @cached_property
    def job_table(self) -> JobTable:
        """Where each of its calls is."""
        return JobTable()

    def pack_one(self, work: UserFunction, args: tuple[Any, ...]) -> PackedCall:
        """Return the arguments of one of several calls in a task. Raises ArgumentError."""
        return work.pack_one(args)

    def job_limits(self, options: Options) -> tuple[float, int]:
        """Return the target seconds of a job with several calls, and its value's maximum bytes (0: any)."""
        return self.job_seconds, 0

    def turn_seconds(self) -> float:
        """Return how long a job with several calls should keep a processor from other programs."""
        return math.inf

    def max_input(self) -> int:
        """Return the maximum bytes of the arguments of a job with several calls; 0 for any size."""
        return 0

    def known_processors(self) -> int:
        """Return how many jobs can run at once, so that a map's calls are spread over all; 0 if unknown."""
        return 0

    def takes_parts(self, options: Options) -> bool:
        """Return whether a job with several calls can deliver the finished ones while it runs."""
        return False

    recalls_jobs: bool = False
    """Whether it has `recall_jobs`."""

    def recall_jobs(self, names: Sequence[str]) -> set[str]:
        """Cancel the jobs that have not begun, and return them. The others end after their running call."""
        raise NotImplementedError

    def recall(self, task: Task, when: Recall) -> bool:
        """Do what Owner.recall describes."""
        return False

    def is_behind(self, task: Task) -> bool:
        """Return whether a task's job is still busy with an earlier call."""
        return False

    def compares_results(self) -> bool:
        """Return whether several workers may run the same task, and their results must agree.

        Otherwise a job with several calls may return before making all of them, and the rest goes into other
        jobs.
        """
        return False


class SendsFiles(OffersOptions):
    """Gives tasks their files and packages, and brings their outputs back."""

    in_place: bool = False
    """Whether tasks without files run in the program's folder."""

    on_volunteers: bool = False
    """Whether tasks run on other people's computers, which get no secrets and no environment variables."""

    def will_publish(self, files: Mapping[str, Outgoing]) -> None:
        """Count files that tasks will get, by their names there, to tell the user what strangers can read."""

    def room_for_outputs(self, options: Options) -> int:
        """Return the bytes of files that a task can bring back without any risk of failing by them."""
        return sys.maxsize if self.kind in Interfaces.BUILT_IN_PROCESSES else 0

    def plan(self, bundle: CodeBundle, options: Options) -> Plan:
        """Return the layers that a task gets; the first time, make them. Raises as Environments.plan."""
        raise InterfaceError("this interface sends no packages")

    def renew(self, tasks: list[Task]) -> None:
        """Note that these tasks have got other options, for those that it has but no worker has begun."""

    def attended_platforms(self, options: Options) -> Collection[str]:
        """Return the values of the option `platforms` with which such a task would find a computer now.

        Raises PyMWError.
        """
        return ()


class DistrustsValues:
    """Gets values from computers that may be hostile."""

    allow: tuple[Callable[..., Any] | str, ...] = ()
    """Classes and libraries that untrusted values may use; the master adds to it before `open`."""

    trusted: bool = False
    """Whether values from a project's computers are unpickled; the master sets it before `open`."""

    takes_anything: bool = False
    """Whether workers on this computer may return values that volunteers may not, as in the original."""

    @property
    def default_agreement(self) -> Agreement | None:
        """The tolerance of tasks without the option `agreement`, if the user has given it one."""
        return None

    @property
    def distrusts_values(self) -> bool:
        """Whether its workers may be hostile. A run then never unpickles their values without `trusted`."""
        return type(self).read is not DistrustsValues.read

    def read(self, data: bytes) -> Any:
        """Return a value or exception from a worker's pickle.

        Our own workers are trusted; interfaces with untrusted ones override this. May raise any exception.
        """
        return results.read_trusted(data)


class LeftJob(NamedTuple):
    """A job that an earlier program has left: the number of the run's calls in it, and its terms."""

    calls: int
    terms: frozenset[str]


class Leftovers(Protocol):
    """A run's record of what its programs have put into a place, such as a project, and not removed."""

    def load(self, place: str) -> set[str]:
        """Return the names that were saved for a place. Raises RunError."""

    def save(self, place: str, names: set[str]) -> None:
        """Replace the names of a place. Raises RunError."""

    def save_terms(self, terms: Mapping[str, frozenset[str]]) -> None:
        """Save what jobs were made with, by their names. Raises RunError."""

    def jobs(self) -> dict[str, LeftJob]:
        """Return the unfinished jobs of earlier programs, by their names. Raises RunError."""

    def call_seconds(self) -> dict[str, float]:
        """Return the mean run time of the calls that have finished, by function. Raises RunError."""

    def wanted(self) -> Collection[str]:
        """Return the handles that a later program would `adopt`, even after a power failure now.

        Raises RunError.
        """


class OutlivesProgram(ABC):
    """Keeps a run's tasks going between two starts of the program."""

    origin: Mapping[str, Any] = {}
    """Arguments of registry.named that create it again, for commands that manage a run."""

    run_leftovers: Leftovers | None = None
    """Set before `open` if there is a run."""

    @property
    def adopts(self) -> bool:
        """Whether its work outlives the program, so that `adopt` may find some."""
        return type(self).adopt is not OutlivesProgram.adopt

    def adopt(self, tasks: list[tuple[Task, str]]) -> list[Task]:
        """Take over unfinished tasks that an earlier program of the same run started.

        For interfaces whose work outlives the program. Returns the tasks whose end it will report; the others
        are passed to `start`.

        Args:
            tasks: Each with its last handle from `note`, or "". The program may have died before it really
                started that work.
        """
        return []

    def free_bytes(self) -> int | None:
        """Return the room for the data of jobs that are handed over in advance; None if it is unknown."""
        return None

    def dependence(self) -> Dependence | None:
        """Return what the tasks that it was given still need the program for; None if it cannot tell.

        If they need nothing, the user is told that the program may be stopped. It must be cheap.
        """
        return None

    @abstractmethod
    def close(self) -> None:
        """See `Interface.close`."""

    def detach(self, wanted: Callable[[], Collection[str]]) -> None:
        """Close, but leave a run's unfinished work in place, so that a later program can `adopt` it.

        Call `wanted` for that work's handles, once no more tasks are reported as ended.
        """
        self.close()

    def postpone(self, jobs: Sequence[str]) -> bool:
        """Put jobs of earlier programs behind all others; return whether their place has such an order.

        Raises PyMWError, OSError.
        """
        return False

    def cancel_left(self, jobs: Sequence[str], only_unsent: bool) -> set[str]:
        """Cancel jobs of earlier programs unless they are done, and return them. Raises PyMWError, OSError.

        It may be called without `open`.
        """
        return set()

    def withdraw(self, left: Collection[str]) -> None:  # noqa: B027
        """Stop the work with these handles, which earlier programs left. Called instead of `open`."""


class ShowsProgress:
    """Tells how far tasks are, and why they wait."""

    width: int = 0
    """How many tasks run at once; 0 if unknown.

    It may change at any time, and so may `chunk_width`. Call listener.room_again after a change.
    """

    wanted_backlog: int = 0
    """How many more tasks it wants now than its workers need, because it grows with its queue."""

    label: str = ""
    """The run's or program's name, for people who see its tasks elsewhere; set before `open`."""

    has_run: bool = False
    """Whether a later program can collect the values of this one's tasks; set before `open`."""

    function_counts: Mapping[str, FunctionCounts] = {}
    """The master's current numbers of calls, by the name of their function; set before `open`."""

    def progress(self, task: Task) -> float:
        """Return how much of a running task is done, from 0 to 1; 0 if unknown."""
        return 0.0

    @cached_property
    def preparation(self) -> Preparation:
        """Where it states long steps that come before a worker has a task, such as an upload."""
        return Preparation()

    def reasons(self, tasks: Sequence[Task]) -> dict[Task, Reason]:
        """Return why these tasks have not ended, as far as that is known."""
        return {}

    def delay(self) -> str:
        """Return the fixable reasons why its tasks are waiting, as of the last check; "" for none.

        This is kept for programs that call it. `Master.why` has all reasons.
        """
        return ""

    def records(self, task: Task) -> bytes:
        """Return the records of a running task's reports so far (pymw_worker/task_api/reports.py)."""
        return b""

    def output(self, task: Task) -> tuple[str, str]:
        """Return the end of a running task's stdout and stderr, if its options ask for it."""
        return "", ""

    def overview(self) -> Overview | None:
        """Return its project's page and computers, for a notebook; None without a project."""
        return None

    def get_status(self) -> dict[str, Any]:
        """Return facts about the interface, by name."""
        return {}


class NamesWorkers(ABC):
    """Lets the original's scheduling functions choose a worker for each task."""

    @abstractmethod
    def room(self) -> int:
        """See `Interface.room`."""

    def get_available_workers(self) -> list[Any]:
        """Return the workers that could take a task now, in any form; [None] if they are all equal.

        Raises InterfaceError, like `room`.
        """
        return [None] if self.room() > 0 else []

    def no_match(self) -> bool:
        """Called when no task fits an available worker. Return True to be asked again at once."""
        return False

    def no_task(self) -> bool:
        """Called when no task is waiting. Return True to be asked again at once, as in simulated time."""
        return False
