"""Random histories of a project: whatever computers, workers and the server do, its records are correct.

ServerCore checks the whole database after each step (invariants.py). What needs the computers' own knowledge
is checked here.
"""

import hashlib
import itertools
import shutil
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule
from pymw.boinc.protocol.jobs import UNKNOWN_FPOPS, Input, Output, Workunit, output_name
from pymw.boinc.protocol.statuses import Outcome, State
from pymw_server.embedded import private_client
from pymw_server.embedded.http.uploads import Digest
from pymw_server.embedded.records import database, parts, submission
from pymw_server.embedded.scheduling.request import Computer, ReportedResult, SchedulerRequest, UploadedFile
from pymw_server.embedded.scheduling.scheduler import Scheduler
from pymw_server.embedded.settings import Settings
from pymw_worker.stay import messages
from pymw_worker.stay.messages import Ask

from tests.embedded.server_core import INPUTS, KEY, Given, ServerCore, empty_project, given_in
from tests.support.soak import rounds

pytestmark = [pytest.mark.slow, pytest.mark.soak]

HOSTS = 5
CALLS = 8  # of a workunit that delivers in parts
SETTINGS = Settings(name="Lab", url="http://127.0.0.1/pymw/", deadline_grace=1, max_in_progress=3)
SECRET = b"secret"
FPOPS = 1e9
# Run times that are unknown, short, and too long for a guest; with their deadlines.
LENGTHS = [(UNKNOWN_FPOPS, 100), (FPOPS, 100), (30 * FPOPS, 100), (400 * FPOPS, 1000)]
HOST = st.integers(0, HOSTS - 1)
MB = 1_000_000
# What each computer lends. The first two have no limit.
MEMORY = [0, 0, 1000 * MB, 900 * MB, 1000 * MB]
DISK = [0, 0, 1045 * MB, 1005 * MB, 1045 * MB]
# The host names of the computers that scripts have started; "" for the others.
NODES = ["", "node1", "node1", "node2", ""]
SCRIPT = st.sampled_from([host for host in range(HOSTS) if NODES[host]])
DATA = {f"data_{number}": 20 * MB for number in range(6)}
VALUE = st.sampled_from("aab")
# Of each part: the calls of its attempt before it, its own calls, and the offsets of the pieces that arrive.
PART = st.tuples(st.integers(0, 2), st.integers(1, 4), st.sampled_from([[0, 1], [0, 0, 1], [0], [1]]))
PARTS = st.lists(PART, min_size=1, max_size=3)


@dataclass
class Job:
    """A job that a client has.

    Attributes:
        held: What its worker has: its own result, a guest, or nothing.
        is_lasting: Whether that worker is of this release.
        kept: The bytes of that worker's paused processes.
    """

    host: int
    own: Given
    held: Given | None
    is_lasting: bool
    kept: float = 0.0


