"""Programs share the processors equally, priority orders a program's tasks, and no task waits for ever."""

import random
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from pymw.boinc.protocol.jobs import Input, Workunit, output_name
from pymw_server.embedded.records import database, programs, submission
from pymw_server.embedded.scheduling.work_choice import Assignment, MakeWay

from tests.embedded.computers import Bench, Client, opened
from tests.embedded.simulation import Model, Simulation
from tests.support.soak import more

pytestmark = pytest.mark.slow


@pytest.fixture
def bench(tmp_path: Path) -> Iterator[Bench]:
    with opened(tmp_path) as created:
        yield created


def narrow(workunit, version) -> bool:
    """What fits into a stay on one processor."""
    return workunit.cores == 1


def name_of(guest: object) -> str:
    assert isinstance(guest, Assignment), guest
    return guest.workunit.name


@pytest.mark.usual
def test_a_colleague_s_call_is_the_next_guest(bench: Bench) -> None:
    client = bench.client(2)
    bench.submit("sweep", 500, seconds=None)
    assert [name_of(bench.next_guest(client, "stay", narrow)) for _ in range(2)] == ["sweep_1", "sweep_2"]
    bench.submit("colleague", seconds=None)
    guests = [name_of(bench.next_guest(client, "stay", narrow)) for _ in range(2)]
    assert guests == ["colleague_1", "sweep_3"]


def test_a_client_gives_its_queue_back_for_a_colleague_s_call(bench: Bench) -> None:
    client = bench.client()
    bench.submit("sweep", 300, seconds=5, max_total_results=1)
    bench.run(client, 30, lambda name: 5)
    assert len(client.tasks) > 20
    bench.submit("colleague", seconds=5)
    order = bench.run(client, 300, lambda name: 5)
    assert order.index("colleague_1") <= 5, "only what lasts until its next request comes first"
    assert len(set(order)) == len(order) == 271, "a task that was given back has used up no attempt"
    assert bench.db.execute("SELECT errors FROM host").fetchone()[0] == 0


def test_tasks_with_effects_are_not_fetched_ahead_instead_of_being_given_back(bench: Bench) -> None:
    client = bench.client()
    bench.submit("mail", 50, seconds=5, network=True)
    held = bench.ask(client)
    bench.submit("colleague", seconds=5)
    bench.ask(client)
    assert set(client.tasks) == set(held) and len(held) <= 5


@pytest.mark.usual
def test_priority_orders_a_program_s_tasks_but_not_the_programs(bench: Bench) -> None:
    client = bench.client()
    bench.submit("a", 20, seconds=300)
    bench.ask(client)
    running = client.running[0].removesuffix("_0")
    bench.submit("a", 2, seconds=300, priority=1.5)
    bench.submit("a", 1, seconds=300, priority=9)
    bench.submit("b", 20, seconds=300, priority=-1)
    order = bench.run(client, 10, lambda name: 300)
    assert [job for job in order if job.startswith("a")][:4] == [running, "a_23", "a_21", "a_22"]
    assert Counter(job[0] for job in order) == {"a": 5, "b": 5}


def test_urgent_tasks_go_first_even_if_a_client_could_fetch_all_at_once(bench: Bench) -> None:
    bench.submit("a", 3, seconds=300, priority=1)
    bench.submit("a", 20, seconds=300)
    assert bench.run(bench.client(), 4, lambda name: 300) == ["a_1", "a_2", "a_3", "a_4"]


@pytest.mark.parametrize("seed", [0, *more(*range(1, 20))])
def test_guests_come_in_the_order_of_a_sorted_list(bench: Bench, seed: int) -> None:
    """Also on a computer that skips some tasks, and so has a position in the queue."""
    chance, client = random.Random(seed), bench.client(lent_memory=1e9)
    waiting: list[tuple[int, int]] = []
    for number in range(1, 150):
        priority, is_too_large = chance.randint(-2, 2), chance.random() < 0.4
        bench.submit("a", priority=priority, memory_bound=2e9 if is_too_large else 1e8)
        if not is_too_large:
            waiting = sorted([*waiting, (-priority, number)])
        if number % 10 == 0:
            bench.db.execute("UPDATE host SET sent_that_day = 0")
        while chance.random() < 0.4:
            guest = bench.next_guest(client, "stay", narrow)
            assert (guest and name_of(guest)) == (f"a_{waiting.pop(0)[1]}" if waiting else None)


