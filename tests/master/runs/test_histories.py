"""The master's state machine: whatever a run's programs and their project do, the rules of runs.md hold.

The model knows only what a user could: the program's statements, values and messages, and the project's jobs.
A call is named by its argument. The maps have separate arguments, so each has one pending call at most.
"""

from __future__ import annotations

import json
import pickle
import sqlite3
import sys
import tempfile
from collections import Counter, defaultdict
from concurrent.futures import CancelledError
from contextlib import closing, suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pymw
import pytest
from hypothesis import HealthCheck, settings
from hypothesis import strategies as st
from hypothesis.internal.conjecture.engine import ConjectureRunner
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, rule, run_state_machine_as_test
from pymw.boinc.protocol.backend import Unreachable
from pymw.errors import RunError

from tests.master.runs.lockstep import PROMISE, REUSES, WITHDRAWN, Lockstep, draw
from tests.master.runs.memory_project import PARTS, RAISING, Killed, Token
from tests.support.soak import SOAKING, rounds

pytestmark = pytest.mark.slow

MAPS = [range(16), range(104, RAISING + 1), range(200, 204)]
maps = st.sampled_from(MAPS)
EXITS = ["break", "ctrl-c", "typo", "caught in the body", "ctrl-c while waiting", "error while waiting"]
ENDS = ["ctrl-c", "typo", "close", "finally", "finally after ctrl-c", "exit", "kill", "full disk"]
parts = st.lists(st.sampled_from(PARTS), min_size=1, max_size=3)
restarts = st.builds(
    SimpleNamespace,
    last_loop=st.sampled_from([None, "break", "ctrl-c", "typo"]),
    end=st.sampled_from(ENDS),
    jobs=st.sampled_from([0, 2, None]),
    parts=parts,
    deletes_files=st.booleans(),
    memory=st.sampled_from([3e8, 2e8]),
    kind=st.sampled_from([pymw.Master, pymw.Executor]),
    then=st.sampled_from(["map and wait", "map", "cancel one call"]),
)


@dataclass
class Loop:
    """A map of the program.

    Attributes:
        may_reuse: Whether the program has said that it reuses values.
        exit: "break", "exception" or "ctrl-c", as far as that can be known.
    """

    values: object
    unread: list[int]
    may_reuse: bool
    read: list[int] = field(default_factory=list)
    exit: str = ""


class Model:
    """What has been read and promised, and what follows for the project's jobs.

    Attributes:
        history: For each argument, the values of its first, second and later calls in the run.
        turn: For each argument, the position in its history that this start reads next.
        promised: The pending calls that the project must keep. `maybe_promised` has those that it may keep.
        written_off: The calls in jobs that may be computed in vain, as after `cancel`.
        cancelled: The calls for which no job may remain.
    """

    def __init__(self, project):
        self.project = project
        self.history = defaultdict(list)
        self.turn = Counter()
        self.read_in_this_start = set()
        self.read_ever = set()
        self.promised, self.maybe_promised, self.cancelled = set(), set(), set()
        self.written_off = set()

    def pending(self, calls):
        """Return those of this start's calls whose values no start has read."""
        return {x for x in calls if self.turn[x] == len(self.history[x]) and x != RAISING}

    def unread_tokens(self):
        return {token: job for token, job in self.project.computed.items() if token not in self.read_ever}

    def computed(self):
        return {token.argument for token in self.unread_tokens()}

    def places(self):
        """Count the open jobs and the unread values of each call, except those that are written off."""
        places = [(job, x) for job in self.project.open_jobs() for x in job.open_calls]
        places += [(job, token.argument) for token, job in self.unread_tokens().items()]
        return Counter(x for job, x in places if (job, x) not in self.written_off and x != RAISING)

    def read(self, x, value, may_reuse):
        token = Token(*value)
        assert token.argument == x, "the value of another call"
        assert may_reuse or token not in self.read_in_this_start, "a value is silently reused"
        if self.pending([x]):
            assert token not in self.read_ever, "a value that was read is not computed anew"
            self.history[x].append(token)
            self.promised.discard(x)
            self.maybe_promised.discard(x)
        assert token == self.history[x][self.turn[x]], "a saved value is lost"
        self.turn[x] += 1
        self.read_in_this_start.add(token)
        self.read_ever.add(token)

    def write_off(self, calls):
        self.written_off.update(
            (job, x) for job in self.project.workunits.values() for x in job.calls if x in calls
        )

    def cancel(self, calls):
        self.write_off(calls)
        self.promised -= calls
        self.cancelled |= calls

    def withdraw(self, calls):
        self.write_off(calls - self.promised)
        self.cancelled |= calls - self.maybe_promised

    def promise(self, calls):
        self.promised |= calls
        self.maybe_promised |= calls

    def check_promised(self):
        lost = self.promised - set(self.project.open_calls()) - self.computed()
        assert not lost, "promised calls are in no job"

    def check_jobs(self):
        """Check what holds once the project has heard of all cancellations."""
        assert not [x for x, count in self.places().items() if count > 1], "calls are computed twice"


