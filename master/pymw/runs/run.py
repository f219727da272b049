"""A dispatcher that saves its tasks and results in a run's folder, and finds them again.

A task is identified by its function, its arguments, and the number of equal calls that the program submitted
before it: so a restarted program finds each of its tasks, and ten equal calls are ten tasks.

At the next start, a task returns its saved value. It runs again if it has failed, if that value cannot be
loaded any more, if its output files are missing, or if its inputs have changed (inputs.py). If a project
still has an unfinished task, the program waits for that job instead. Unfinished tasks that the program no
longer submits are removed from the run.

With a project, only a job's own end is saved as a task's end. A task that fails for a reason on this computer
raises its error, but stays handed over in the run: so its job and its result stay in the project.
"""

from __future__ import annotations

import json
import logging
import threading
import time
from collections.abc import Callable, Hashable, Iterable, Mapping
from contextlib import suppress
from dataclasses import replace
from os import PathLike
from pathlib import Path
from typing import Any

from pymw import results, terminal
from pymw.dispatching import call_counts
from pymw.dispatching.dispatcher import Dispatcher, Match, Settled
from pymw.dispatching.marks import Marks
from pymw.errors import TRUSTED_ADVICE, ArgumentError, PyMWError, RunError, UntrustedResult, ValueLost
from pymw.files import parcels
from pymw.files.returning.implied_outputs import implied_of
from pymw.files.returning.output_files import OutputFiles
from pymw.interfaces.base import Interface, Task
from pymw.interfaces.pool import returned
from pymw.programs.bundles.several_calls import SeveralCalls
from pymw.programs.changes import fingerprint
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.large_data import blobs
from pymw.programs.user_function import PackedCall
from pymw.runs import (
    adoption,
    descriptions,
    earlier_keys,
    live_account,
    own_bundles,
    places,
    promise,
    record,
    run_folder,
    store,
    task_keys,
    unkeyed,
)
from pymw.runs.checkpoints import StoredCheckpoints
from pymw.runs.collected import Collected
from pymw.runs.edits import Edits, Services, Submitted
from pymw.runs.function_keys import FunctionKeys
from pymw.runs.inputs import Inputs
from pymw.runs.left_calls import LeftCalls
from pymw.runs.leftovers import StoredLeftovers
from pymw.runs.record import TaskRecord
from pymw.runs.recorder import Recorder
from pymw.runs.saved_doubts import SavedDoubts
from pymw.runs.store import Change, Store, StoredTask
from pymw.system import doubts, interrupts
from pymw.tasks import call_handles, dependence, ending, log_facts, wrong_values
from pymw.tasks.declarations import Interfaces
from pymw.tasks.dependence import Dependence
from pymw.tasks.ending import Ending
from pymw.tasks.options import Options
from pymw.tasks.reasons import Cause

log = logging.getLogger("pymw")

_LARGEST_CODE = 64 << 20  # the largest code bundle that is saved, for `pymw retry`
_QUIET = 0.05  # seconds without a call that is submitted or cancelled, after which the last one has come


