"""Runs one task and obeys the client meanwhile, ten times a second.

    client <- shared memory -> supervisor <- pipes: stdout, stderr -- the task's process, in a sandbox,
                                   |      <- files in the slot ------ and all that it starts
                                   +- guard (Unix) or job object (Windows): kills those if this process dies

The supervisor's loop polls, and never blocks on the task. The two share only the slot: the task writes its
outcome, progress and checkpoints there (docs/contributors/worker.md), and the supervisor trusts none of them
to be whole.

<suspend/> and <resume/> suspend and resume the task; one with a graphics card is ended, and started again.
<quit/>, <abort/>, a dead client or a signal to this process end it without a result: the tree of its
processes is killed. When the task's process ends by itself, or has run for as long as it may, its outcome is
delivered: result, log, last report and finish file, in this order. But a failure is not the task's result
until the computer has passed a check: its disk has not run out, and its Python and the layers are whole.

What must never happen:

* The supervisor runs or unpickles the program's code: it could no longer answer the client.
* A process of the task outlives the supervisor, or runs while the client has suspended it.
* The supervisor follows a link that the task has made: the task would reach beyond its sandbox.
* The finish file exists before the outputs are on the disk: the client would upload half a result.
* The worker exits with an error where it could postpone, or state the error: the client would back off.
* The worker or its task acts in a slot that has become another job's: it would spoil that job.
"""

import os
import sys
import time

from pymw_worker import names, outputs
from pymw_worker.boinc import client as clients
from pymw_worker.boinc import exit_codes
from pymw_worker.errors import Unloadable
from pymw_worker.formats import details, outcome, parts
from pymw_worker.posix import memory_watch
from pymw_worker.posix.leftovers import Leftovers
from pymw_worker.supervisor import (
    decoys,
    deliver,
    job_layers,
    job_options,
    journal_reader,
    kills,
    live,
    lost_inputs,
    neighbours,
    postponing,
    process,
    python_process,
    recorder,
    trust,
    workspace,
)
from pymw_worker.supervisor.crashes import Crashes
from pymw_worker.supervisor.disk_watch import DiskWatch
from pymw_worker.supervisor.interruption import Interrupted
from pymw_worker.supervisor.postponing import AT_ONCE, LATER, SOON, Postponed
from pymw_worker.supervisor.workspace import can_be_sealed
from pymw_worker.system import disk_space
from pymw_worker.system.clock import Deadline, Stopwatch
from pymw_worker.system.stderr import say, say_unloadable, write
from pymw_worker.task_api import progress_file
from pymw_worker.text import message_of

if os.name == "nt":
    from pymw_worker.windows import sandbox, short_path
else:
    from pymw_worker.posix import short_path

POLL_PERIOD = 0.1  # seconds; the stock runtime's
SHORTEST_PAUSE = 0.0002  # seconds; between the end of a task's output and its own
REPORT_PERIOD = 1.0  # seconds; the client reads no faster
CLOCK_TICK = 0.01  # seconds; the unit in which systems count CPU time
LAST_REPORT_TIMEOUT = 2.0  # seconds; the stock runtime's
DEATH_TIMEOUT = 30.0  # seconds for a task that has given way
OUTPUT_TIMEOUT = 2.0  # seconds for the rest of stdout and stderr, after their writers were killed

# A stopped process keeps its memory on a graphics card, so it is ended. Throttling, which suspends tasks
# every few seconds, would never let it finish; but since 7.2 clients exempt tasks with a card from that
# (client/client_types.cpp, dont_throttle).
CARD_TIMEOUT = 3.0  # seconds of suspension

# Why watching the task ended, besides the client's requests.
ENDED, INTERRUPTED, LATE, FREE_CARD = "ended", "interrupted", "late", "suspended, to free the graphics card"
NO_ROOM, NO_MEMORY = "no room on the disk", "the computer's memory is nearly gone"
CANCELLED = "the project no longer needs the task"
# After these the task may be started again.
_INTERRUPTIONS = (INTERRUPTED, clients.QUIT, clients.GONE)