def test_a_program_neither_saves_up_turns_nor_pays_for_its_time_alone(bench: Bench) -> None:
    client = bench.client()
    bench.submit("early", 1, seconds=300)
    bench.submit("sweep", 60, seconds=300)
    bench.run(client, 30, lambda name: 300)
    bench.submit("early", 20, seconds=300)
    bench.submit("late", 20, seconds=300)
    turns = Counter(job.partition("_")[0] for job in bench.run(client, 12, lambda name: 300))
    assert all(3 <= count <= 5 for count in turns.values()) and len(turns) == 3, turns


@pytest.mark.parametrize("at_once", [1, 4])
def test_a_series_of_new_programs_overtakes_nobody_for_ever(bench: Bench, at_once: int) -> None:
    """As with `xargs -P`, the next program starts when one has got its only value."""
    client, order = bench.client(), list[str]()
    names = (f"new{number:02d}" for number in range(100))
    bench.submit("sweep", 100, seconds=30)
    bench.run(client, 1, lambda name: 30)
    for _ in range(at_once):
        bench.submit(next(names), seconds=30)
    for _ in range(40):
        bench.ask(client, free_processors=1 - len(client.tasks))
        (result,) = client.running
        bench.now += 30
        client.end(result, 30)
        order.append(result.partition("_")[0])
        if order[-1] != "sweep":
            bench.submit(next(names), seconds=30)
    assert order[20:].count("sweep") == pytest.approx(20 / (at_once + 1), abs=1)
    served = [program for program in order if program != "sweep"]
    assert served == [f"new{number:02d}" for number in range(len(served))]


def test_a_series_of_new_programs_does_not_hold_back_a_task_with_two_cores(bench: Bench) -> None:
    client, answers = bench.client(2), []
    bench.submit("wide", cores=2)
    for number in range(10):
        bench.submit(f"new{number}", seconds=5)
        answers.append(type(bench.next_guest(client, "stay", narrow)))
        bench.now += 5
    assert MakeWay in answers


@pytest.mark.parametrize("seed", [0, *more(1, 2, 3)])
@pytest.mark.parametrize("can_stay", [True, *more(False)])
def test_programs_with_unlike_tasks_get_equal_shares(tmp_path: Path, can_stay: bool, seed: int) -> None:
    """No program states its run times. What counts is the work done while all have more."""
    chance = random.Random(seed)
    lengths = {
        "short": [15.0] * 400,
        "mixed": [min(200, 40 * chance.lognormvariate(0, 1)) for _ in range(110)],
        "long": [150.0] * 40,
    }
    names = [program for program, sizes in lengths.items() for _ in sizes]
    sizes = [size for of_program in lengths.values() for size in of_program]
    models = [Model(processors=processors) for processors in (1, 3)]
    settings = {} if can_stay else {"stay_seconds": 0}  # as for workers behind a firewall
    run = Simulation(tmp_path, models, is_checked=False, **settings).run(sizes, names)
    done = Counter[str]()
    for _, program, size in sorted(zip(run.ends, names, sizes, strict=True)):
        done[program] += size
        if done[program] > 4000:
            break
    assert list(done.values()) == pytest.approx([done.total() / 3] * 3, rel=0.1)
    assert bool(run.guests) == can_stay and run.waste < 0.01


def test_long_tasks_of_unknown_length_get_half_of_the_processors(bench: Bench) -> None:
    """No report ever shows what they cost."""
    client = bench.client(8)
    bench.submit("long", 50, seconds=None)
    bench.submit("short", 600, seconds=10)
    for _ in range(80):
        bench.ask(client)
        bench.now += 10
        for name in client.running:
            if name.startswith("short"):
                client.end(name, 10)
    assert sum(name.startswith("long") for name in client.tasks) in (4, 5)


def test_tasks_that_a_computer_cannot_run_hide_no_other_program(bench: Bench) -> None:
    client = bench.client(lent_memory=1e9)
    bench.submit("large", 2500, memory_bound=2e9)
    bench.submit("small")
    assert bench.ask(client) == ["small_1_0"]


def test_a_task_with_two_cores_has_two_stays_of_one_computer_end(bench: Bench) -> None:
    first, second = bench.client(4), bench.client(4)
    bench.submit("a", cores=2)
    bench.submit("a", 40)
    assert isinstance(bench.next_guest(first, "one", narrow), MakeWay)
    assert name_of(bench.next_guest(second, "other", narrow)) == "a_2"
    assert bench.ask(first, free_processors=1) == [], "the free processor is kept for it"
    assert isinstance(bench.next_guest(first, "two", narrow), MakeWay)
    assert name_of(bench.next_guest(first, "three", narrow)) == "a_3"
    assert bench.ask(first, free_processors=2) == ["a_1_0"]