class RunDispatcher(Dispatcher):
    """Runs the tasks of one master, and saves them and their results in a run.

    Attributes:
        is_program: Whether this is the run's own program, which submits its tasks again.
    """

    is_program = True

    def __init__(
        self,
        interface: Interface,
        match: Match | None,
        run: str | PathLike[str],
        files_to: Path | None = None,
    ) -> None:
        """Open a run by its name or folder. Raises RunError.

        Output files go into the run's folder, or into one with its name in `files_to`.
        """
        self._adopts = interface.adopts
        self._store = Store(run_folder.find(run), self._adopts, self.is_program)
        self._is_leaving = self._has_retries = False
        self._promise = promise.Promise(self._store, self._bind)
        self._changes = 0  # counts the calls that are submitted or cancelled
        self._is_gathering = False  # whether a call that is collected, or in an earlier group, has just come
        self._cancelled_earlier: list[Task] = []  # whose jobs of an earlier program have not been adopted
        self._is_stale = False  # whether the store may lack changes of tasks that are submitted again
        self._left_calls = LeftCalls(self._store.shown_folder, self._note_marks)
        self._calls = self._left_calls.marks
        self._doubts = doubts.Doubts()
        self._saved_doubts = SavedDoubts()
        self._naming = threading.Lock()
        self._keys: FunctionKeys | None = None
        self._known: dict[Hashable, tuple[bytes, int]] = {}  # functions that this program has called
        self._joblib_parameters = descriptions.JoblibParameters()
        self._recorder = Recorder(self._store, self.settle, self._give_up)
        self._keep_origin(interface)
        interface.hash_seed = self._store.hash_seed
        interface.run_leftovers = StoredLeftovers(self._store)
        try:
            self._files_to: Path | None = files_to and files_to.absolute()
            self._has_files = False  # whether a task may have output files
            files = OutputFiles(self._store.folder / "files", lambda task: task.record.number)
            checkpoints = StoredCheckpoints(self._store)
            self._collected = Collected(self._store)
            self._inputs = Inputs(self._store, self._recorder)
            self._whole_storages = earlier_keys.WholeStorages(self._store)
            for_adoption = adoption.Services(self._inputs, self._new_number, self._renew)
            services = Services(self._find, self.reader, for_adoption)
            self._edits = Edits(self._store, self._recorder, interface, services, self.is_program)
            super().__init__(interface, match, files)
            self.checkpoints = checkpoints
            self._edits.open()
        except BaseException:
            self._recorder.close()
            raise
        self._account = live_account.AccountWriter(self._store.folder, self)

    def _keep_origin(self, interface: Interface) -> None:
        """Save how `pymw retry` and `pymw cancel` create the interface again. Raises RunError."""
        origin = json.dumps(interface.origin, default=float)  # a number may be numpy's
        is_new = self.is_program and interface.origin and origin != self._store.setting("interface")
        # Jobs that wait for a later program must be withdrawn by the interface that has them.
        if is_new and (self._adopts or not self._store.left()):
            self._store.set("interface", origin)

    # Called by the master.

    def keep_text(self, name: str, text: str) -> None:
        self._store.set(name, text)

    def note_joblib_functions(self, functions: Iterable[Any]) -> None:
        with self._naming:
            if rows := self._joblib_parameters.new_rows(functions, self._store.next_number):
                self._recorder.write(*((Change.SETTING, row) for row in rows))

    def keep_doubt(self, record: TaskRecord, message: str) -> None:
        self._store.add_to_fact(record.number, log_facts.DOUBTS, message)

    def kept_text(self, name: str) -> str:
        return self._store.setting(name)

    @property
    def may_have_values(self) -> bool:
        return not self._store.empty

    def has_saved(self, task: Task) -> bool:
        stored = self._find(task.record)
        if stored is None or stored.state != store.FINISHED:
            return False
        return not (self._interface.on_volunteers and self._collected.has(stored))

    def packing(self, pack: Callable[[Any], PackedCall]) -> Callable[[Any], PackedCall]:
        return self._whole_storages.packing_twice(pack)

    def identify(self, task: Task, args: tuple[Any, ...], kwargs: dict[str, Any], files: bytes = b"") -> None:
        """Give a new task its key. Raises FunctionError if it cannot have one, or is too large to save."""
        super().identify(task, args, kwargs)
        bundle, call = task.bundle, task.call
        # A task that runs in this process is saved all the same. And its key must not depend on whether other
        # tasks have the same arguments.
        if bundle is None or not isinstance(call, bytes) or bundle.without_arguments or blobs.of(call):
            bundle, call = task.work.pack(args, kwargs)
        call = parcels.completed(call).call  # a command's files are saved, for `pymw retry`
        if len(call) > store.LARGEST:
            raise ArgumentError(
                f"the arguments of {bundle.shown_name} have {len(call):,} bytes, but a run can save only "
                f"{store.LARGEST:,} for each task: put them into a file"
            )
        with self._naming:
            key, function = self._function(bundle, task.options, task.work.function)
        markers = unkeyed.names_of_markers(bundle, args, kwargs)
        parts = task_keys.CallParts(fingerprint.of_call(args, kwargs), markers, files)
        call_key = task_keys.of_call(key, parts)
        if earlier := self._whole_storages.of_call(function, args, kwargs):
            earlier_key = task_keys.of_call(key, parts._replace(arguments=earlier))
            if self._store.find(task_keys.of_task(earlier_key, 0)):
                call_key = earlier_key
        with self._naming:
            if (task.options.outputs or implied_of(task)) and not self._has_files:
                self._prepare_files()
        identity, is_repeated = self._calls.identify(call_key)
        task.key = task_keys.of_task(call_key, identity.ordinal)
        task.record = TaskRecord(task.key, task.submitted, function, call)
        self._inputs.note_submission(task, bundle)
        if self._adopts:  # only marks need it
            task.record.identity, task.record.is_repeated = identity, is_repeated
            task.record.priority = task.options.priority
            # Postponing the marked calls is not enough: the rest of this map may take them over.
            task.record.overtakes = self._calls.count_marked() > 0
        if not self._closing:
            self._edits.look_at(Submitted(task, bundle, args, kwargs, parts))

    def _prepare_files(self) -> None:
        """Find the folder for output files, and remove the leftovers of killed programs."""
        if self._files_to is not None:
            self._files.folder = record.output_folder(self._store, self._files_to)
        if abandoned := self._store.setting("abandoned"):
            with run_folder.error_context(self._files.folder, "removed"):
                for function, number in json.loads(abandoned):
                    self._files.remove(function, number)
            self._store.set("abandoned", "[]")
        self._has_files = True

    def _function(self, bundle: CodeBundle, options: Options, called: Any) -> tuple[bytes, int]:
        """Return the function's key and number in the run."""
        started_with = getattr(self._interface, "initializer_key", b"")
        known_as = bundle.key, started_with, options.value_key, options.packages, options.place
        if (known := self._known.get(known_as)) is not None:
            return known
        if self._closing:  # `add` refuses the task
            return bundle.key, 0
        self._keep_origin(self._interface)  # set_boinc_args may have changed it
        self._keys = self._keys or FunctionKeys(self._store, self._whole_storages)
        context = b"\0".join([started_with, *options.value_key])
        numbers, (key, source) = self._store.functions, self._keys.find(bundle, options, context)
        rows: list[tuple[Change, store.Row]] = []
        if key not in numbers:
            numbers[key] = max(numbers.values(), default=0) + 1
            rows.append((Change.FUNCTION, (numbers[key], key, store.sqlite_text(bundle.entry))))
            if len(bundle.data) + len(bundle.whole_function) <= _LARGEST_CODE:
                own_bundles.note(self._store, numbers[key], bundle)
                data = bundle.self_contained()
                rows.append((Change.CODE, (numbers[key], data, json.dumps(options.to_keep()))))
        rows.append((Change.SETTING, descriptions.row_of(numbers[key], bundle, called)))
        if source is not None:
            rows.append((Change.SOURCE, (source, numbers[key], bundle.python)))
        if options.place:
            places.note(self._store, numbers[key], options.place)
        self._recorder.write(*rows, (Change.USE, (numbers[key], self._store.program)))
        return self._known.setdefault(known_as, (key, numbers[key]))

    def add(self, task: Task) -> Task:
        """Queue a task, unless its value is saved already; return it, or the marked task that it repeats.

        Raises RuntimeError if closed; RunError.
        """
        if self._recorder.error and not self._closing:
            raise RunError(str(self._recorder.error))
        self._has_retries = self._has_retries or bool(task.options.retries)
        self._changes += 1
        record = task.record
        if record.is_repeated and self.is_open and (marked := self._calls.take_over(record.identity)):
            return self._take_over(marked, task.options)
        stored = self._find(record)
        if stored is None:
            self._check_late(task)
            self._add_new(task, record)
            return task
        record.number, record.arguments = stored.number, None
        if self.is_program and self._collected.has(stored):
            record.is_collected, record.has_value = True, stored.has_value
            self._is_gathering = True
            return super().add(task)
        if stored.state in (store.FINISHED, store.FAILED) and self._give_back(task, stored):
            return task
        if stored.state == store.HANDED:
            self._note_earlier_handle(record, stored.handle or "")
        else:
            self._check_late(task)
        if stored.state == store.FAILED:
            self._recorder.write((Change.AGAIN, (stored.number,)))
        record.has_value = stored.has_value
        return super().add(task)

    def _note_earlier_handle(self, record: TaskRecord, handle: str) -> None:
        """Note that a task was given to its interface before, which may still have it."""
        record.handed, record.handle = True, handle
        record.is_promised = self._adopts and bool(handle)
        if self._adopts and call_handles.read(handle).position is not None:
            self._is_gathering = True

    def _find(self, record: TaskRecord) -> StoredTask | None:
        """Return the run's row for a task, if it has one. Raises RunError."""
        if self._closing or (self._store.empty and not record.is_repeated and not self._edits.is_adopting):
            return None
        if record.is_repeated and self._is_stale:
            self._is_stale = False
            self._recorder.flush()
        return self._store.find(record.key)

    def _take_over(self, marked: Task, options: Options) -> Task:
        """Let a marked task serve a repeated call, with that call's options."""
        with self._lock:
            is_changed = marked.options != options
            marked.record.priority = options.priority
            self._set_options(marked, options)
            self._tell()  # the other marked calls may now be in its way
        if is_changed:
            if self._repairer:
                self._repairer.complete([marked])
            self._interface.renew([marked])
        return marked

    def _set_options(self, task: Task, options: Options) -> None:
        """Change the options of an unfinished task. Call it with the lock held."""
        if task.options == options:
            return
        is_queued = self._queue.remove(task)  # the queue finds it by its priority
        task.options = options
        if is_queued:
            self._queue.put(task)

    def note_single_call(self, task: Task) -> None:
        self._promise.may_get_more = True
        if self._adopts:
            self._calls.cancel_others(task)

    def _note_marks(self) -> None:
        with self._lock:
            self._is_stale = True
            self._idle.notify_all()
            self._tell()

    def wait(self, timeout: float | None = None) -> bool:
        """Wait until all tasks except the marked ones are settled; return False if the timeout ends first."""
        with self._lock:
            return self._idle.wait_for(
                lambda: self._open <= self._calls.count() and (self._ended or not self._cancelled_earlier),
                timeout,
            )

    def _count(self, ended: Mapping[str, int], outcomes: list[call_counts.Outcome]) -> None:
        super()._count(ended, outcomes)
        if self._calls.count():
            with self._lock:
                self._idle.notify_all()

    def settle(self, settled: list[Settled]) -> None:
        self._unmark(settled)  # first, or `wait` would count them as ended and as marked
        try:
            super().settle(settled)
        finally:
            self._unmark(settled)  # the first of these values may have made the program leave their loop

    def _unmark(self, settled: list[Settled]) -> None:
        if self._calls.count_marked():
            for task, *_ in settled:
                self._calls.unmark(task)

    def _check_late(self, task: Task) -> None:
        """Raise InterfaceError if a task can never run: `identify` could not know that it must."""
        if self.may_have_values and not self._closing:
            self._interface.check(task)

    def _new_number(self) -> int:
        with self._naming:
            self._store.next_number += 1
            return self._store.next_number - 1

    def _add_new(self, task: Task, record: TaskRecord) -> None:
        record.number = self._new_number()
        super().add(task)
        self._recorder.new(record)

    def _give_back(self, task: Task, stored: StoredTask) -> bool:
        """Settle a task with its saved value; return False if there is none, or it cannot be read.

        A rejected value is read again, because the program may allow its class now. If it does not, computing
        it again would not help.
        """
        end = self._store.ending(stored.number) or Ending(ending.LOST, message="it is missing")
        if stored.state == store.FAILED and end.status != ending.UNREAD and log_facts.WRONG not in end.facts:
            return False
        reasons = self._proven.of_saved(task, end)
        if reasons is None or not self._is_up_to_date(task, end):
            return False
        if task.options.in_place:
            self._files.in_place.remember(task, end)
        raises = bool(reasons) and task.options.doubts == wrong_values.RAISE
        end.status = ending.VALUE
        value, error = results.value_of(end, self.reader(end))
        is_refused = isinstance(error, UntrustedResult) and error.asked
        if raises and error is None:
            error = wrong_values.error_for(reasons, value)
        elif error is not None and not is_refused:
            log.warning("a saved value of %s cannot be used, running it again: %s", task.work.name, error)
            return False
        elif error is not None and not self._interface.distrusts_values:
            error = _with_origin(error, self._store.shown_folder)
        end.is_saved = True
        self._inputs.accept(task, end)
        if not raises:
            unwarned = reasons if stored.state == store.FAILED else []
            self._saved_doubts.repeat(task, end, [reason.message for reason in unwarned])
        task.worker, task.started, task.attempts = stored.worker, end.started, stored.attempts
        has_other_state = error is None if stored.state == store.FAILED else raises
        with interrupts.delayed:
            with self._lock:
                self._count_new(task.work.name, task)
            if has_other_state:
                self.keep([(task, value, error, end)])
            else:
                self.settle([(task, value, error, end)])
        return True

    def _is_up_to_date(self, task: Task, end: Ending) -> bool:
        """Return whether a saved task still has its files, and its inputs and modules are unchanged."""
        if not record.find_files(end, self._store.folder, task.options):
            log.warning("output files of %s no longer exist: running it again", task.work.name)
            return False
        if changed := end.facts.get(log_facts.CHANGED_INPUT):
            return self._edits.overrules(task, end, f"the file {changed}")
        if edited := unkeyed.edited_module(end, task.bundle):
            return self._edits.overrules(task, end, f"the module {edited}")
        return self._has_same_inputs(task, end)

    def _has_same_inputs(self, task: Task, end: Ending) -> bool:
        """Return whether what an earlier program's call has read is unchanged, or the user adopts it."""
        change = self._inputs.change_of(task, end)
        return change is None or self._edits.overrules(task, end, str(change))

    def _renew(self, task: Task, end: Ending) -> None:
        """Make an adopted ending hold for its inputs and modules as they are now."""
        end.facts.pop(log_facts.CHANGED_INPUT, None)
        unkeyed.renew_modules(end)
        self._inputs.renew(task, end)

    def close(self) -> None:
        """Accept no more tasks, stop the running ones, close the interface, and release the run."""
        self._account.close()
        self._edits.close()
        super().close()
        if self._collected.has_any:
            with suppress(RunError):
                self._recorder.flush()
                self._collected.remove_taken()
        with suppress(RunError):
            self._inputs.remove_unused()
        self._recorder.close()

    def forget(self) -> None:
        """Drop tasks, interface and run in a fork: they belong to the parent process."""
        super().forget()
        self._edits.forget()
        self._store.forget()

    @property
    def marks(self) -> Marks | None:
        """Return the marks if the interface can find its work again."""
        return self._calls if self._adopts else None

    def _close_interface(self) -> None:
        """Leave work that outlives the program where it is, and tell the user."""
        self._is_leaving = True
        self._interface.detach(self._left)

    def _left(self) -> list[str]:
        """Return the interface's handles of its unfinished work, including that of earlier programs."""
        with suppress(RunError):  # the last known handles stay valid
            self._recorder.flush()
            if self._adopts:  # the project is about to delete the results that the run has
                self._store.sync()
        left = self._store.handles()
        of_maps, of_tasks = self._dependence_of_maps(), self._dependence_of_tasks() or Dependence()
        if self.is_program:
            self._promise.save(of_maps, of_tasks)
        self._left_calls.tell_cancelled()
        # The dispatcher may have been stopped while it handed tasks over, so only the run knows their number.
        waiting = sum(not task.done() and task.record.number not in left for task in self.tasks())
        needs = of_maps + replace(of_tasks, calls=waiting)
        postponed = sum(
            len(tasks.keys() & left.keys()) for tasks in self._edits.earlier_calls.postponed.values()
        )
        if message := promise.farewell(self._store.shown_folder, len(left) - postponed, needs):
            log.warning("%s", message)
        if postponed:
            log.warning("%s", promise.not_awaited(self._store.shown_folder, postponed))
        return list(left.values())

    def _dependence_of_maps(self) -> Dependence:
        return sum((source.dependence() for source in self.sources), self._calls.dependence())

    def _dependence_of_tasks(self) -> Dependence | None:
        """Return what the submitted tasks need the program for; None if the interface cannot tell."""
        with self._lock:
            queued, unfinished = len(self._queue), self._open
        if (of_interface := self._interface.dependence()) is None:
            return None
        reasons = [dependence.RETRIES] if self._has_retries else []
        if unfinished > dependence.MOST_CALLS and queued + of_interface.calls:
            reasons.append(dependence.TOO_MANY)
        if self._repairer and self._repairer.holds_any():
            reasons.append(dependence.PACKAGES)
        return Dependence(queued, tuple(reasons)) + of_interface if unfinished else Dependence()

    def _turn(self) -> None:
        """Wait while calls of earlier jobs arrive: each portion costs a reading of its job, and a write."""
        if self._is_gathering:
            self._is_gathering = False
            time.sleep(_QUIET)
        else:
            super()._turn()

    def _rest(self, wakeups: int) -> None:
        """Look at the promise first: only now is no task on its way to the interface."""
        if self._cancelled_earlier:
            self._adopt_cancelled()
        self._follow_left_calls()
        if self._adopts and self.is_program and self._promise.is_due():
            self._look_at_promise()
        super()._rest(wakeups)

    def _follow_left_calls(self) -> None:
        """Tell of cancelled promises, and put marked calls behind those that the program waits for."""
        if not (self._left_calls.has_news or self._must_reorder()):
            return
        # The program may be in a loop that cancels more of them, or takes them over.
        changes = self._changes
        time.sleep(_QUIET)
        if changes == self._changes:
            self._left_calls.tell_cancelled()
            if self._must_reorder():
                self._reorder()
        self.room_again()

    def _must_reorder(self) -> bool:
        return self._left_calls.is_unordered and self._open > self._calls.count_marked() and not self._closing

    def _reorder(self) -> None:
        with self._lock:
            changes = self._left_calls.new_priorities(sorted(self.tasks(), key=lambda task: task.submitted))
            for task, options in changes.items():
                self._set_options(task, options)
        self._interface.renew(list(changes))

    def _look_at_promise(self) -> None:
        with self._lock:
            counts = promise.Counts(self.counts["submitted"], self.counts["cancelled"], self._open)
        # In the order in which calls move, so that none is missed.
        of_maps, of_tasks = self._dependence_of_maps(), self._dependence_of_tasks()
        if of_tasks is not None and not (self._closing or self._calls.may_be_cancelled_by_closing()):
            self._promise.look(of_maps, of_tasks, counts)

    def _bind(self, counts: promise.Counts) -> bool:
        """Make all unfinished tasks promised; return False if some have come or gone since the counts."""
        with self._lock:
            is_same = (self.counts["submitted"], self.counts["cancelled"]) == counts[:2] and not self._closing
            if is_same:
                for task in self.tasks():
                    task.record.is_promised = True
        return is_same

    # Called by futures and the interface.

    def is_promised(self, task: Task) -> bool:
        return bool(task.record.is_promised)

    def overtakes(self, task: Task) -> bool:
        return bool(task.record.overtakes)

    def note_exception(self, error: BaseException) -> None:
        self._calls.note_exception(error)

    def mark(self, task: Task) -> None:
        self._calls.add_single(task)

    def note_cancelled(self, task: Task) -> None:
        """Stop working on a cancelled task. The same program started again runs it."""
        self._calls.unmark(task)
        record = task.record
        with self._lock:
            # Its job may have finished, and a night's values must not be lost: `_adopt` saves them first.
            is_earlier = self._adopts and record.handed and not self._is_leaving
            if is_earlier and self._queue.remove(task):
                self._cancelled_earlier.append(task)
                self._tell()
        if self._adopts and self._is_leaving:
            self._remove(task)
        elif not is_earlier:
            self._cancel_work(task)
        if self._adopts and not self._is_leaving:
            self.checkpoints.remove([task])
        self._count({"cancelled": 1}, call_counts.cancelled(task))

    def _cancel_work(self, task: Task) -> None:
        super()._cancel_work(task)
        record = task.record
        # An interface that cannot adopt knows nothing of the job that an earlier program has left.
        if (task.attempts or record.handle) and (self._adopts or not record.handle):
            self._recorder.write((Change.RELEASE, (record.number,)))
        self._is_stale = True
        with self._lock:
            self._changes += 1
            if record.is_promised:
                self._left_calls.note_broken_promise()
                self._tell()
            record.is_promised = False

    def note(self, handles: list[tuple[Task, str]]) -> None:
        """Save the interface's handles of tasks; they are on the disk when this returns."""
        self._recorder.note([(task.record, store.sqlite_text(text)) for task, text in handles])
        if any(text for _, text in handles):  # also of jobs that replace those of an earlier program
            self._promise.note_hand_over()

    # Called by the dispatcher.

    def announce(self, tasks: list[Task]) -> list[Task]:
        """Record that these tasks go to the interface; return those that it does not have already."""
        if arrived := self._report_collected([task for task in tasks if task.record.is_collected]):
            tasks = [task for task in tasks if task not in arrived]
        earlier = [task for task in tasks if task.record.handed]
        # The others are recorded as handed over already, and may have ended by now.
        adopted = self._adopt(earlier) if earlier else set()
        fresh = [task for task in tasks if task not in adopted and not task.cancelled()]
        if fresh:
            self._inputs.note_hand_over(fresh)
            self._recorder.hand_over([(task.record, 1) for task in fresh])
            self._promise.note_hand_over()
        return fresh

    def _report_collected(self, tasks: list[Task]) -> set[Task]:
        """End tasks with the results that `pymw collect` has saved; return those that need no computing."""
        reports = []
        for task in tasks:
            task.record.is_collected = False
            if (end := self._collected.arrival(task, self._interface.has_runtimes)) is None:
                continue
            task.record.has_value &= end.is_local  # otherwise the program's verdict replaces it
            # Spot checks on the user's own workers read values as trusted. And they have only the present
            # code, so they would blame an honest computer for an adopted value.
            end.is_saved = not self._interface.on_volunteers or log_facts.ADOPTED in end.facts
            self.started(task, log_facts.computer_in(end.facts))
            reports.append((task, end))
        if reports:
            self.ended(reports)
        return {task for task, _ in reports}

    def _adopt(self, earlier: list[Task]) -> set[Task]:
        """Return the tasks that the interface has found again. It reports finished ones, even if cancelled.

        A program may leave its map at the first value, and that must not discard the work of a night.
        """
        try:
            adopted = set(self._interface.adopt([(task, task.record.handle) for task in earlier]))
        finally:
            with self._lock:
                for task in earlier:
                    task.record.handed = False  # another attempt counts as another start
                cancelled = [task for task in earlier if task.cancelled() and task in self._running]
        if not self._is_leaving:
            for task in cancelled:
                self._cancel_work(task)
        for task in earlier:
            task.record.is_promised = task.record.is_promised and task in adopted
        return adopted

    def _adopt_cancelled(self) -> None:
        """Find an earlier program's jobs of cancelled tasks: save their values, or else cancel them."""
        with self._lock:
            tasks = list(self._cancelled_earlier)
            self._running.update(tasks)
        try:
            self._adopt(tasks)
        except (PyMWError, OSError) as error:  # then they stay, and the program's last message says so
            log.info("the jobs of cancelled tasks cannot be found now: %s", error)
        finally:
            with self._lock:
                self._running.difference_update(tasks)
                del self._cancelled_earlier[: len(tasks)]
                self._idle.notify_all()

    def _read_end(self, task: Task, end: Ending, now: float) -> tuple[Any, BaseException | None, Ending]:
        """Also compare the inputs of a call that an earlier program has left on a shared disk."""
        value, error, end = super()._read_end(task, end, now)
        if task.options.shared_disk and error is None:
            with suppress(RunError):  # the recorder reports it
                if self._inputs.take_arrival(task, end):
                    self._check_arrival(task, end)
        return value, error, end

    def _check_arrival(self, task: Task, end: Ending) -> None:
        if self._has_same_inputs(task, end):
            self._inputs.accept(task, end)
        else:
            end.is_repaired = True  # it gets another attempt, which is not a retry

    def _try_again(self, task: Task, end: Ending, error: BaseException | None) -> bool:
        """Compute nothing again whose job or result the project may still have."""
        # The job of an earlier program has not failed if this one could not ask for it.
        may_have_job = end.status == ending.REFUSED and bool(task.record.handle)
        if self._adopts and (end.is_local or may_have_job):
            return False
        return super()._try_again(task, end, error)

    def keep(self, settled: list[Settled]) -> None:
        """Save how tasks have ended; they are settled after that."""
        if self._adopts and any(map(_has_failed_here, settled)):
            self.settle([ended for ended in settled if _has_failed_here(ended)])
            settled = [ended for ended in settled if not _has_failed_here(ended)]
        for task, _, error, end in settled:
            end.started = end.started or task.started
            has_value = wrong_values.has_value(error, end)
            if has_value and self._has_nested_pickles(task):
                end.data = None  # its value is pickled again, in a form that pymw.load_run accepts
            record.note_files(end, self._store.folder)
            self._inputs.save(task, end)
            if has_value:
                self._note_changed_input(task, end)
            self._saved_doubts.save(task, end)
        settled = [_keepable(_with_late_doubt(ended)) for ended in settled]
        if not self._recorder.end([(ended[0].record, ended) for ended in settled]):
            assert self._recorder.error is not None
            self.settle([_failed(task, self._recorder.error) for task, *_ in settled])

    def _note_changed_input(self, task: Task, end: Ending) -> None:
        """Mark a value that may come from other contents of a file than its key has, and warn."""
        changed = next(filter(None, (files.changed() for files in task.originals)), "")
        if changed:
            end.facts = {**end.facts, log_facts.CHANGED_INPUT: changed}
            message = (
                f"{changed} has changed while {task.work.name} waited or ran, so the task may have read "
                "another version than that at submit, and the run will not use its value again: give each "
                "version of an input its own name"
            )
            with doubts.Collecting(end.doubts):
                self._doubts.warn(terminal.visible(message), topic=log_facts.CHANGED_INPUT)

    def _has_nested_pickles(self, task: Task) -> bool:
        """Return whether a process pool has made several calls in a task: it pickles each value apart."""
        if not isinstance(getattr(task.work, "function", None), SeveralCalls):
            return False
        return self._interface.kind in Interfaces.MULTICORE | Interfaces.EXECUTOR

    def _give_up(self, error: RunError, lost: list[Settled]) -> None:
        """Fail all tasks, because the run cannot be written any more.

        Work that outlives the program continues: a later program can fetch it when the disk has room.
        """
        log.error("%s", error)
        self.settle([_failed(task, error) for task, *_ in lost])
        for task in self.tasks():
            self.settle([_failed(task, error)])
            if not self._adopts:
                self._cancel_work(task)


