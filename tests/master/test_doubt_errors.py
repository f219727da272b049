"""A call that is known to differ from the program's own raises DoubtError, and honest calls do not."""

import multiprocessing
import random
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from time import time
from types import SimpleNamespace

import numpy as np
import pymw
import pytest
from pymw.dispatching.proven_doubts import ProvenDoubts
from pymw.files.returning import file_report
from pymw.runs.again import Again
from pymw.runs.table import Table
from pymw.tasks import findings, shared_texts, wrong_values
from pymw.tasks.ending import VALUE, Ending
from pymw.tasks.options import Options
from pymw.tasks.reasons import Cause, Reason
from pymw_worker.files import lookup_purpose
from pymw_worker.formats import input_list
from pymw_worker.task_api import call_findings
from pymw_worker.task_process import call_checks

pytestmark = [pytest.mark.moderate, pytest.mark.filterwarnings("ignore:.* uses a random generator")]

SOON = 120
FIRST_NUMBER = random.Random(1).random()


@pytest.fixture(scope="module", params=["multicore", pytest.param("generic", marks=pytest.mark.slow)])
def master(request):
    with pymw.Master(request.param, max_workers=1, progress=False) as made:
        yield made


def script(source, **variables):
    """Return the function `call` of a script with these variables."""
    names = {"__name__": "__main__", **variables}
    exec(source, names)
    return names["call"]


def drawing():
    return script("def call(_=None): return rng.random()", rng=random.Random(1))


def outcomes(futures):
    return [future.exception(SOON) or future.result() for future in futures]


def are_errors(outcomes, words):
    return [type(outcome) is pymw.DoubtError and words in str(outcome) for outcome in outcomes]


@pytest.mark.parametrize("chunksize", [None, 3])
def test_each_call_of_a_map_raises_if_it_draws_from_a_copy(master, chunksize):
    errors = list(master.map(drawing(), range(5), chunksize=chunksize, errors="return"))
    assert are_errors(errors, "a random generator") == [True] * 5
    assert all(type(error.value) is float for error in errors)


def test_a_generator_raises_from_the_second_submit_on_and_is_not_retried(master):
    call = script("def call(): return [rng.random()]", rng=random.Random(2))
    futures = [master.options(retries=2).submit(call) for _ in range(3)]
    first, *others = outcomes(futures)
    assert first == [random.Random(2).random()]
    assert are_errors(others, "rng.spawn") == [True, True]
    assert [future.attempts for future in futures] == [1, 1, 1]


def drawing_from_one_of(count):
    rngs = [random.Random(seed) for seed in range(count)]
    return script("def call(n): return rngs[n].random()", rngs=rngs)


@pytest.mark.parametrize("chunksize", [None, 3])
def test_calls_may_each_draw_from_their_own_generator_in_a_list(master, chunksize):
    call = drawing_from_one_of(8)
    values = list(master.map(call, range(6), chunksize=chunksize))
    values += outcomes([master.submit(call, number) for number in (6, 7)])
    assert values == [random.Random(seed).random() for seed in range(8)]
    assert are_errors(outcomes([master.submit(call, 0)]), "through the function. Tasks") == [True]


@pytest.mark.parametrize("chunksize", [None, 3])
def test_calls_that_draw_from_the_same_generator_in_a_list_raise(master, chunksize):
    got = list(master.map(drawing_from_one_of(4), [0, 1, 1], chunksize=chunksize, errors="return"))
    assert got[0] == random.Random(0).random()
    assert any(are_errors(got[1:], "a random generator"))


@pytest.mark.slow
def test_a_run_remembers_which_generators_of_a_list_its_calls_have_drawn_from(tmp_path):
    source, seeds = "def call(n): return rngs[n % 3].random()", range(3)
    for numbers, expected in ([0], [False]), ([0, 1, 3], [False, False, True]):
        call = script(source, rngs=list(map(random.Random, seeds)))
        with pymw.Master(1, run=tmp_path / "run") as master:
            got = [outcomes([master.submit(call, number)])[0] for number in numbers]
        assert are_errors(got, "a random generator") == expected


def test_equal_generators_that_the_program_creates_on_purpose_do_not_raise(master):
    class Model:
        def __init__(self):
            self.generator = random.Random(1)

        def fit(self):
            return self.generator.random()

    assert outcomes([master.submit(Model().fit) for _ in range(3)]) == [FIRST_NUMBER] * 3


def test_a_write_to_a_copy_of_shared_memory_raises(master):
    call = script("def call(n):\n if n: shared[n] = 1\n return n", shared=multiprocessing.RawArray("i", 3))
    read, *written = outcomes([master.submit(call, number) for number in range(3)])
    assert read == 0
    assert are_errors(written, "in shared memory") == [True, True]
    assert [error.value for error in written] == [1, 2]