class Supervisor(object):
    """Runs the task of one slot.

    Args:
        options: of the command line.
        interruption: the Interruption of this process.
        start: starts the task's process, as Starter.start does.
        python: the EmbeddedPython that runs this process, None if the Python is the computer's own.
        stay: a function that returns the job's Stay; None if the job must not stay.
        keeper: the Keeper of a worker that runs several jobs, or None.
        worker_options: from job_options.read, if the caller has them already.

    Attributes:
        checkpoints: how many of the task's it has noticed.
        journal: the JournalReader of the task's process; None if the job delivers no parts.
    """

    def __init__(
        self,
        slot,
        client,
        clock,
        options,
        interruption,
        start,
        python=None,
        stay=None,
        keeper=None,
        worker_options=None,
    ):
        self._slot = slot
        self._client = client
        self._clock = clock
        self._options = options
        self._interruption = interruption
        self._python = python
        self._stay = stay
        self._next_measurement = 0.0
        self._bundle = slot.resolve(options.bundle)
        self._arguments = slot.resolve(options.arguments)
        self._worker_options = worker_options or job_options.read(self._arguments)
        # Resolved now, because the task can delete the client's links.
        self._result = slot.resolve(options.result)
        self._log = slot.resolve(options.log)
        self._files = slot.resolve(options.files)
        self._is_sealed = bool(options.trust) and slot.has_client and can_be_sealed(slot.folder)
        self._keeper = keeper
        program = keeper and keeper.program_of(options, self._worker_options)
        kept_in = keeper.slot.folder if program else None
        self._workspace = workspace.Workspace(
            slot, self._bundle, self._arguments, self._is_sealed, bool(options.runtime), kept_in
        )
        self._layers = job_layers.JobLayers(slot, options, self._is_sealed)
        self._runner = self._make_runner(start, program)
        self._disk = DiskWatch(slot, self._workspace, options, self._worker_options)
        self._crashes = Crashes(self._workspace)
        self._tree = None
        self._is_paused = False  # whether the task's process waits for a later job
        self._has_repaired_layers = False
        self._has_delivered = False
        self._leftovers = Leftovers(slot.has_client and sys.platform.startswith("linux"))
        self._scratch = self._workspace.scratch
        self._kills = kills.Kills(self._workspace, client)
        self._memory = keeper.watch if keeper else memory_watch.of_worker(neighbours.processes)
        self._shortage = kills.ShortageSign(self._workspace)
        self._gives_way = slot.has_client and not kills.is_in_batch_job()
        self._suspended = False
        self._logical_names = slot.logical_names()
        self._first_call = parts.first_call(self._logical_names)
        self.checkpoints = 0
        self.journal = None

    def _make_runner(self, start, program):
        """Return the part of the supervisor that depends on the kind of the task's process."""
        common = self._options, self._worker_options, self._slot, self._workspace, self._client
        if self._options.runtime:
            from pymw_worker.supervisor import wasi_process  # only now: it imports pickle, which is slow

            return wasi_process.WasiProcess(*(common + (self._clock,)))
        for_python = common + (start, self._layers)
        # After a checkpoint in the job's own slot, the task continues there.
        has_begun_in_slot = not self._workspace.state.kept and self._workspace.saved_work()
        if program and not has_begun_in_slot:
            from pymw_worker.supervisor import kept_runner

            return kept_runner.KeptRunner(self._keeper, program, *for_python)
        return python_process.PythonProcess(*for_python)

    def run(self):
        """Run the task, or deliver the outcome of an earlier run. Returns the exit code.

        Raises Postponed, Interrupted, or EnvironmentError if the operating system refuses something. In all
        these cases no process of the task is left.
        """
        code = None
        try:
            postponing.note_start(self._slot, self._client)
            while code is None:
                code = self._run_with_room()
        except (Postponed, EnvironmentError):
            error = sys.exc_info()[1]
            refusal = self._slot.has_client and self._refusal_after(error)
            if not refusal:
                raise error
            return self._refuse(refusal)
        return code

    def state(self):
        """Return the JobState."""
        return self._workspace.state

    def has_saved(self):
        """Return whether the task has left a checkpoint or its outcome, from which a later run continues."""
        saved = self._workspace.checkpoint, self._workspace.path(names.OUTCOME)
        return bool([path for path in saved if workspace.may_exist(path)])

    def _refusal_after(self, error):
        """Return the Unloadable with which the job ends after an error; None if it is postponed."""
        has_saved = self.has_saved()
        has_journal = not has_saved and bool(self._workspace.saved_work())
        return postponing.refusal(error, self._slot, self._client, has_saved, has_journal)

    def _refuse(self, refusal):
        """Deliver an Unloadable in the place of the task's outcome; return the exit code."""
        self._workspace.begin_anew()
        outcome.write(
            self._workspace.path(names.OUTCOME),
            outcome.UNLOADABLE,
            type=refusal.kind,
            message=message_of(refusal),
            details=refusal.details,
        )
        return self._finish(deliver.RunFacts("was not started", self._workspace.state))

    def _run_with_room(self):
        """Do what `_run_once` does, but go on if the disk was full only for a moment."""
        try:
            return self._run_once()
        except EnvironmentError:
            error = sys.exc_info()[1]
            if self._has_delivered or not disk_space.is_refusal(error):
                raise
            if not self._disk.await_room(self._disk.peak()):
                raise error
        return None

    def _run_once(self):
        """Run one process of the job; return the exit code, or None if another process must follow."""
        misnamed = trust.misnamed(self._slot, self._options)
        if misnamed:
            say_unloadable(message_of(misnamed), misnamed.kind)
            return exit_codes.INIT_FAILURE
        if self._workspace.has_outcome():
            self._say("the task has ended in an earlier run; delivering its outcome")
            self._layers.recall(self._bundle)
            self._settle(0)
            return self._finish(deliver.RunFacts("in an earlier run", self._workspace.state))
        refusal = lost_inputs.refusal(self._slot, self._options)
        refusal = refusal or trust.refusal(self._slot, self._options, self._bundle, self._arguments)
        refusal = refusal or trust.network_refusal(self._slot, self._worker_options)
        refusal = refusal or self._runner.refusal(self._arguments)
        refusal = refusal or self._layers.refusal(self._bundle)
        if refusal:
            return self._refuse(refusal)
        self._prepare()
        end = None
        try:
            self._start()
            end = self._watch()
            if end in _INTERRUPTIONS and self._runner.stop((self._stdout, self._stderr)):
                self._report()
                if self._tree.poll() == 0:  # the task ended first
                    end = ENDED
        finally:
            if self._tree is not None:
                self._stop_process(end)
            self._tidy()
        try:
            return self._act_on(end)
        finally:
            if self.journal is not None and not self._has_delivered:
                self._leave_journal()

    def _leave_journal(self):
        """Save what the job's next process needs to continue after the journal's calls."""
        try:
            self.journal.check_failures()
        except EnvironmentError:  # there is no journal, or its unchecked failures will be repeated
            return
        self._remember(self._cpu())

    def _stop_process(self, end):
        """Kill the task's processes, unless they are paused for a later job."""
        self._leftovers.note()
        is_lost = self._slot.is_lost()
        # The task's shared memory is removed after each job, and a kept process might still need it.
        may_keep = end == ENDED and not is_lost and not self._leftovers.exist()
        self._is_paused = may_keep and self._runner.pause()
        if not self._is_paused:
            self._runner.kill(self._tree, 0 if is_lost or end == NO_MEMORY else self._runner.grace)
        if self._keeper is not None and not is_lost and self._tree.status != 0:
            # A batch system may be ending the whole job for this task's memory, which is known only now.
            self._keeper.make_room(self._tree.memory)
            if self._stay is not None:
                self._stay().report_own_memory()

    def _act_on(self, end):
        """Do what follows from the way in which a process has ended; return what `_run_once` does."""
        self._stopwatch.stop()
        if end == NO_MEMORY:
            self._say("ending: %s" % end)
            end = self._await_death()
            if end == ENDED and self._tree.poll() is None:
                return self._act_on_kill()
        if end == ENDED and self._was_killed():
            return self._act_on_kill()
        if end == NO_ROOM or (end == ENDED and self._disk.has_run_out(self._tree.status)):
            return self._act_on_full_disk()
        if end == FREE_CARD:
            self._say("ending: %s" % end)
            end = self._await_resume()
        if end == ENDED:
            if self._has_unpacked():
                self._workspace.state.starts -= 1  # the task itself has not started yet
                return None
            reason = self._runner.why_begin_again(self._tree.status)
            if reason:
                self._say("starting from the beginning, %s" % reason)
                self._workspace.clear()
                return None
            return self._conclude()
        if end == LATE:
            message = "the task ran for more than its limit of %g s, and was stopped" % self._limit
            return self._conclude_stopped(outcome.TOO_LATE, message, "was stopped after its time limit")
        if end == CANCELLED:  # with an outcome, the client sees no error, and the job can stay for others
            return self._conclude_stopped("", CANCELLED, "was stopped")
        return self._act_on_request(end)

    def _await_death(self):
        """Wait until a killed process has freed its memory; return ENDED, or the client's request.

        With much swap that takes long, and until then the computer would seem to have no room.
        """
        deadline = Deadline(DEATH_TIMEOUT)
        while self._tree.poll() is None and not deadline.has_passed():
            request = self._await_resume(POLL_PERIOD)
            if request != clients.RESUME:
                return request
        return ENDED

    def _was_killed(self):
        """Return whether kills.py decides what follows the end of the task's process."""
        return self._slot.has_client and kills.is_kill(self._tree.poll(), self._memory)

    def _act_on_request(self, request):
        """Obey the client or a signal while the task has no process; return what `_run_once` does."""
        if request == clients.RESUME:
            return None
        self._say("ending: %s" % request)
        if request == INTERRUPTED:
            raise Interrupted()
        if request == clients.ABORT:
            return exit_codes.ABORTED_BY_CLIENT
        return exit_codes.OK

    def _act_on_full_disk(self):
        """Fail a task that has filled the disk, or start it again if room comes, as disk_watch.py says."""
        is_at_fault, peak = self._disk.is_task_at_fault(), self._disk.peak()
        if is_at_fault or not workspace.may_exist(self._workspace.checkpoint):
            self._disk.remove_task_s_files()
        if is_at_fault:
            message = "the task wrote more than its limit of %g MB to files, and the computer's disk ran out"
            message %= self._disk.allowance() / 1e6
            return self._conclude_stopped(outcome.TOO_MUCH_DISK, message, "was stopped for its disk use")
        has_room = self._disk.await_room(peak)
        if not has_room and self._tree.status == 0:
            return self._conclude()  # its outcome says that this computer is unfit
        workspace.remove(self._workspace.path(names.OUTCOME))
        if not has_room:
            raise Postponed(LATER, "The task failed, and the disk is full.")
        self._say("starting the task again: the disk was full for a moment")
        return None

    def _act_on_kill(self):
        """Do what kills.py decides for a task that was killed; return what `_run_once` does."""
        if self._tree.status in process.ENDED_FROM_OUTSIDE:
            self._say("the signal %d has ended the task in a shortage of memory" % -self._tree.status)
            request = self._await_resume(kills.SHUTDOWN_SPREAD)
            if request != clients.RESUME:
                return self._act_on_request(request)
        if self._checkpoint_mark() not in (None, self._checkpoint):  # saved since the last report
            self._workspace.state.kills = 0
        step = self._kills.next_step(self._tree.memory, self._crashes.may_go_on())
        how = process.describe(process.KILLED)
        if step == kills.POSTPONE:
            raise Postponed(LATER, "The task was killed; probably other programs need the memory.")
        if step == kills.START_AGAIN:
            self._say("starting the task again: its process %s" % how)
            return self._act_on_request(self._await_resume(kills.PAUSE))
        if step == kills.LEAVE_OUT:
            self._crashes.note(process.KILLED)
            self._say("going on with the job's next call: the task's process %s" % how)
            return None
        call = deliver.running_call(self._workspace)
        message = "the task's process %s%s" % (how, deliver.IN_CALL % call if call else "")
        if step == kills.FAIL:
            return self._conclude_stopped("", message, how, outcome.MEMORY, call)
        return self._conclude_stopped(self._kills.kind, message, how, outcome.UNLOADABLE, call)

    def _has_unpacked(self):
        """Return whether the process that has ended has made the task's layers ready."""
        has_failed = self._tree.status != 0 or os.path.exists(self._workspace.path(names.OUTCOME))
        return self._layers.is_unpacking and not has_failed

    def _tidy(self):
        """Undo changes for the task outside of its folder, and let the client empty the slot."""
        self._leftovers.remove()
        self._slot.check()
        if self._slot.has_client:
            self._shortage.show(False)
            workspace.make_removable(self._slot.folder)
            workspace.remove_links(self._slot)
        if self._workspace.state.kept and os.path.isdir(self._workspace.folder):
            workspace.make_removable(self._workspace.folder)
            workspace.remove_links_in(self._workspace.folder)
        if os.name != "nt":
            short_path.remove(self._scratch)
        elif self._slot.has_client:
            sandbox.close_slot(self._slot.folder)

    def _say(self, message):
        if self._client.reads_stderr:
            say(message)

    def _prepare(self):
        if os.name == "nt" and self._slot.has_client:
            sandbox.open_slot(self._slot.folder)
        self._workspace.prepare(self._may_resume())
        if self._keeper is not None:
            self._keeper.tidy(self._workspace.state.kept)
        if not self._workspace.has_checkpoint:
            self._layers.begin_anew()
            self.journal = None
        self._runner.prepare()
        self._crashes.announce()
        if self._first_call is not None:
            journal_reader.prepare(self._slot, self._workspace, self._first_call, self._options.max_result)
        if self._keeper is not None:
            self._keeper.make_room(0)
        state = self._workspace.state
        state.starts += 1
        self._workspace.remember()
        self._earlier_cpu = max(self._client.previous_cpu, state.cpu)
        self._checkpoint_cpu = self._earlier_cpu
        self._checkpoint = self._checkpoint_mark()
        self._fraction = 0.0
        self._stopwatch = Stopwatch(self._clock, max(self._client.previous_elapsed, state.elapsed))
        self._limit = self._worker_options.timeout
        # Seconds of runs that left no checkpoint, which the client still counts.
        self._lost = self._stopwatch.seconds() - state.elapsed

    def _may_resume(self):
        """Return whether a checkpoint in the slot can be the task's own.

        Loading it runs code, and the server can send a file with the same name. If the worker cannot seal its
        files there, the client must confirm that the job has reached a checkpoint.
        """
        if not (self._options.trust and self._slot.has_client):
            return True
        if self._tree is not None:  # the client copies files only before it starts the worker
            return True
        if trust.may_have_planted(self._workspace, self._bundle):
            self._say("starting from the beginning, code in the task's folder is newer than its checkpoint")
            return False
        return self._is_sealed or self._client.previous_elapsed > 0

    def _start(self):
        self._scratch = short_path.of(self._workspace.scratch)
        self._tree = self._runner.start(self._bundle, self._arguments, self._scratch)
        self._disk.begin(self._runner.inherited_bytes())
        if self._layers.is_unpacking:
            self._limit = None
        self._stdout, self._stderr = self._runner.captures(self._tree)
        self._messages = live.Messages(
            self._slot, self._client, self._clock, self._worker_options.live, self._workspace
        )
        self._stopwatch.start()
        self._next_report = self._clock.now() + REPORT_PERIOD
        self._pause = 0.0
        self._has_card = bool(self._worker_options.gpu) and not self._layers.is_unpacking
        if self._first_call is not None:
            self._open_journal()

    def _open_journal(self):
        captures, limit = (self._stdout, self._stderr), self._options.max_result
        earlier = self.journal
        self.journal = journal_reader.JournalReader(
            self._first_call, self._workspace, captures, self._stopwatch, limit, self._is_damaged
        )
        self.journal.packages = self._packages()
        if earlier is not None:
            self.journal.continue_after(earlier)

    def _recorder(self):
        return self.journal.recorder if self.journal else recorder.Recorder((self._stdout, self._stderr))

    def _output(self):
        """Return the job's stdout and stderr as in RunFacts, after its process has ended."""
        if self.journal is not None:
            return self.journal.output(0, OUTPUT_TIMEOUT), self.journal.output(1, OUTPUT_TIMEOUT)
        return self._stdout.finish(OUTPUT_TIMEOUT), self._stderr.finish(OUTPUT_TIMEOUT)

    def _is_damaged(self):
        """Return whether the task's Python or one of its layers is damaged."""
        return (self._python is not None and self._python.is_damaged()) or self._layers.were_damaged()

    def _packages(self):
        return (self._layers.chosen.packages or []) if self._layers.chosen else []

    def _watch(self):
        """Obey requests and report progress until the task has ended or must end; return the reason."""
        self._next_measurement = self._clock.now() + POLL_PERIOD  # short tasks need none
        while True:
            self._slot.check()
            for request in self._client.requests():
                if request == clients.SUSPEND:
                    self._suspend()
                elif request == clients.RESUME:
                    self._resume()
                else:
                    return request
            if self._interruption.signal is not None:
                return INTERRUPTED
            if self._disk.must_stop():
                return NO_ROOM
            if self._tree.poll() is not None:
                return ENDED
            if self._is_late():
                return LATE
            if self._must_give_way():
                return NO_MEMORY
            self._measure_on_cluster()
            is_needed = self._stay is None or self._stay().attend_own_task(self.journal)
            if not is_needed and not self._suspended:  # its first guest would stand still
                return CANCELLED
            if self._suspended:
                self._messages.tell_suspended()
                if self._has_card and self._clock.now() >= self._free_card_at:
                    return FREE_CARD
            else:
                self._runner.save_if_due()
                if self._clock.now() >= self._next_report:
                    self._report()
            self._sleep()

    def _is_late(self):
        return self._limit is not None and self._stopwatch.seconds() - self._lost > self._limit

    def _must_give_way(self):
        """Return whether the computer needs the task's memory. The processes of earlier jobs go first."""
        is_needed = self._memory.look()
        if self._slot.has_client:
            self._shortage.show(self._memory.has_seen_shortage())
        if not (is_needed and self._gives_way):
            return False
        if self._keeper is not None and self._keeper.release():
            self._memory.look_again()
            return False
        return True

    def _measure_on_cluster(self):
        """Measure the task's memory between two reports, if a batch system may kill this worker for it."""
        is_due = self._clock.now() >= self._next_measurement
        if is_due and self._keeper is not None and names.PERMISSION_VARIABLE in os.environ:
            self._next_measurement = self._clock.now() + POLL_PERIOD / 2
            self._tree.cpu_time()
            self._keeper.make_room(self._tree.memory)

    def _await_resume(self, seconds=0.0):
        """Wait, without a task's process, until the client resumes or ends the job; return its request.

        Args:
            seconds: the least time to wait, even if the job is not suspended.
        """
        earliest = self._clock.now() + seconds
        while self._interruption.signal is None:
            self._slot.check()
            for request in self._client.requests():
                if request not in (clients.SUSPEND, clients.RESUME):
                    return request
                if request == clients.SUSPEND and not self._suspended:
                    self._messages.suspend()
                self._suspended = request == clients.SUSPEND
            if self._suspended:
                self._messages.tell_suspended()
            elif self._clock.now() >= earliest:
                return clients.RESUME
            time.sleep(POLL_PERIOD)
        return INTERRUPTED

    def _suspend(self):
        if not self._suspended:
            self._free_card_at = self._clock.now() + CARD_TIMEOUT
            self._suspended = True
            self._tree.suspend()
            self._messages.suspend()
            self._stopwatch.stop()

    def _resume(self):
        if self._suspended:
            self._suspended = False
            self._tree.resume()
            self._stopwatch.start()

    def _report(self):
        """Report the progress to the client, and whether there is a new checkpoint."""
        self._next_report = self._clock.now() + REPORT_PERIOD
        self._leftovers.note()
        cpu = self._cpu()
        if self._keeper is not None:
            self._keeper.make_room(self._tree.memory)
        mark = self._checkpoint_mark()
        before, self._checkpoint = self._checkpoint, mark
        has_saved = mark not in (None, before)  # a runtime skips one if the disk is full
        if has_saved:
            if before is None and self._slot.has_client:
                lost_inputs.prevent(self._slot, self._logical_names)
            self._runner.saved()
            self.checkpoints += 1
            # The client detects a checkpoint by an increase; a waiting task may have used no CPU time.
            self._checkpoint_cpu = cpu = max(cpu, self._checkpoint_cpu + CLOCK_TICK)
            self._workspace.state.kills = 0
            self._remember(cpu)
        fraction = progress_file.read_progress(self._workspace.path(names.PROGRESS))
        if fraction is not None:
            self._fraction = fraction
        if self._stay is None:
            self._client.report(cpu, self._checkpoint_cpu, self._fraction)
        else:
            self._stay().report_own_task(cpu, self._stopwatch.seconds(), self._fraction, has_saved)
        self._messages.tell(self._fraction, (self._stdout, self._stderr))

    def _remember(self, cpu):
        """Save the time used so far. A full disk must not end a task that may need no more space."""
        state = self._workspace.state
        state.cpu, state.elapsed = cpu, self._stopwatch.seconds()
        state.memory = max(state.memory, float(self._tree.memory))
        try:
            self._workspace.remember()
        except EnvironmentError:
            pass

    def _cpu(self):
        return self._earlier_cpu + self._tree.cpu_time()

    def _checkpoint_mark(self):
        """Return a value that changes whenever the task saves a checkpoint; None if there is none."""
        try:
            stat = os.stat(self._workspace.checkpoint)
        except EnvironmentError:
            return None
        return (stat.st_ino, stat.st_mtime, stat.st_size)

    def _sleep(self):
        """Wait until the next poll. When the task has closed its output, it will probably end in a moment."""
        seconds = POLL_PERIOD
        if self._stdout.closed and self._stderr.closed:
            seconds = self._pause = min(POLL_PERIOD, 2 * self._pause or SHORTEST_PAUSE)
        if self._gives_way:
            seconds = min(seconds, max(self._memory.pause(), memory_watch.SHORTEST_PAUSE))
        process.wait([self._stdout, self._stderr], seconds, self._client.alarm)

    def _conclude(self):
        """Deliver the outcome of a task whose process has ended; return what `_run_once` does."""
        status = self._tree.status
        stdout, stderr = self._output()
        if self._slot.has_client:
            self._postpone(status)
        ending = self._settle(self._runner.settle(status, stderr[0]))
        if ending == outcome.DIED and self._is_paused:  # it has left a damaged value
            self._runner.kill(self._tree, 0)
            self._is_paused = False
        # The value of a job with several calls holds their exceptions, too.
        if ending != outcome.VALUE or os.path.exists(self._workspace.path(names.TRACEBACK)):
            self._suspect_python(ending)
            if self._layers.were_damaged():
                return self._repeat_in_whole_layers()
        if ending == outcome.DIED and self._crashes.note(status):
            self._say("going on with the job's next call: the task's process %s" % process.describe(status))
            return None
        self._remember(self._cpu())
        facts = deliver.RunFacts(process.describe(status), self._workspace.state, stdout, stderr)
        if ending == outcome.VALUE:  # otherwise the whole output explains the job's failure
            self._recorder().complete(facts)
        data = [name for name, _ in self._options.data]
        facts.left = outputs.missed(self._workspace.task_folder, self._bundle, data)
        if (
            self._options.retry
            and self._slot.has_client
            and not self._worker_options.wish
            and not self._has_program_s_environment(status)
            and deliver.note_unfit_python(self._slot, self._workspace, status, facts, self._options.mark)
        ):
            self._workspace.clear()
            raise Postponed(AT_ONCE, "Another Python of this computer is tried.")
        return self._finish(facts)

    def _has_program_s_environment(self, status):
        """Return whether a task has ended by itself in the Python and the layers that were made for it.

        If a module is missing there, the program must send it. The computer's own Pythons would repeat the
        whole task, and could only succeed with another version of the module.
        """
        layers = self._layers.chosen
        return status == 0 and bool(layers) and bool(self._python or layers.command())

    def _conclude_stopped(self, limit, message, how, status=outcome.UNRETURNABLE, call=0):
        """Deliver the outcome of a task that was stopped, as at one of its limits; return the exit code.

        Args:
            limit, message: the outcome's type and message, which are the same on all computers.
            how: its process has ended, for the log.
            status: of the outcome.
            call: what deliver.running_call returns.
        """
        path = self._workspace.path(names.OUTCOME)
        outcome.write(path, status, type=limit, message=message, details=details.of_call(call))
        stdout, stderr = self._output()
        self._remember(self._cpu())
        return self._finish(deliver.RunFacts(how, self._workspace.state, stdout, stderr))

    def _postpone(self, status):
        """Raise Postponed if the task itself did not cause its end, so that it may succeed later."""
        if self._runner.is_busy(status):
            raise Postponed(LATER, "The computer lacks memory or disk space, or a file is in use.")
        if status in process.ENDED_FROM_OUTSIDE:
            raise Postponed(SOON, "The task %s." % process.describe(status))
        if status == outcome.UNREADABLE:  # a shorter wait would not count towards postponing.MOST
            raise Postponed(2 * SOON, "The task could not read its checkpoint.")
        if status == outcome.UNWRITABLE:
            raise Postponed(LATER, "The task could not write its result; probably the disk is full.")

    def _suspect_python(self, ending):
        """Raise Postponed if the task failed in a damaged Python: the next run gets a new one."""
        if self._python is not None and self._python.is_damaged():
            if ending == outcome.VALUE:  # the checkpoint of several calls has their failures
                workspace.remove(self._workspace.checkpoint)
            os.remove(self._workspace.path(names.OUTCOME))
            raise Postponed(SOON, "The task failed, and the Python that ran it is damaged.")

    def _repeat_in_whole_layers(self):
        """Discard all that a task has done in a damaged layer; return what `_run_once` does.

        The next start unpacks the layer again. If that does not last, another computer must run the task.
        """
        if self._is_paused:
            self._runner.kill(self._tree, 0)
        if self._has_repaired_layers:
            reason = "the files of the task's packages keep changing here; a virus scanner may remove some"
            return self._refuse(Unloadable(reason))
        self._has_repaired_layers = True
        self._say("starting from the beginning: the task failed, and one of its layers was damaged")
        self._crashes = Crashes(self._workspace)
        self._workspace.clear()
        return None

    def _settle(self, status):
        """Ensure that a complete outcome exists, and return its status."""
        description = process.describe(status)
        path = self._workspace.path(names.OUTCOME)
        call = deliver.running_call(self._workspace)
        return deliver.settle(path, status, description, self._options.max_result, call)

    def _finish(self, facts):
        """Deliver the outcome; return the exit code. The client's requests wait until that is done."""
        self._slot.check()
        workspace.remove(self._workspace.journal)  # the outcome has its calls, and the result needs its room
        self._workspace.leave_kept_folder()
        self._runner.release()
        facts.packages = self._packages()
        facts.series = self.journal.series if self.journal else ""
        facts.is_guest = getattr(self._client, "is_guest", False)
        sends_files = bool(self._worker_options.outputs)
        delivered = deliver.deliver(self._workspace, self._result, self._log, self._files, facts, sends_files)
        self._has_delivered = True
        code = self._runner.exit_code(delivered)
        if self._client.reads_stderr:
            deliver.explain(self._workspace, delivered, facts)
        state = facts.state
        cpu = state.cpu
        if code == exit_codes.OK and self._stay is not None:
            cpu = self._stay_on(state)
            if cpu is None:  # the client has ended the worker before its guest was done
                return code
        # A client expects its output files behind links.
        if code != exit_codes.OK and self._result != self._slot.path(self._options.result):
            write("%s%d\n" % (exit_codes.STATED, code))
            code = exit_codes.OK
        if code == exit_codes.OK:
            deadline = self._clock.now() + LAST_REPORT_TIMEOUT
            while not self._client.report(cpu, cpu, 1.0) and self._clock.now() < deadline:
                time.sleep(POLL_PERIOD)
            if self._slot.has_client:
                self._slot.finish()
        if not self._slot.has_client:
            self._workspace.clear()
        return code

    def _stay_on(self, state):
        """Run more of the project's jobs, after the outputs are safe; return what Stay.run does."""
        if self._tree is None:
            decoys.of_job(self._slot, self._bundle)  # for the guest, which would look in the wrong folder
            return self._stay().resume(state)
        try:
            self._workspace.clear_task()  # they need the space, and may be another program's
        except EnvironmentError:
            return state.cpu
        paths = {names.RESULT: self._result, names.LOG: self._log}
        if self._worker_options.outputs:
            paths[names.FILES] = self._files
        return self._stay().run(paths, state)