class History(RuleBasedStateMachine):
    """Each step of the program is a statement at the prompt. A program that ends is started again."""

    def __init__(self):
        super().__init__()
        self.folder = tempfile.TemporaryDirectory()
        self.world = Lockstep(Path(self.folder.name))
        self.world.on_message = self.hear
        self.project = self.world.project
        self.model = Model(self.project)
        self.orphans = set()  # jobs of which a killed program may have left no record
        self.submissions = Counter()  # the most calls of each argument that one start has made

    def start(self, memory=2e8, kind=pymw.Master):
        self.memory = memory
        self.master = kind(interface="boinc", memory=memory, **self.world.options)
        self.loops, self.left = {}, {}  # by map; of the left ones nothing is decided yet
        self.kept = set()  # calls of the other left loops
        self.model.turn.clear()
        self.model.read_in_this_start.clear()

    def unread(self, loops):
        return self.model.pending(x for loop in loops.values() for x in loop.unread)

    def hear(self, message):
        if PROMISE in message:
            self.model.promise(self.unread(self.loops) | self.unread(self.left))
            self.model.check_promised()

    @initialize(
        seconds=st.sampled_from([0.1, 100.0]), is_promised=st.booleans(), restart=st.none() | restarts
    )
    def begin(self, seconds, is_promised, restart):
        """Give the project a map. Later steps would seldom end the program before its promise."""
        self.project.call_seconds = seconds
        self.start()
        self.map(MAPS[0])
        self.world.tick()
        self.project.finish_next()
        if is_promised:
            self.wait()
            assert self.world.said(PROMISE)
        if restart:
            self.restart(restart)

    # The program.

    def submit(self, calls, submitting, others):
        """Begin a loop over these calls, which decides about some left loops."""
        said = self.world.said(REUSES), self.world.said(WITHDRAWN)
        self.kept -= set(calls)
        self.model.cancelled -= self.model.pending(calls)
        self.submissions |= Counter({x: self.model.turn[x] + 1 for x in calls})
        for loop in self.left.values():
            loop.unread = [x for x in loop.unread if x not in calls]
        is_broken = self.decide(others)
        values = submitting()
        if is_broken and self.world.said(WITHDRAWN) == said[1]:
            self.world.dispatch()  # the jobs of an earlier start must be found first
            assert self.world.said(WITHDRAWN) > said[1], "promised calls are cancelled without a word"
        return Loop(values, list(calls), may_reuse=self.world.said(REUSES) > said[0])

    def decide(self, maps):
        """Cancel these left loops in the model; return whether that breaks a promise."""
        promised = self.model.promised - self.model.computed()
        for loop in [self.left.pop(calls) for calls in maps]:
            calls = self.model.pending(loop.unread)
            if loop.exit == "break":
                self.model.cancel(calls)
            else:
                self.model.withdraw(calls)
                self.kept |= calls & self.model.promised
        return bool(promised - self.model.promised)

    @rule(calls=maps)
    def map(self, calls):
        if calls not in self.loops:
            self.loops[calls] = self.submit(calls, partial(self.master.map, draw, calls), list(self.left))

    @rule(calls=st.sampled_from([MAPS[0], MAPS[2]]))
    def submit_last_call(self, calls):
        if calls in self.loops:
            return
        self.world.tick()
        x, others = calls[-1], [each for each in self.left if each != calls]
        loop = self.loops[calls] = self.submit([x], partial(self.master.submit, draw, x), others)
        self.model.write_off({x})  # its old job stays for the calls that this start has not made
        self.wait()
        self.world.at_prompt(lambda: self.model.read(x, loop.values.result(), loop.may_reuse))
        del self.loops[calls]

    @rule(calls=maps, values=st.sampled_from([1, 2, 3, 99]), way=st.sampled_from(EXITS))
    def loop(self, calls, values, way):
        self.map(calls)
        loop = self.loops[calls]
        self.note_uncaught(self.world.at_prompt(partial(self.run_loop, loop, values, way)))
        self.world.interruption = None
        del self.loops[calls]
        if loop.unread:
            self.left[calls] = loop
            if loop.exit == "ctrl-c":
                self.model.turn.subtract(loop.read)

    def run_loop(self, loop, values, way):
        loop.exit = (
            "ctrl-c"
            if "ctrl-c" in way
            else "break"
            if way in ("break", "caught in the body")
            else "exception"
        )
        caught = KeyboardInterrupt if way != "ctrl-c" else ()
        try:
            with suppress(caught, TimeoutError):
                for value in vars(loop).pop("values"):
                    loop.read.append(loop.unread.pop(0))
                    self.model.read(loop.read[-1], value, loop.may_reuse)
                    if len(loop.read) < values:
                        continue
                    if way == "break":
                        break
                    if "while waiting" not in way:
                        raise NameError if way == "typo" else KeyboardInterrupt
                    self.world.interruption = KeyboardInterrupt if "ctrl-c" in way else TimeoutError
        except (ValueError, pymw.errors.TaskError) as error:
            assert loop.unread.pop() == RAISING and "no sample" in str(error)

    def note_uncaught(self, error):
        for loop in self.left.values() if error else ():
            loop.exit = "exception" if loop.exit == "break" else loop.exit

    @rule(kind=st.sampled_from(["typo", "ctrl-c", "cancel", "restore"]))
    def rare_event(self, kind):
        """These share a rule, because a history that often cancels everything shows little."""
        if kind == "cancel":
            self.cancel()
        elif kind == "restore":
            self.restore_project()
        else:
            self.unrelated_exception(NameError if kind == "typo" else KeyboardInterrupt)

    def unrelated_exception(self, error):
        self.world.clock.sleep(2)  # people type slowly
        self.world.tick()
        self.note_uncaught(self.world.at_prompt(partial(throw, error)))

    def cancel(self):
        self.model.cancel(self.unread(self.loops) | self.unread(self.left) | self.kept)
        self.master.cancel()
        for loop in self.loops.values():
            with suppress(CancelledError):
                self.run_loop(loop, 99, "break")
        self.loops, self.left, self.kept = {}, {}, set()
        self.wait()

    @rule(how=restarts)
    def restart(self, how):
        """End the program, let volunteers finish some jobs, and start it again."""
        if how.last_loop:
            self.loop(MAPS[0], 1, how.last_loop)
        self.world.at_prompt(partial(self.end_program, how.end))
        self.world.kill()
        self.model.check_promised()
        self.check_jobs()
        self.model.cancelled.clear()
        self.model.promise(set(self.model.places()))
        self.model.maybe_promised.update(x for job in self.project.workunits.values() for x in job.calls)
        self.project.finish_next(how.jobs)
        self.volunteer("deliver", 0, how.parts)
        if how.deletes_files:
            self.delete_files()
        self.start(how.memory, how.kind)
        if how.then == "cancel one call":
            self.model.cancel(self.model.pending(MAPS[0][-1:]))
            self.master.submit(draw, MAPS[0][-1]).cancel()
            self.master.shutdown()
            self.start(how.memory, how.kind)
        self.map(MAPS[0])
        if how.then == "map and wait":
            self.wait()

    def end_program(self, way):
        model, error = self.model, KeyboardInterrupt if "ctrl-c" in way else NameError
        not_by_ctrl_c = self.unread({key: loop for key, loop in self.left.items() if loop.exit != "ctrl-c"})
        if way in ("kill", "full disk"):
            self.end_abruptly(way)
            return
        if "ctrl-c" in way:
            model.promise(set(model.places()))
        elif way == "close":
            self.decide([calls for calls, loop in self.left.items() if loop.exit == "break"])
        if "ctrl-c" not in way:
            model.withdraw(not_by_ctrl_c)
            self.left = {}
        if way == "typo":
            model.withdraw(self.unread(self.loops))
            model.cancelled -= {x for job in self.project.begun for x in job.calls}
        if way == "exit":
            self.world.exit()
        elif way == "close":
            self.master.shutdown()
        elif "finally" in way:
            try:
                raise error
            finally:
                self.master.shutdown()
        else:
            with self.master:
                raise error

    def end_abruptly(self, way):
        if way == "full disk":
            self.world.tick()
            self.world.dispatcher._store.write = lambda _: throw(RunError("the disk is full"))
            self.project.finish_next(3)
            self.world.tick()
            self.master.detach()
        else:
            self.project.mishap = Killed, True
            with suppress(Killed):
                self.world.tick()
            self.project.mishap = None
            self.model.write_off({x for x, count in self.model.places().items() if count > 1})
        self.orphans.update(self.project.open_jobs())

    def delete_files(self):
        """Let the calls that were made only once have an output file, which is missing."""
        calls = {x for x, count in self.submissions.items() if count == len(self.model.history[x]) == 1}
        log = json.dumps({"facts": {"output-files": "out.txt", "output-folder": "files"}})
        with closing(sqlite3.connect(self.world.run / "run.sqlite")) as db, db:
            for number, call in db.execute("SELECT number, arguments FROM tasks").fetchall():
                if pickle.loads(call)[0][0] in calls:
                    db.execute("UPDATE endings SET log = ? WHERE task = ?", (log, number))
        for x in calls:
            self.model.history[x].clear()

    # Time, volunteers and the project.

    @rule(thread=st.sampled_from(["dispatch", "collect", "tick"]), seconds=st.sampled_from([0, 60]))
    def turn(self, thread, seconds):
        self.world.clock.sleep(seconds)
        getattr(self.world, thread)()

    @rule(
        action=st.sampled_from(["finish", "deliver", "lose"]),
        which=st.sampled_from([0, -1, -2, -3]),
        parts=parts,
    )
    def volunteer(self, action, which, parts):
        for job in self.project.open_jobs()[which:][:1]:
            if action == "finish":
                self.project.finish(job)
            else:
                for part in parts:
                    lost = self.project.deliver_call(job, part)
                    self.model.written_off.update((job, x) for x in lost)
                job.is_taken = action != "lose"

    @rule(calls=maps, arrives=st.booleans())
    def lose_connection(self, calls, arrives):
        self.map(calls)
        self.project.mishap = Unreachable, arrives
        self.world.tick()
        self.project.mishap = None
        self.world.tick()

    def restore_project(self):
        self.model.write_off({x for calls in MAPS for x in calls})
        self.model.promised.clear()
        self.project.restore()
        self.world.collect()

    @rule()
    def wait(self):
        """Check what holds when the program has had time."""
        taken = [job for job in self.project.open_jobs() if job.is_taken]
        self.world.settle()
        self.check_jobs()
        wanted, left = self.unread(self.loops), self.unread(self.left) | self.kept
        assert wanted <= set(self.project.open_calls()) | self.model.computed(), "calls get no job"
        assert not [job for job in taken if job.end and self.needed(job) & wanted], (
            "a started job is replaced"
        )
        unsent = self.project.unsent()
        awaited = [job for job in unsent if self.needed(job) & wanted]
        for job in awaited:
            assert job.job.demand.memory == self.memory or job in self.project.begun, "a job has old options"
        for job in unsent[: unsent.index(awaited[-1])] if awaited else ():
            is_left = self.needed(job) == set(job.calls) and self.needed(job) <= left
            assert not is_left or {job, awaited[-1]} & self.project.begun, "a left loop goes first"

    def needed(self, job):
        return {x for x in job.calls[len(job.tokens) :] if (job, x) not in self.model.written_off}

    def check_jobs(self):
        self.model.check_jobs()
        for job in self.project.open_jobs():
            assert job in self.orphans or not set(job.calls) <= self.model.cancelled, (
                "a cancelled job remains"
            )

    @invariant()
    def promised_calls_stay(self):
        self.model.check_promised()

    def teardown(self):
        """From every state, the program gets the values of its maps."""
        try:
            if sys.exc_info()[1] is None and self.world.is_running:
                self.map(MAPS[0])
                self.wait()
                self.project.finish_next(None)
                for calls in list(self.loops):
                    self.loop(calls, 99, "break")
        finally:
            self.world.end()
            self.folder.cleanup()


def throw(error):
    raise error


def test_a_job_that_has_just_started_is_not_replaced_for_its_size():
    history = History()
    try:
        history.start()
        history.map(MAPS[0])
        history.wait()
        started = history.project.open_jobs()[-2]
        history.project.deliver_call(started)
        history.project.finish(history.project.open_jobs()[-3])
        history.wait()
        assert started.end is None and max(len(job.calls) for job in history.project.open_jobs()) > 1
    finally:
        history.teardown()


def test_the_rules_hold_in_every_history(monkeypatch):
    # Most of the histories would be near copies of another.
    monkeypatch.setattr(ConjectureRunner, "generate_mutations_from", lambda *_: None, raising=False)
    chosen = settings(
        max_examples=rounds(30, 1000),
        stateful_step_count=10,
        derandomize=not SOAKING,
        suppress_health_check=list(HealthCheck),
    )
    run_state_machine_as_test(History, settings=chosen)