def _with_origin(refusal: BaseException, run: Path) -> UntrustedResult:
    """Return the refusal of a saved value, for a program that has no volunteers and expects none."""
    assert isinstance(refusal, UntrustedResult)
    reason = str(refusal).removesuffix(TRUSTED_ADVICE)
    message = (
        f"the run {run} may have this value from a volunteer, and {reason}. pymw.Master(..., trusted=True) "
        "reads any value, but then every computer that has worked for the run can run code on this one"
    )
    return UntrustedResult(message, refusal.asked, refusal.data)


def _has_failed_here(settled: Settled) -> bool:
    """Return whether a task has failed for a reason that is not its job's, such as a full disk here."""
    *_, end = settled
    return end.is_local or end.status == ending.REFUSED


def _failed(task: Task, reason: RunError) -> Settled:
    error = RunError(str(reason))
    return (task, None, error, Ending(ending.REFUSED, error=error, finished=time.time()))


def _with_late_doubt(settled: Settled) -> Settled:
    """Return an ended task with DoubtError, if `Inputs.save` has found its value to be wrong."""
    task, value, error, end = settled
    if error is not None or log_facts.WRONG not in end.facts or task.options.doubts == wrong_values.WARN:
        return settled
    reasons = [reason for reason in wrong_values.reasons_of(end) if reason.cause is Cause.EARLIER_CHANGE]
    return (task, value, wrong_values.error_for(reasons, value), end) if reasons else settled


def _keepable(settled: Settled) -> Settled:
    """Return an ended task with its value pickled, or with an error if that cannot be saved."""
    task, value, error, end = settled
    if wrong_values.has_value(error, end) and end.data is None:  # the interface ran it in this process
        try:
            end.data = returned.dumps(value)
        except Exception as cause:
            return _lost(task, end, f"the value cannot be saved: {type(cause).__name__}: {cause}")
    size = len(end.data or b"")
    if size + len(end.stdout) + len(end.stderr) + len(end.traceback) <= store.LARGEST:
        return settled
    message = f"the value has {size:,} bytes, but a run can save only {store.LARGEST:,} for each task"
    return _lost(task, end, f"{message}; write it to a file, and return the file's name")


def _lost(task: Task, end: Ending, message: str) -> Settled:
    lost = Ending(ending.UNRETURNABLE, message=message, started=end.started, finished=end.finished)
    return (task, None, ValueLost(message), lost)
