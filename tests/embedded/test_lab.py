"""A lab with the settings that we ship loses next to no work, whichever of its parts fail.

PYMW_LAB_SECONDS sets about how long it runs, and PYMW_LAB_SEED its calls and faults.
"""

import json
import os
import statistics
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import psutil
import pytest
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import removal
from pymw_server.embedded.settings import Settings

from tests.embedded import lab_programs
from tests.embedded.conftest import Lab, opened
from tests.embedded.lab_faults import Faults, Program
from tests.support.soak import only_soaking
from tests.support.waiting import wait_for
from tests.worker.job import processes_in

pytestmark = only_soaking("real clients for half an hour")

SECONDS = float(os.environ.get("PYMW_LAB_SECONDS", "1800"))
SEED = int(os.environ.get("PYMW_LAB_SEED", "0"))
CLIENTS, PROCESSORS = 3, 2
# Seconds of work for each program. Faults leave the processors about two thirds of their time.
WORK = SECONDS * CLIENTS * PROCESSORS * 2 / 3 / len(lab_programs.KINDS)
LIMIT = 2 * SECONDS + 600  # seconds until the programs have ended, on a busy machine
TIDY = Settings.stay_seconds + 180  # seconds until nothing is left: workers first stay for a next program
MOST_IN_VAIN = 0.05
MOST_GROWTH = 1.05  # of the server's memory, in the last quarter of its last life


@contextmanager
def counting_steps(lab: Lab) -> Iterator[Path]:
    """Yield a folder with a link to each file of steps that tasks write, which outlasts the task's slot."""
    links, stopping = lab.folder / "steps", threading.Event()
    links.mkdir()

    def watch() -> None:
        while not stopping.wait(lab_programs.STEP):
            for client in lab.clients:
                for folder, _, files in os.walk(client.folder / "slots"):
                    for name in (name for name in files if name.startswith("steps_")):
                        with suppress(FileExistsError, FileNotFoundError):
                            os.link(Path(folder, name), links / name)

    thread = threading.Thread(target=watch)
    thread.start()
    try:
        yield links
    finally:
        stopping.set()
        thread.join()


def run_under_faults(lab: Lab, programs: list[Program], faults: Faults) -> list[int]:
    """Return when the programs have ended, with the server's memory at each look since it is spared."""
    began, memory = time.monotonic(), []

    def have_ended() -> bool:
        faults.spares_server = time.monotonic() - began > SECONDS / 2
        faults.advance()
        if faults.spares_server and lab.server.pid:
            memory.append(psutil.Process(lab.server.pid).memory_info().rss)
        return sum(program.has_ended() for program in programs) == len(programs)

    wait_for(have_ended, "both programs to end", LIMIT, lab.tell)
    faults.repair_all()
    return memory


def check_values(program: Program) -> list[float]:
    """Each value is right, comes once in each start of the program, and is always from the same execution.

    Returns the Unix times at which a start of the program had all of them.
    """
    expected = {name: sum(range(steps)) for name, steps, _ in lab_programs.calls(program.kind, WORK, SEED)}
    executions, complete = defaultdict(set), []
    for path in program.folder.glob("values_*"):
        values = [json.loads(line) for line in path.read_text().splitlines()]
        assert len({name for name, _, _ in values}) == len(values)
        if len(values) == len(expected):
            complete.append(path.stat().st_mtime)
        for name, value, execution in values:
            assert value == expected[name]
            executions[name].add(execution)
    assert complete
    assert [name for name, marks in executions.items() if len(marks) > 1] == []
    return complete


def part_in_vain(links: Path) -> float:
    """Return the part of all steps that no value needed."""
    taken = Counter[str]()
    for path in links.iterdir():
        taken[path.name.split("_")[1]] += path.stat().st_size
    needed = {
        name: steps for kind in lab_programs.KINDS for name, steps, _ in lab_programs.calls(kind, WORK, SEED)
    }
    unseen, in_vain = Counter(needed) - taken, taken - Counter(needed)
    assert unseen.total() < 0.01 * taken.total(), "the lab has not seen the tasks' steps"
    print("the most steps in vain:", [(name, steps, needed[name]) for name, steps in in_vain.most_common(10)])
    return in_vain.total() / taken.total()


def remove_orphaned_files(lab: Lab) -> None:
    """Do what the server does days later. A program that is killed while it forgets its jobs leaves some."""
    layout, later = Layout(lab.project.folder), time.time() + 3 * 86_400
    with lab.project._reading() as db:
        for number in range(removal.FOLDERS):
            removal.remove_left_files(db, layout, number, later)


def leftovers(lab: Lab) -> list[object]:
    """Return what the project and the clients still have of the programs. Inputs are kept for an hour."""
    with lab.project._reading() as db:
        tables = ("workunit", "result", "message", "pause", "stay")
        found = [table for table in tables if db.execute(f"SELECT 1 FROM {table}").fetchone()]
    found += [path for path in (lab.project.folder / "upload").rglob("*") if path.is_file()]
    for client in lab.clients:
        found += client.folder.glob("slots/*/*")
        found += processes_in(client.folder / "slots")
        found += [line for line in client.tasks().splitlines() if line.strip().startswith("name:")]
    return found


@pytest.mark.timeout(LIMIT + TIDY + 420)
def test_a_lab_under_faults(boinc_client, packages, tmp_path, held):
    with ExitStack() as stack:
        lab = stack.enter_context(
            opened(tmp_path, packages, signed=True, next_rpc_delay=Settings.next_rpc_delay)
        )
        for _ in range(CLIENTS):
            lab.add_client(PROCESSORS)
        links = stack.enter_context(counting_steps(lab))
        programs = [
            Program(kind, lab.project.folder, tmp_path / kind, WORK, SEED) for kind in lab_programs.KINDS
        ]
        began = time.time()
        for program in programs:
            stack.callback(program.kill)
            program.start()
        faults = Faults(lab, programs, SEED, SECONDS)
        memory = run_under_faults(lab, programs, faults)
        in_vain, quarter = part_in_vain(links), len(memory) // 4
        before, after = (
            statistics.median(memory[2 * quarter : 3 * quarter]),
            statistics.median(memory[-quarter:]),
        )
        print(
            f"in vain: {in_vain:.1%}; the server's memory: {before / 1e6:.1f} MB, then {after / 1e6:.1f} MB"
        )
        completions = [check_values(program) for program in programs]
        last_value = max(map(min, completions)) - began
        without_faults = WORK * len(programs) / (CLIENTS * PROCESSORS)
        print(f"the last value came after {last_value:.0f} s; the calls alone take {without_faults:.0f} s")
        print(f"that was {began + last_value - faults.last:.0f} s after the last fault began")
        if any(len(times) > 1 for times in completions):  # a program was killed after its last value
            remove_orphaned_files(lab)
        wait_for(lambda: not leftovers(lab), "nothing to be left", TIDY, lambda: leftovers(lab))
    assert in_vain <= MOST_IN_VAIN
    assert after <= MOST_GROWTH * before
    held("faults in a lab of real clients", faults.counts.total())