def test_writes_to_a_memmap_arrive_from_own_cores(tmp_path):
    whole = np.memmap(tmp_path / "results", "i8", "w+", shape=4)
    call = script("def call(n, view): whole[n] = view[n] = n + 1", whole=whole)
    with pymw.Master(1) as master:
        list(master.map(call, range(2), [np.asarray(whole)[2:]] * 2))
    assert whole.tolist() == [1, 2, 1, 2]


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux lists the files of mappings")
@pytest.mark.parametrize("keeps_backup", [False, True])
def test_a_memmap_keeps_its_numbers_when_another_file_has_taken_its_name(master, tmp_path, keeps_backup):
    path = tmp_path / "state.npy"
    np.save(path, np.ones(4))
    old = np.load(path, mmap_mode="r")
    assert master.submit(sum, old).result(SOON) == 4
    if keeps_backup:
        path.rename(tmp_path / "backup.npy")
    np.save(tmp_path / "next.npy", np.zeros(4))
    (tmp_path / "next.npy").replace(path)
    assert master.submit(sum, old).result(SOON) == 4


def test_a_check_that_has_no_time_is_made_before_the_values_leave(monkeypatch):
    reported = []
    monkeypatch.setattr(call_checks, "_process", call_checks._Process())
    monkeypatch.setattr(call_checks, "_FREE_SECONDS", -100.0)
    monkeypatch.setattr(call_checks, "report", lambda *finding: reported.append(finding[:2]))
    array = np.zeros(2)
    call_checks.watch([call_checks.SharedArray("array", array)])
    array[0] = 1
    call_checks.FunctionChecks().report_proven({"array"})
    assert reported == [(call_checks.SHARED_ARRAY, "array")]
    call_checks.begin_sharing()
    array[1] = 1
    call_checks.FunctionChecks().report_proven({"array"})
    assert len(reported) == 1
    call_checks.end_sharing()
    assert len(reported) == 2


@pytest.mark.slow
def test_a_run_raises_again_without_computing_unless_it_is_told_to_warn(tmp_path, caplog):
    folder, values = tmp_path / "run", []
    for doubts in ("raise", "raise", "warn", "raise"):
        with pymw.Master(1, run=folder, doubts=doubts) as master:
            got = list(master.map(drawing(), range(2), errors="return"))
        assert are_errors(got, "a random generator") == [doubts == "raise"] * 2
        assert ("a random generator" in caplog.text) == (doubts == "warn")
        caplog.clear()
        values.append([getattr(each, "value", each) for each in got])
    assert values == [values[0]] * 4
    saved = pymw.load_run(folder)
    assert [(task.state, task.attempts) for task in saved] == [("failed", 1)] * 2
    assert [task.exception.value for task in saved] == values[0]
    with closing(Again(pymw.MulticoreInterface(1), folder)) as again:
        assert again.submit_failed() == []


@pytest.mark.slow
def test_a_saved_call_s_numbers_count_when_a_later_start_draws_them_again(tmp_path):
    with pymw.Master(1, run=tmp_path / "run") as master:
        assert master.submit(drawing(), 0).result(SOON) == FIRST_NUMBER
    with pymw.Master(1, run=tmp_path / "run") as master:
        call = drawing()
        assert master.submit(call, 0).result(SOON) == FIRST_NUMBER
        assert are_errors(outcomes([master.submit(call, 1)]), "a random generator") == [True]


def test_a_saved_call_is_computed_again_only_if_all_its_causes_are_cured():
    proven = ProvenDoubts(SimpleNamespace(in_process=False, in_place=True), None, None)
    task, end = SimpleNamespace(options=Options(), writes=None), Ending(VALUE)
    cured, lasting = Reason(Cause.LOOKUP, "missed a file"), Reason(Cause.GENERATOR, "drew numbers")
    wrong_values.note(end, [cured], None)
    assert proven.of_saved(task, end) is None
    wrong_values.note(end, [cured, lasting], None)
    assert proven.of_saved(task, end) == [cured, lasting]


@pytest.mark.slow
def test_left_files_raise_until_the_option_outputs_says_what_they_are(tmp_path, monkeypatch, caplog):
    monkeypatch.chdir(tmp_path)
    call = script("def call(): return open('result.txt', 'w').write('123')")
    with pymw.Master("generic", max_workers=1, run="./run") as master:
        error = master.submit(call).exception(SOON)
    assert are_errors([error], "wrote result.txt") == [True]
    assert error.value == 3
    with pymw.Master("generic", max_workers=1, run="./run", outputs=False) as master:
        assert master.submit(call).result(SOON) == 3
    assert [(task.state, task.attempts) for task in pymw.load_run("./run")] == [("finished", 1)]
    assert "result.txt" not in caplog.text
    with pymw.Master("generic", max_workers=1, outputs="*.csv") as master:
        assert master.submit(call).result(SOON) == 3