def test_another_computer_makes_room_if_the_first_takes_long(bench: Bench) -> None:
    first, second = bench.client(2), bench.client(2)
    bench.submit("a", cores=2)
    bench.submit("a", 40)
    assert isinstance(bench.next_guest(first, "one", narrow), MakeWay)
    bench.now += 25
    assert isinstance(bench.next_guest(second, "other", narrow), MakeWay)


HOUR = 3600.0


class Computers:
    """Computers with four processors, whose tasks take the seconds that `length` gives for their programs.

    Attributes:
        kind: Who asks for tasks: a "queueing" client, a client whose workers could stay, or such a "worker".
        starts: When each job was sent, in seconds from the beginning.
    """

    def __init__(self, bench: Bench, kind: str, length: Callable[[str], float], count: int = 1) -> None:
        self.bench, self.kind, self.length = bench, kind, length
        self.clients = [bench.client(4) for _ in range(count)]
        self.starts: dict[str, float] = {}
        self._began = bench.now

    def run(self, seconds: float, step: float) -> None:
        for _ in range(round(seconds / step)):
            for client in self.clients:
                self._ask(client)
            self.bench.now += step

    def busy(self, client: Client) -> int:
        return sum(4 if name.startswith("wide") else 1 for name in client.tasks)

    def _ask(self, client: Client) -> None:
        bench, now = self.bench, self.bench.now - self._began
        for name in list(client.tasks):
            length = self.length(name.partition("_")[0])
            if now >= self.starts[name] + length:
                client.end(name, length)
        if self.kind == "queueing":
            bench.ask(client)
        elif self.kind == "client" or self._ends_a_stay(client):
            bench.ask(client, free_processors=4 - self.busy(client))
        for name in client.tasks:
            self.starts.setdefault(name, now)

    def _ends_a_stay(self, client: Client) -> bool:
        """Let the idle workers ask. For brevity, the client reports their guests."""
        self.bench.ask(client, wants_work=False)
        for _ in range(4 - self.busy(client)):
            guest = self.bench.next_guest(client, "stay", narrow)
            if not isinstance(guest, Assignment):
                return guest is not None
            client.tasks[guest.name] = output_name(guest.name, guest.nonce, 0)
        return False

    def started(self, program: str) -> int:
        return sum(name.startswith(program) for name in self.starts)


def long_or_short(program: str) -> float:
    return 10 * HOUR if program.startswith("long") else 1.0


@pytest.mark.parametrize("is_stated", [True, False])
@pytest.mark.parametrize("kind", ["queueing", "client", "worker"])
def test_short_tasks_fill_the_gap_before_a_wide_one(bench: Bench, kind: str, is_stated: bool) -> None:
    lab, stated = Computers(bench, kind, long_or_short), lambda seconds: seconds if is_stated else None
    bench.submit("long", seconds=stated(10 * HOUR))
    lab.run(10, step=10)
    bench.submit("wide", cores=4)
    bench.submit("long", 3, seconds=stated(10 * HOUR))
    bench.submit("short", 50, seconds=stated(1))
    lab.run(240, step=10)
    assert (lab.started("short"), lab.started("long"), lab.started("wide")) == (50, 1, 0)
    lab.run(11 * HOUR, step=HOUR)
    assert lab.starts["wide_1_0"] < 10.1 * HOUR


@pytest.mark.parametrize("kind", ["client", "worker"])
def test_only_one_computer_idles_for_a_wide_task(bench: Bench, kind: str) -> None:
    lab = Computers(bench, kind, long_or_short, count=3)
    for client in lab.clients:
        bench.submit("long", seconds=10 * HOUR)
        lab.starts[bench.ask(client)[0]] = 0
    bench.submit("wide", cores=4)
    lab.run(90, step=30)
    bench.submit("long", 30, seconds=10 * HOUR)
    lab.run(90, step=30)
    assert sorted(map(lab.busy, lab.clients)) == [1, 4, 4]


def test_a_computer_that_has_room_much_sooner_waits_instead(bench: Bench) -> None:
    first, second = bench.client(2), bench.client(2)
    for client, seconds in ((first, 10 * HOUR), (second, 600)):
        bench.submit("a", seconds=seconds)
        assert bench.ask(client, free_processors=2)
    bench.submit("a", cores=2)
    bench.submit("a", 20, seconds=20 * HOUR)
    assert [len(bench.ask(client, free_processors=1)) for client in (first, second, first)] == [0, 0, 1]