class History(RuleBasedStateMachine):
    """Five computers, each of which may do anything at any time. The last one has the worker of PyMW 1.3."""

    def __init__(self) -> None:
        super().__init__()
        self.folder = Path(tempfile.mkdtemp())
        self.server = ServerCore(self.folder, SETTINGS)
        self.now, self.names = 1000.0, itertools.count()
        self.hostid = [0] * HOSTS
        self.seqno = [0] * HOSTS
        self.starts = [0] * HOSTS  # of their scripts
        self.left: set[str] = set()  # identities
        self.jobs: list[Job] = []
        self.reports: list[list[ReportedResult]] = [[] for _ in range(HOSTS)]
        self.spares: list[list[Ask]] = [[] for _ in range(HOSTS)]
        self.found: dict[str, Digest] = {}
        self.requests: list[SchedulerRequest] = []
        self.asks: list[Ask] = []
        self.first_calls: dict[str, int] = {}  # of the uploaded results, by their files' names
        self.news: list[int] = []
        self.workunits: dict[str, Workunit] = {}
        self.sticky: list[set[str]] = [set() for _ in range(HOSTS)]
        for name, nbytes in DATA.items():
            self.server.stage(name, nbytes)

    def teardown(self) -> None:
        try:
            self.finish_everything()
        finally:
            self.server.close()
            shutil.rmtree(self.folder)

    @initialize(hosts=st.lists(HOST, min_size=1, max_size=3), sent=PARTS)
    def begin_with_guests(self, hosts: list[int], sent: list) -> None:
        """Few random histories would come as far."""
        for host in hosts:
            self.submit(quorum=1, more=0, errors=1, total=4)
            self.ask(host, 1, lose=False)
            self.submit(quorum=1, more=0, errors=1, total=4)
            for job in self.workers():
                if job.host == host and job.held == job.own:
                    self.deliver(job, "a", lose=False)
        for job in self.with_parts()[:1]:
            for part in sent:
                self.send_part(job, *part)

    # Programs.

    @rule(
        quorum=st.integers(1, 3),
        more=st.integers(0, 2),
        errors=st.integers(0, 2),
        total=st.integers(3, 6),
        length=st.sampled_from(LENGTHS),
        memory=st.sampled_from([100 * MB, 450 * MB, 900 * MB]),
        data=st.lists(st.sampled_from(list(DATA)), max_size=1),
    )
    def submit(
        self,
        quorum: int,
        more: int,
        errors: int,
        total: int,
        length: tuple[float, float] = LENGTHS[0],
        memory: float = 100 * MB,
        data: Sequence[str] = (),
    ) -> None:
        in_parts = quorum + more == 1 and total % 2 == 0
        workunit = Workunit(
            name=f"wu{next(self.names)}",
            inputs=(*INPUTS, *(Input(name, "pymw_data_0", sticky=True) for name in data)),
            memory_bound=memory,
            disk_bound=1000 * MB,
            outputs=(Output("out"),),
            min_quorum=quorum,
            target_nresults=quorum + more,
            max_error_results=errors,
            max_total_results=max(total, quorum + more),
            rsc_fpops_est=length[0],
            delay_bound=length[1],
            in_parts=in_parts,
            calls=CALLS if in_parts else 1,
        )
        self.workunits[workunit.name] = workunit
        assert self.server.submit([workunit], self.now) == 1
        assert self.server.submit([workunit], self.now) == 0

    @rule(number=st.integers(0, 9))
    def cancel(self, number: int) -> None:
        self.server.cancel(f"wu{number}")

    # Clients.

    @rule(host=HOST, seconds=st.sampled_from([0, 1, 1e9]), lose=st.booleans())
    def ask(self, host: int, seconds: float, lose: bool) -> None:
        own = {job.own.name: job for job in self.jobs if job.host == host}
        processors = 1 + host % 2
        request = SchedulerRequest(
            *(KEY, self.hostid[host], self.seqno[host], "7", ("p",), seconds > 0, seconds, 1, "key"),
            computer=Computer(
                self.cpid(host),
                NODES[host],
                "",
                processors,
                FPOPS,
                1e9,
                processors=processors,
                lent_memory=MEMORY[host],
                lent_disk=DISK[host] and self.free_disk(host),
            ),
            files=sorted(self.sticky[host]),
            reports=list(self.reports[host]),
            others=set(own),
        )
        self.requests.append(request)
        self.seqno[host] += self.hostid[host] > 0
        for spare in self.spares[host]:
            self.take_value(spare)
        needed = self.needed_guests()
        reply = self.server.answer(request, self.found, self.now)
        for name, job in own.items():
            if job.held and needed.get(job.held.name) == name and job.held.name in self.needed_guests():
                assert name not in reply.names("result_abort") + reply.names("result_ack")
        if lose:
            return
        if hostid := reply.value("hostid"):
            self.hostid[host], self.seqno[host] = int(hostid), 0
        assert reply.names("result_ack") == [report.name for report in request.reports]
        self.reports[host], self.spares[host] = [], []
        self.sticky[host] |= reply.sticky_files()
        self.sticky[host] -= set(reply.values("delete_file_info"))
        is_lasting = host != HOSTS - 1
        self.jobs += [
            Job(host, given, given, is_lasting) for given in given_in(reply) if given.name not in own
        ]
        for name in reply.names("result_abort"):
            self.jobs.remove(own[name])

    def cpid(self, host: int) -> str:
        return private_client.identity(f"{host} {self.starts[host]}") if NODES[host] else f"cpid{host}"

    @rule(host=SCRIPT)
    def leave(self, host: int) -> None:
        """A script leaves, and the next one starts on its node. Its messages may still be on their way."""
        blame = """
            SELECT total(errors), total(quota), (SELECT count(*) FROM workunit WHERE error_mask != 0)
            FROM host"""
        before = tuple(self.server.db.execute(blame).fetchone())
        self.server.leave(self.cpid(host), self.now)
        assert tuple(self.server.db.execute(blame).fetchone()) == before
        self.left.add(self.cpid(host))
        self.vanish(host)

    @rule(host=SCRIPT)
    def vanish(self, host: int) -> None:
        """An allocation ends without a word: by signal 9, or while the server is away."""
        self.starts[host] += 1
        self.reset(host)

    @rule(host=SCRIPT, time_left=st.sampled_from([None, 0, 5, 60, 7200]))
    def ask_as_script(self, host: int, time_left: float | None) -> None:
        assert self.server.status(self.cpid(host), self.now, time_left)["state"] in ("waiting", "joined")

    @invariant()
    def no_computer_comes_back(self) -> None:
        present = self.names_of("SELECT replace(cpid, 'replaced ', '') FROM host WHERE last_rpc >= 0")
        assert not present & self.left

    def workunit_of(self, result: Given) -> Workunit:
        return self.workunits[result.name.partition("_")[0]]

    def free_disk(self, host: int) -> float:
        """A client keeps the files that its jobs name, even if it was told to delete them."""
        named = [self.workunit_of(job.own).inputs for job in self.jobs if job.host == host]
        files = self.sticky[host] | {file.file for inputs in named for file in inputs}
        return DISK[host] - sum(DATA.get(name, 0) for name in files)

    @precondition(lambda self: self.jobs)
    @rule(data=st.data(), value=VALUE)
    def succeed(self, data: st.DataObject, value: str) -> None:
        self.end(data.draw(st.sampled_from(self.jobs)), value)

    def end(self, job: Job, value: str) -> None:
        """A job ends without contact to the project. The client uploads its result, and that of a guest."""
        self.jobs.remove(job)
        if job.held not in (None, job.own) and job.is_lasting:
            self.upload(job.held, value)
            self.spares[job.host].append(self.about(job, messages.DONE))
        files = {job.own.output: UploadedFile(1, self.upload(job.own, value).md5, False)}
        self.reports[job.host].append(ReportedResult(job.own.name, 0, 5, 1.0, 1.0, "", files))

    def upload(self, result: Given, value: str) -> Digest:
        self.first_calls.setdefault(result.output, result.first_call or 0)
        return self.found.setdefault(result.output, Digest(1, value, hashlib.sha256(value.encode()).digest()))

    @precondition(lambda self: self.jobs)
    @rule(data=st.data(), status=st.sampled_from([1, 195, -186, 203, 0]))
    def fail(self, data: st.DataObject, status: int) -> None:
        job = data.draw(st.sampled_from(self.jobs))
        self.jobs.remove(job)
        self.reports[job.host].append(ReportedResult(job.own.name, status, 3, 1.0, 1.0, "", {}))

    @precondition(lambda self: self.requests)
    @rule(data=st.data())
    def replay(self, data: st.DataObject) -> None:
        """A message is repeated, however old it is; the reply is not read."""
        self.server.answer(data.draw(st.sampled_from(self.requests)), self.found, self.now)

    @rule(host=HOST)
    def reset(self, host: int) -> None:
        """The volunteer removes the project and adds it again."""
        self.hostid[host], self.seqno[host] = 0, 0
        self.sticky[host] = set()
        self.jobs = [job for job in self.jobs if job.host != host]
        self.reports[host], self.spares[host] = [], []

    # Workers that stay.

    def workers(self) -> list[Job]:
        return [job for job in self.jobs if job.own.secret]

    @precondition(lambda self: self.workers())
    @rule(data=st.data(), value=VALUE, lose=st.booleans())
    def ask_for_guest(self, data: st.DataObject, value: str, lose: bool) -> None:
        self.deliver(data.draw(st.sampled_from(self.workers())), value, lose)

    def deliver(self, job: Job, value: str, lose: bool) -> None:
        if job.held:
            self.upload(job.held, value)
            if job.is_lasting:
                job.kept = max(job.kept, self.workunit_of(job.held).memory_bound)
        self.send(job, self.about(job, messages.DONE if job.held else "", left=100), lose)

    @precondition(lambda self: self.workers())
    @rule(data=st.data(), state=st.sampled_from([messages.RUNNING, messages.SUSPENDED]))
    def beat(self, data: st.DataObject, state: str) -> None:
        job = data.draw(st.sampled_from(self.workers()))
        if job.held == job.own and job.is_lasting:
            self.send(job, self.about(job, messages.STARTED), lose=True)
        elif job.held not in (None, job.own):
            is_needed = job.held.name in self.needed_guests()
            step = self.send(job, self.about(job, state, left=100), lose=True)
            assert step == messages.NOTHING or not is_needed

    @precondition(lambda self: self.workers())
    @rule(data=st.data(), left=st.sampled_from([0, 100]), lose=st.booleans())
    def give_back(self, data: st.DataObject, left: float, lose: bool) -> None:
        job = data.draw(st.sampled_from(self.workers()))
        if job.held != job.own:
            ask = self.about(job, messages.DROPPED if job.held else "", left)
            job.held = None
            self.send(job, ask, lose)

    def with_parts(self) -> list[Job]:
        holding = [job for job in self.workers() if job.is_lasting and job.held]
        return [job for job in holding if job.held.first_call is not None]

    @precondition(lambda self: self.with_parts())
    @rule(data=st.data(), sent=PARTS)
    def deliver_parts(self, data: st.DataObject, sent: list) -> None:
        job = data.draw(st.sampled_from(self.with_parts()))
        for part in sent:
            self.send_part(job, *part)

    def send_part(self, job: Job, skipped: int, calls: int, pieces: list[int]) -> None:
        """A part's two bytes name its calls. Pieces, and earlier parts, may be lost or repeated."""
        first = job.held.first_call + skipped
        content = bytes([first, first + calls])
        for offset in pieces:
            ask = self.about(job, messages.STARTED if job.held == job.own else messages.RUNNING, left=100)
            ask.piece = messages.Piece(content.hex(), *content, 2, offset, content[offset : offset + 1])
            self.send(job, ask, lose=True)

    @invariant()
    def the_project_has_every_call_that_is_not_made_again(self) -> None:
        rows = self.server.db.execute("""
            SELECT workunit.name, delivered, result.name, nonce
            FROM workunit LEFT JOIN result ON result.id = canonical WHERE calls > 1""")
        for name, delivered, canonical, nonce in rows.fetchall():
            contents, present = dict[str, bytes](), set[int]()
            for piece in parts.pieces(self.server.db, {name: 0}):
                contents[piece.part] = contents.get(piece.part, b"") + piece.data
                if piece.is_last:
                    first, end = contents[piece.part]
                    present.update(range(first, end))
            needed = self.first_calls[output_name(canonical, nonce, 0)] if canonical else delivered
            assert present >= set(range(needed))

    @precondition(lambda self: self.asks)
    @rule(data=st.data())
    def replay_ask(self, data: st.DataObject) -> None:
        ask = data.draw(st.sampled_from(self.asks))
        needed = self.needed_guests()
        self.server.answer_worker(ask, self.found, self.now)
        if ask.is_lasting and ask.left:  # only a sign-off concerns guests that it does not name
            self.assert_not_lost(needed.keys() - {ask.job})

    def about(self, job: Job, state: str, left: float = 0) -> Ask:
        ask = Ask(job.own.secret, job.held.name if job.held else "", state)
        ask.is_lasting, ask.left, ask.elapsed = job.is_lasting, left, 1.0
        ask.kept = job.kept
        return ask

    def send(self, job: Job, ask: Ask, lose: bool) -> str:
        """Send an ask, and obey the answer unless it is lost; return the next step."""
        self.asks.append(ask)
        started = self.names_of(f"""
            SELECT name FROM result JOIN stay USING (name, host) WHERE stay.started IS NOT NULL
                AND role != 'moved' AND host = (SELECT host FROM stay WHERE name = '{job.own.name}')""")
        step, guest = self.take_value(ask)
        # A heartbeat does take a started task from its computer if nobody needs its value.
        assert not started & self.names_of("""
            SELECT result.name FROM result JOIN workunit ON workunit.id = result.workunit
            WHERE role = 'moved' AND canonical IS NULL AND error_mask = 0""")
        if not lose:
            job.held = guest
        if not lose and self.server.allowance is not None:
            need = self.workunit_of(guest).memory_bound if guest else 0
            job.kept = job.kept if need + job.kept <= self.server.allowance else 0
        return step

    def take_value(self, ask: Ask) -> tuple[str, Given | None]:
        """Give the server an ask. If that has a value which the project needs, the value must count."""
        is_needed = ask.state == messages.DONE and ask.job in self.needed_guests()
        outputs = {name: digest for name, digest in self.found.items() if name.startswith(f"{ask.job}_r")}
        answer = self.server.answer_worker(ask, outputs, self.now)
        if is_needed:
            assert ask.job in self.names_of(f"SELECT name FROM result WHERE outcome = {Outcome.SUCCESS:d}")
        return answer

    def needed_guests(self) -> dict[str, str]:
        """Return the carriers of the guests in progress that lasting workers have for open workunits."""
        rows = self.server.db.execute(f"""
            SELECT result.name, result.stay FROM result JOIN workunit ON workunit.id = result.workunit
                JOIN stay ON stay.name = result.stay
            WHERE state = {State.IN_PROGRESS:d} AND is_lasting AND canonical IS NULL AND error_mask = 0""")
        return dict(rows.fetchall())

    def assert_not_lost(self, guests: set[str]) -> None:
        """Of these guests, a computer that is merely silent or suspended has lost none."""
        lost = f"""
            SELECT result.name FROM result JOIN workunit ON workunit.id = result.workunit
            WHERE outcome = {Outcome.DIDNT_NEED:d} AND canonical IS NULL AND error_mask = 0
                AND NOT EXISTS (SELECT 1 FROM result AS later WHERE later.workunit = result.workunit
                    AND later.id > result.id AND later.sent = {self.now})"""
        assert not guests & self.names_of(lost)

    # The server.

    @rule()
    def restart(self) -> None:
        needed = self.needed_guests()
        self.server.restart()
        # Only a running server remembers a computer that has left before its first request.
        self.left &= self.names_of("SELECT replace(cpid, 'replaced ', '') FROM host")
        self.server.look_after_stays(self.now)
        assert self.needed_guests() == needed

    @rule(seconds=st.sampled_from([40, 180]), is_restarted=st.booleans(), first=HOST)
    def be_away(self, seconds: int, is_restarted: bool, first: int) -> None:
        """The server or its network is away. Afterwards, no script counts as gone that has asked before."""
        for host in range(HOSTS):
            if NODES[host]:
                self.ask_as_script(host, None)
                self.ask(host, 0, lose=False)
        self.now += seconds
        if is_restarted:
            self.restart()
        self.ask(first, 1, lose=False)
        assert not self.server.gone(self.now) & set(self.hostid)

    @rule(seconds=st.sampled_from([1, 20, 60, 300]))
    def wait(self, seconds: int) -> None:
        needed, until = self.needed_guests(), self.now + seconds
        for _ in range(0, min(seconds, 20), 4):  # long enough to find every silent worker
            self.server.look_after_stays(self.now)
            self.now = min(until, self.now + 4)
        assert self.needed_guests() == needed
        self.now = until
        self.server.tidy(self.now)

    def names_of(self, query: str) -> set[str]:
        return {name for (name,) in self.server.db.execute(query)}

    @invariant()
    def news_never_change(self) -> None:
        news = [row[0] for row in self.server.db.execute("SELECT workunit FROM finished ORDER BY sequence")]
        assert news[: len(self.news)] == self.news
        self.news = news

    @invariant()
    def no_disk_is_overdrawn(self) -> None:
        assert all(self.free_disk(host) > 0 for host in range(HOSTS) if DISK[host])

    @rule(host=HOST)
    def let_workers_give_way(self, host: int) -> None:
        """When a computer's waiting workers have asked a few times, no guest waits for what they keep."""
        waiting = [job for job in self.workers() if job.host == host and job.held is None]
        for job in 3 * waiting:
            if job.held is None:
                self.deliver(job, "a", lose=False)
        if all(job.held is None for job in waiting):
            names = ", ".join(repr(job.own.name) for job in waiting)
            keepers = self.names_of(
                f"SELECT name FROM stay WHERE name IN ({names}) AND ended IS NULL AND kept"
            )
            claimants = self.names_of(
                f"SELECT name FROM stay WHERE name IN ({names}) AND ended IS NULL AND claim"
            )
            others = self.names_of(f"""
                SELECT name FROM stay WHERE host = {self.hostid[host]} AND name NOT IN ({names}) AND kept""")
            assert others or not claimants or not keepers - claimants

    def finish_everything(self) -> None:
        """From any state, all workunits and stays end once the computers behave."""
        for _ in range(60):
            for host in range(HOSTS):
                self.ask(host, 1e9, False)
            for job in list(self.jobs):
                self.end(job, "a")
            self.wait(50)
            left = self.names_of("SELECT name FROM workunit WHERE canonical IS NULL AND error_mask = 0")
            known = ", ".join(map(str, self.hostid))
            left |= self.names_of(f"SELECT name FROM stay WHERE host IN ({known})")
            if not left:
                return
        raise AssertionError(f"these never end: {left}")