@pytest.mark.slow
def test_the_advice_for_a_map_s_scratch_files_gives_each_call_its_own(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    call = script("def call(n): print(n, file=open('trace', 'a'), flush=True); return open('trace').read()")
    with pymw.Master("generic") as master:
        with pytest.raises(pymw.DoubtError, match="outputs=False, and also fresh=True"):
            list(master.map(call, range(8)))
        advised = master.options(outputs=False, fresh=True)
        assert list(advised.map(call, range(8))) == [f"{n}\n" for n in range(8)]


NESTED = """
import os, sys, pymw
from concurrent.futures import ThreadPoolExecutor
def look(name): return os.path.exists(name + ".cfg")
def call(name):
    with ThreadPoolExecutor(1) as threads, pymw.Master(threads) as inner:
        return inner.submit(look, name).result()
with pymw.Master(sys.argv[1], max_workers=1, files=["sent.txt"]) as master:
    master.submit(call, "a").result()
"""


@pytest.mark.slow
@pytest.mark.parametrize("interface", ["multicore", "generic"])
def test_a_lookup_counts_in_a_thread_that_a_call_runs_through_pymw(tmp_path, interface):
    (tmp_path / "a.cfg").touch()
    (tmp_path / "sent.txt").touch()
    (tmp_path / "main.py").write_text(NESTED)
    command = [sys.executable, "main.py", interface]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=SOON, check=False)
    assert "DoubtError: call has looked in vain for a.cfg" in done.stderr


@pytest.mark.slow
def test_a_run_remembers_which_calls_of_a_chunk_have_raised(tmp_path):
    outcomes_of_starts = []
    for _ in range(2):
        call = script("def call(n): return n == 1 and rng.random(), time()", rng=random.Random(1), time=time)
        with pymw.Master(1, run=tmp_path / "run") as master:
            got = list(master.map(call, range(3), chunksize=3, errors="return"))
        assert are_errors(got, "a random generator") == [False, True, False]
        outcomes_of_starts.append([getattr(each, "value", each) for each in got])
    assert outcomes_of_starts[0] == outcomes_of_starts[1]
    (chunk,) = Table(tmp_path / "run").tasks()
    assert [call.state for call in chunk.calls] == ["finished", "failed", "finished"]