@pytest.mark.parametrize("stated", [None, 1.0])
@pytest.mark.parametrize("kind", ["client", "worker"])
def test_tasks_that_only_seem_short_do_not_delay_a_wide_one_for_ever(
    bench: Bench, kind: str, stated: float | None
) -> None:
    lab = Computers(bench, kind, long_or_short)
    for number in range(16):
        bench.submit(f"long{number}", seconds=stated)
        lab.run(4 * HOUR, step=2 * HOUR)
        if number == 0:
            bench.submit("wide", cores=4)
    assert lab.started("wide") == 1


def test_no_stay_ends_for_a_task_that_its_computer_cannot_run(bench: Bench) -> None:
    client = bench.client(2)
    bench.submit("a", cores=4)
    bench.submit("a")
    assert name_of(bench.next_guest(client, "stay", narrow)) == "a_2"


def test_a_stay_ends_for_another_program_only_when_that_has_fallen_behind(bench: Bench) -> None:
    """Otherwise programs that cannot share a stay would end one after every task."""
    client = bench.client(2)
    bench.submit("own", 40, seconds=2)
    bench.submit("other", 40, seconds=2)
    answers = [bench.next_guest(client, "stay", lambda job, _: job.name.startswith("own")) for _ in range(9)]
    assert [type(answer) for answer in answers].index(MakeWay) in (5, 6)
    assert sum(isinstance(answer, MakeWay) for answer in answers) == 1
    assert bench.ask(client, free_processors=1) == ["other_1_0"]


def test_a_task_with_large_inputs_is_not_overtaken_by_small_ones(bench: Bench) -> None:
    client = bench.client()
    bench.submit("a", 2)
    with database.transaction(bench.db):
        bench.db.execute("INSERT INTO input_file (name, nbytes, md5, created) VALUES ('photo', 9e7, '', 0)")
        job = Workunit(name="a_0", inputs=(Input("photo", "photo"),), function="f")
        submission.submit(bench.db, [job], bench.now)
    bench.submit("a", 50)
    assert bench.ask(client) == ["a_1_0", "a_2_0"]
    client.end(*client.running)
    assert bench.ask(client)[0] == "a_0_0"


def test_the_tasks_of_a_killed_program_come_last_unless_it_has_a_run(bench: Bench) -> None:
    client = bench.client()
    bench.submit("killed", 3, seconds=300, is_transient=True)
    bench.submit("with-run", 2, seconds=300)
    bench.now += programs.LEASE_SECONDS + 1
    bench.ask(client, wants_work=False)
    assert "its program no longer waits for it" in bench.why("killed_1").text
    assert bench.run(client, 2, lambda name: 300) == ["with-run_1", "with-run_2"]
    programs.renew_lease(bench.db, "killed", bench.now)
    assert "its program no longer waits for it" not in bench.why("killed_3").text
    bench.now += programs.LEASE_SECONDS + 1
    assert len(bench.ask(client)) == 3


def test_the_reason_names_what_is_ahead(bench: Bench) -> None:
    client = bench.client()
    bench.submit("pymw_sweep_0123456789ab", 1, seconds=300)
    bench.ask(client)
    bench.submit("mine", priority=1)
    bench.submit("mine")
    assert bench.why("mine_1").text == "it waits for its turn, behind tasks of the program sweep"
    assert "this program's tasks with a higher priority and tasks of the" in bench.why("mine_2").text


def test_a_program_whose_tasks_fit_no_computer_is_not_ahead(bench: Bench) -> None:
    bench.ask(bench.client(), wants_work=False)
    bench.submit("pymw_huge_0123456789ab", 3, memory_bound=1e15)
    bench.submit("mine")
    assert bench.why("mine_1").text == "a computer gets it when it has room for it"
    bench.submit("pymw_huge_0123456789ab")
    assert bench.why("mine_1").text == "it waits for its turn, behind tasks of the program huge"


@pytest.mark.parametrize("waiting", [3000, *more(100_000)])
def test_a_request_costs_no_more_with_a_long_queue(tmp_path: Path, waiting: int) -> None:
    """It counts the steps of SQLite's virtual machine, of which each row that is read takes several."""

    def steps(count: int) -> int:
        (folder := tmp_path / str(count)).mkdir()
        with opened(folder) as bench:
            client = bench.client(2)
            bench.submit("a", count // 2)
            bench.submit("b", count // 2, priority=1)
            bench.submit("b", 10, priority=2, memory_bound=1e12)
            counted = []
            bench.db.set_progress_handler(lambda: counted.append(1), 10)
            assert bench.ask(client) and bench.next_guest(client, "stay", narrow)
            return len(counted)

    assert steps(waiting) <= 1.02 * steps(200)