TestHistories = History.TestCase
TestHistories.settings = settings(max_examples=rounds(30, 1000), stateful_step_count=40, deadline=None)


def test_results_that_a_computer_may_not_have_are_scanned_only_once(tmp_path: Path) -> None:
    db = database.connect(empty_project(tmp_path))
    workunits = [
        Workunit(name=f"wu{number}", inputs=(), target_nresults=2, min_quorum=2) for number in range(5000)
    ]
    with database.transaction(db):
        submission.submit(db, workunits, 0)
    statements: list[str] = []
    db.set_trace_callback(statements.append)
    scheduler = Scheduler(
        replace(SETTINGS, max_in_progress=10_000, max_results_per_rpc=100), "key", SECRET, str
    )
    base = SchedulerRequest(
        *("0" * 32, 0, 0, "7", ("p",), True, 1e9, 1.0, "key"),
        computer=Computer("cpid", "", "", 1, 1e9, 1e9),
    )
    costs = list[int]()
    for _ in range(20):
        statements.clear()
        scheduler.answer(db, replace(base, others=None, hostid=int(bool(costs))), {}, "", 0)
        costs.append(len(statements))
    assert max(costs[2:]) <= 1.2 * costs[1], "each request costs the same, however many went before"
    db.close()


def test_a_replica_without_an_eligible_computer_is_given_up() -> None:
    history = History()
    history.submit(errors=0, more=2, quorum=2, total=6)
    history.ask(host=2, lose=True, seconds=1.0)
    history.wait(seconds=300)
    history.ask(host=3, lose=False, seconds=1.0)
    history.reset(host=3)
    history.ask(host=0, lose=False, seconds=1.0)
    history.ask(host=1, lose=True, seconds=1.0)
    history.reset(host=0)
    history.wait(seconds=300)
    history.teardown()  # which checks that everything has come to an end