@pytest.mark.slow
def test_an_input_counts_as_left_only_if_its_contents_have_changed(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("in.txt").write_text("500")
    call = script("def call(text): Path('in.txt').write_text(text)", Path=Path)
    with pymw.Master("generic", max_workers=1, files=["in.txt"]) as master:
        got = outcomes([master.submit(call, text) for text in ("500", "600")])
    assert are_errors(got, "wrote in.txt") == [False, True]


@pytest.mark.slow
def test_a_file_that_another_call_has_made_meanwhile_was_not_withheld(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    call = script("def call(): return Path('made').exists() or Path('made').write_text('1')", Path=Path)
    with pymw.Master("generic", max_workers=1, outputs="made", in_place=True) as master:
        before = time()
        assert master.submit(call).result(SOON) == 1
        later = master.submit(call)
        assert are_errors(outcomes([later]), "in vain for made") == [True]
        differences = later.owner._differences
        report = file_report.read("pymw: file: sought 0 made\npymw: file: updated 0 made\n", {})
        later.submitted = before
        assert differences.needed(later, report) == []


@pytest.mark.parametrize("seed", range(20))
def test_each_call_gets_its_own_findings_whenever_it_arrives(seed):
    chance, written, found = random.Random(seed), [], []
    lines = {f"pymw: file: sought 0 {name}\n": chance.choice([0.02, 0.3, 1]) for name in "abc"}
    with closing(call_findings.CallFindings(written.extend)) as calls:
        present = set()
        for position in range(100):
            present = present ^ {line for line, rate in lines.items() if chance.random() < rate}
            found.append(present)
            calls.save(position, dict.fromkeys(present, position))
            of_job = findings.separate("".join(written) or "pymw")[1] or findings.Findings()
            for earlier in {position, chance.randint(0, position)}:
                assert set(of_job.ranges.of_call(earlier).splitlines(True)) == found[earlier]
    assert of_job.take() == ""


def test_findings_for_all_calls_of_a_job_are_not_copied_without_end(monkeypatch):
    monkeypatch.setattr(shared_texts, "ROOM", 10_000)
    lines = [f"pymw: in calls 0-: pymw: file: sought 0 {letter * 500}\n" for letter in "ab"]
    lines += [f"pymw: inputs: ={letter} {letter * 500}\n" for letter in "ab"] + ["pymw: inputs: * a b\n"]
    for position in range(100):
        lines.append(f"pymw: in calls {position}-{position}: pymw: file: sought 0 own{position}\n")
        lines += [f"pymw: inputs: ={position} own{position}\n", f"pymw: inputs: {position} {position}\n"]
    of_job = findings.Findings(lines)
    for of_call in (of_job.ranges.of_call, of_job.reads.of_call):
        assert of_call(100) is of_call(101)
        texts = list(map(of_call, range(100)))
        assert len(set(map(id, texts))) < 12
    assert "own99\n" in of_job.ranges.of_call(99)
    assert of_job.reads.of_call(99) == input_list.INCOMPLETE


@pytest.mark.parametrize(
    ("statements", "is_idle"),
    [
        ("if exists(): os.remove(path)", True),
        ("if not exists(): print(path); os.makedirs(path)", True),
        ("if exists(): log.info(path)\n path = 1", True),
        ("if exists() and not force: return 1\n path = 1\n return str(path)", True),
        ("if not exists() or options.force: path = 1\n return str(path)", True),
        ("if exists() and resume: return 1\n path = 1\n return str(path)", True),
        ("if exists() and force: return 1\n path = 1\n return str(path)", False),
        ("if not exists() or resume: path = 1\n return str(path)", False),
        ("if exists(): print(path); return 1\n path = 1", False),
        ("if exists(): path = load(path); os.remove(path)", False),
        ("if not exists(): os.makedirs(path); train(path)", False),
        ("if exists(): return 1\n os.makedirs(path); train(path)", False),
        ("return exists()", False),
    ],
)
def test_a_test_for_a_file_counts_unless_the_call_ignores_the_answer(statements, is_idle):
    def exists():
        raise StopIteration(lookup_purpose.is_idle_test(sys._getframe(1)))

    source = f"def call(path='', force=True):\n {statements}"
    with pytest.raises(StopIteration) as stop:
        script(source, exists=exists, resume=False, options=SimpleNamespace(force=True))()
    assert stop.value.value is is_idle


@pytest.mark.parametrize(
    ("method", "is_remembered"),
    [
        ("def get(self):\n  if self.known is None: self.known = exists()", True),
        ("def get(self):\n  if not hasattr(self, 'new'): self.new = exists()", True),
        ("def get(self, key=1):\n  if key not in self.table: self.table[key] = exists()", True),
        ("@functools.cache\n def get(self): exists()", True),
        ("@functools.cached_property\n def get(self): exists()", True),
        ("def get(self): self.known = exists()", False),
        ("def get(self):\n  if self.known is None: return exists()", False),
    ],
)
def test_a_lookup_that_an_object_keeps_holds_for_later_calls(method, is_remembered):
    def exists():
        raise StopIteration(lookup_purpose.is_remembered())

    source = f"import functools\nclass Lab:\n known, table = None, {{}}\n {method}\ndef call(): Lab().get()"
    call = script(source, exists=exists)
    with ThreadPoolExecutor(1) as pool:  # without pytest's frames
        assert pool.submit(call).exception(SOON).value is is_remembered


WITH_INITIALIZER = """
import logging, pymw
def prepare():
    open("model", "w").write("1")
def call(_):
    logging.FileHandler("a.log")
    return open("model").read()
interface = pymw.GenericInterface(1)
interface.job_seconds = 60  # the calls share jobs
with pymw.Pool(1, prepare, interface=interface) as pool:
    assert pool.map(call, range(12)) == ["1"] * 12
"""


@pytest.mark.slow
def test_no_call_of_a_job_raises_for_a_log_or_an_initializer_s_file(tmp_path):
    (tmp_path / "main.py").write_text(WITH_INITIALIZER)
    command = [sys.executable, "main.py"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=SOON, check=False)
    assert done.returncode == 0, done.stderr


def test_scratch_files_change_neither_keys_nor_groups():
    scratch, default = pymw.Options(outputs=False).changed(retries=0), pymw.Options()
    assert (scratch.value_key, scratch.job_key, scratch.may_share_task) == ((), default.job_key, True)
    assert pymw.Options.from_kept(scratch.to_keep()).outputs is scratch.outputs is not default.outputs


def test_the_option_has_two_values():
    with pytest.raises(ValueError, match='"raise" or "warn"'):
        pymw.Options(doubts="ignore")
