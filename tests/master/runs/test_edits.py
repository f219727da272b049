"""A start says why it computes saved calls again, and `pymw adopt` keeps their values."""

from __future__ import annotations

import csv
import linecache
import os
import pickle
import random
import sqlite3
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from pathlib import Path
from types import ModuleType
from typing import Any

import pymw
import pytest
from pymw.cli.main import main

from tests.master.runs.threads import Strangers, Threads

pytestmark = pytest.mark.moderate

# Each value tells which edit has computed it.
PROGRAM = """
import dataclasses

SCALE = {scale}
FAST, EXACT = object(), object()

def helper():
    return {edit}

def fit(x, rate=1):
    if x in {fails}:
        raise ValueError(x)
    return x * rate * SCALE, helper()

def solve(x, mode):
    return mode is FAST and mode is not EXACT, helper()

@dataclasses.dataclass
class Model:
    rate: int

    def predict(self, x):
        return x * self.rate, {edit}

def use(model):
    return model.predict(1)

def closure(rate):
    def scaled(x):
        return x * rate, {edit}
    return scaled

double, triple = (
    lambda x: (2 * x, helper()),
    lambda x: (3 * x, helper(), {lambda_edit}),
)
"""


class Script:
    """The main program, which a test edits between its starts."""

    def __init__(self, run: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture) -> None:
        self.run, self._monkeypatch, self._caplog = run, monkeypatch, caplog

    def edit(self, edit: int, fails: Any = (), scale: int = 1, lambda_edit: int = 0) -> Any:
        module = ModuleType("__main__")
        self._monkeypatch.setitem(sys.modules, "__main__", module)
        source = PROGRAM.format(edit=edit, fails=tuple(fails), scale=scale, lambda_edit=lambda_edit)
        self._monkeypatch.setitem(linecache.cache, "<sweep>", (0, None, source.splitlines(True), "<sweep>"))
        exec(compile(source, "<sweep>", "exec", dont_inherit=True), vars(module))
        return module

    def start(self, interface: Any = None, **options: Any) -> pymw.Master:
        self._caplog.clear()
        return pymw.Master(interface or Threads(), run=self.run, **options)

    def map(self, function: Any, items: Any, interface: Any = None, **options: Any) -> list[Any]:
        with self.start(interface) as master:
            values = master.map(function, items, errors="return", **options)
            return [None if isinstance(value, Exception) else value for value in values]

    def adopt(self, name: str) -> None:
        assert main(["adopt", str(self.run), name]) == 0

    @property
    def said(self) -> list[str]:
        return [record.getMessage() for record in self._caplog.records if record.levelname == "WARNING"]

    def table(self, *options: str) -> list[dict[str, str]]:
        path = self.run.with_suffix(".csv")
        assert main(["export", str(self.run), "--output", str(path), *options]) == 0
        with path.open(encoding="utf-8-sig", newline="") as file:
            return list(csv.DictReader(file))


@pytest.fixture
def script(run: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture) -> Script:
    return Script(run, monkeypatch, caplog)


def edits(values: list[Any]) -> list[int]:
    return [value[1] for value in values]


def test_a_start_names_what_has_changed_and_ends_with_the_command(script: Script) -> None:
    script.map(script.edit(1).fit, range(3))
    assert not script.said
    for changes, edit in [
        ("the code of helper has", {"edit": 2}),
        ("the variable SCALE has", {"edit": 2, "scale": 2}),
        ("its code and the variable SCALE have", {"edit": 2, "scale": 3, "fails": [9]}),
    ]:
        script.map(script.edit(**edit).fit, range(3))
        assert script.said == [
            f"computing fit again, because {changes} changed. To keep its finished values, stop this "
            f"program and run `pymw adopt {script.run} fit`"
        ]


def test_new_calls_are_not_said_to_run_again(script: Script) -> None:
    program = script.edit(1)
    script.map(partial(program.fit, rate=2), range(3))
    for function in (partial(program.fit, rate=3), program.double):
        script.map(function, range(3))
        assert not script.said
    script.map(partial(script.edit(2).fit, rate=2), range(3, 6))
    assert not script.said


def test_a_loop_over_a_variable_is_no_edit_and_each_round_keeps_its_own_values(script: Script) -> None:
    def rounds(edit: int, scales: list[int]) -> list[Any]:
        program, values = script.edit(edit), []
        with script.start() as master:
            for program.SCALE in scales:
                values += master.map(program.fit, [1])
        return values

    rounds(1, [1, 2])
    assert not script.said
    rounds(1, [1, 2, 3])
    assert not script.said
    script.adopt("fit")
    assert rounds(2, [4, 2, 1]) == [(4, 2), (2, 1), (1, 1)]


def test_a_new_first_round_does_not_hide_that_the_others_can_be_adopted(script: Script) -> None:
    def rounds(edit: int, scales: list[int]) -> None:
        program = script.edit(edit)
        with script.start() as master:
            for program.SCALE in scales:
                master.submit(program.fit, 1).result()

    rounds(1, [1, 2])
    rounds(2, [3, 1])
    (line,) = script.said
    assert line.startswith("computing fit again, because the code of helper has changed. To keep")
    script.adopt("fit")
    rounds(3, [4, 2])
    assert script.said[0].startswith("adopting the finished values of fit")


def test_a_changed_default_is_named_by_its_parameter(script: Script) -> None:
    script.map(script.edit(1).fit, [1])
    edited = script.edit(1).fit
    edited.__defaults__ = (2,)
    script.map(edited, [1])
    assert "because the variable fit.rate has changed" in script.said[0]


def test_an_older_versions_other_variable_is_named_before_its_values_are_adopted(script: Script) -> None:
    script.map(script.edit(1, scale=5).fit, range(3))
    script.map(script.edit(1).fit, range(1))
    script.adopt("fit")
    script.map(script.edit(2).fit, range(3))
    assert ["SCALE" in line for line in script.said] == [False, True, False]


def test_a_method_may_be_named_with_its_class(script: Script) -> None:
    script.map(script.edit(1).Model(2).predict, [1])
    script.adopt("Model.predict")
    assert script.map(script.edit(2).Model(2).predict, [1]) == [(2, 1)]


def test_values_are_taken_back_if_a_second_version_makes_their_pairing_unclear(script: Script) -> None:
    script.map(script.edit(1).fit, [1])
    script.adopt("fit")
    program = script.edit(1, scale=5)
    with script.start() as master:
        master.submit(program.fit, 1).result()
        program.SCALE = 6
        with pytest.raises(pymw.RunError, match="differ in the variable SCALE"):
            master.submit(program.fit, 1)
    assert script.map(script.edit(1, scale=5).fit, [1]) == [(5, 1)]


def test_only_failed_and_missing_calls_run_and_it_holds_once(script: Script) -> None:
    script.map(script.edit(1, fails=[1]).fit, range(3))
    script.adopt("fit")
    assert edits(script.map(script.edit(2).fit, range(4))) == [1, 2, 1, 2]
    assert script.said == [
        "adopting the finished values of fit, although its code and the code of helper have changed",
        "fit has adopted 2 values from version 1",
    ]
    threads = Threads()
    assert edits(script.map(script.edit(2).fit, range(4), threads)) == [1, 2, 1, 2]
    assert (threads.runs, script.said) == (0, [])
    assert [row["version"] for row in script.table()] == ["1", "2", "1", "2"]
    assert [task.version for task in pymw.load_run(script.run)] == [1, 2, 1, 2]
    assert [row["version"] for row in script.table("--all-versions")] == ["1", "1", "1", "2", "2"]
    assert main(["log", str(script.run), str(pymw.load_run(script.run)[0].number)]) == 0
    assert edits(script.map(script.edit(3).fit, range(4))) == [3, 3, 3, 3]


def test_an_unchanged_start_uses_up_the_declaration(script: Script) -> None:
    script.map(script.edit(1).fit, [1])
    script.adopt("fit")
    script.map(script.edit(1).fit, [1])
    assert "has adopted no values" in script.said[0]
    assert edits(script.map(script.edit(2).fit, [1])) == [2]


def test_the_declaration_waits_for_the_programs_second_master(script: Script) -> None:
    script.map(script.edit(1).fit, [1])
    script.adopt("fit")
    script.map(abs, [1])
    assert edits(script.map(script.edit(2).fit, [1])) == [1]


def test_the_newest_version_with_a_value_counts_and_shows_its_variables(script: Script) -> None:
    script.map(script.edit(1).fit, range(2))
    script.map(script.edit(2, fails=[1], scale=2).fit, range(2))
    script.adopt("fit")
    assert edits(script.map(script.edit(3, scale=3).fit, range(3))) == [2, 1, 3]
    assert [(row["version"], row["SCALE"]) for row in script.table()] == [("2", "2"), ("1", "1"), ("3", "3")]


@pytest.mark.parametrize("interface", [Threads, Strangers, partial(pymw.MulticoreInterface, 1)])
def test_calls_pair_by_the_wrapped_function_and_all_arguments(script: Script, interface: Any) -> None:
    def calls(edit: int, rates: list[int]) -> list[Any]:
        program = script.edit(edit)
        with script.start(interface()) as master:
            futures = [
                future
                for rate in rates
                for future in (
                    master.submit(partial(program.fit, rate=rate), 1),
                    master.submit(program.Model(rate).predict, 1),
                    master.submit(program.use, program.Model(rate)),
                    master.submit(program.closure(rate), 1),
                )
            ]
            return [future.result() for future in futures]

    calls(1, [2, 3])
    for name in ("fit", "predict", "use", "scaled"):
        script.adopt(name)
    assert calls(2, [4, 3, 2]) == [(4, 2)] * 4 + [(3, 1)] * 4 + [(2, 1)] * 4
    versions = {row["version"] for row in script.table() if row["function"] in ("fit", "predict", "use")}
    assert versions == {"1", "2"}


@pytest.mark.parametrize(
    ("edited", "edit"),
    [
        (lambda b, a: 2, 2),
        (lambda a, new, b=0: 2, 2),
        (lambda a, renamed: 2, 1),
        (lambda a, b, d=0, c=0: 2, 1),
    ],
)
def test_arguments_that_go_to_other_parameters_dont_pair(script: Script, edited: Any, edit: int) -> None:
    def call(function: Any) -> Any:
        function.__qualname__ = "<lambda>"
        with script.start() as master:
            return master.submit(partial(function, 1), 2).result()

    call(lambda a, b, c=0: 1)
    script.adopt("<lambda>")
    assert call(edited) == edit
    assert ("now go to other parameters" in script.said[0]) == (edit == 2)


def test_markers_are_never_mixed_up(script: Script) -> None:
    def calls(edit: int, names: list[str]) -> list[Any]:
        program = script.edit(edit)
        modes = [getattr(program, name) for name in names]
        with script.start("multicore", max_workers=1) as master:
            futures = [master.submit(program.solve, 1, mode) for mode in modes]
            futures += [master.submit(partial(program.solve, mode=mode), 2) for mode in modes]
            return [future.result()[0] for future in futures]

    assert calls(1, ["FAST", "EXACT"]) == [True, False] * 2
    script.adopt("solve")
    assert calls(2, ["EXACT", "FAST"]) == [False, True] * 2


def test_lambdas_pair_by_their_code_and_an_edited_one_among_several_is_refused(script: Script) -> None:
    def both(program: Any) -> list[Any]:
        with script.start() as master:
            return [master.submit(each, 1).result()[:2] for each in (program.triple, program.double)]

    both(script.edit(1))
    script.adopt("<lambda>")
    assert both(script.edit(2, lambda_edit=1)) == [(3, 2), (2, 1)]
    assert "cannot tell which one" in script.said[0]


def test_the_only_lambda_may_be_edited(script: Script) -> None:
    script.map(script.edit(1).triple, [1])
    script.adopt("<lambda>")
    assert script.map(script.edit(1, lambda_edit=1).triple, [1, 2]) == [(3, 1, 0), (6, 1, 1)]


@pytest.mark.parametrize("batch_size", ["auto", 2])
def test_joblibs_calls_pair_by_their_own_function(script: Script, batch_size: Any, monkeypatch: Any) -> None:
    joblib = pytest.importorskip("joblib")
    from pymw.executor import joblib_backend

    def calls(edit: int, count: int) -> list[int]:
        program = script.edit(edit)
        script.start().shutdown()
        try:
            with joblib.parallel_config("pymw", n_jobs=2, run=script.run):
                parallel = joblib.Parallel(batch_size=batch_size)
                values = parallel(joblib.delayed(program.fit)(x, rate=2) for x in range(count))
                values += parallel(joblib.delayed(program.double)(x) for x in range(2))
        finally:
            joblib_backend._last.pop().shutdown()
        return edits(values)

    calls(1, 3)
    script.adopt("fit")
    assert calls(2, 4) == [1, 1, 1, 2, 2, 2]
    assert any(line.startswith("computing <lambda> again") for line in script.said)
    assert calls(2, 4) == [1, 1, 1, 2, 2, 2]
    assert [row["version"] for row in script.table() if row["function"] == "fit"] == ["1", "1", "1", "2"]


@pytest.mark.parametrize("seed", range(6))
def test_any_chunks_and_orders_give_the_newest_value_of_each_call(script: Script, seed: int) -> None:
    chance = random.Random(seed)
    newest: dict[int, int] = {}
    for edit in range(1, 5):
        items, fails = chance.sample(range(12), 9), chance.sample(range(12), 3)
        start = partial(script.map, chunksize=chance.choice([1, 2, 5]))
        adopts = edit > 1 and chance.random() < 0.8
        if adopts:
            script.adopt("fit")
        expected = {x: newest[x] if adopts and x in newest else None if x in fails else edit for x in items}
        for _ in range(2):
            values = start(script.edit(edit, fails).fit, items, chance.choice([Threads, Strangers])())
            assert values == [expected[x] and (x, expected[x]) for x in items]
        finished = {
            int(row["x"]): int(row["version"]) for row in script.table() if row["state"] == "finished"
        }
        assert finished == {x: version for x, version in expected.items() if version}
        newest |= finished


def draw(edit: int) -> Any:
    return lambda: (os.urandom(8), edit)


def test_equal_calls_get_different_values(script: Script) -> None:
    def draws(edit: int, count: int) -> list[Any]:
        with script.start() as master:
            return [master.submit(draw(edit)).result() for _ in range(count)]

    first = draws(1, 3)
    script.adopt("<lambda>")
    second = draws(2, 4)
    assert second[:3] == first and second[3][1] == 2


class Probe:
    """Makes a folder when it is unpickled."""

    def __init__(self, folder: str) -> None:
        self.folder = folder

    def __reduce__(self) -> Any:
        return os.mkdir, (self.folder,)


@pytest.mark.parametrize("chunksize", [1, 2])
def test_a_volunteers_adopted_value_stays_untrusted(script: Script, tmp_path: Path, chunksize: int) -> None:
    made = tmp_path / "made"
    script.map(script.edit(1).fit, range(2), Strangers(), chunksize=chunksize)
    script.adopt("fit")
    assert edits(script.map(script.edit(2).fit, range(2))) == [1, 1]
    with closing(sqlite3.connect(script.run / "run.sqlite")) as database, database:
        assert database.execute("SELECT DISTINCT origin FROM endings").fetchall() == [("volunteer",)]
        database.execute("UPDATE endings SET data = ?", (pickle.dumps(Probe(str(made))),))
    script.adopt("fit")
    script.map(script.edit(3).fit, range(2))
    assert not made.exists()


@pytest.fixture
def notebook(script: Script, monkeypatch: pytest.MonkeyPatch) -> Iterator[pymw.Master]:
    monkeypatch.setattr(sys, "ps1", ">>> ", raising=False)
    with script.start() as master:
        yield master


def test_a_notebook_adopts_while_its_master_is_open(script: Script, notebook: pymw.Master) -> None:
    list(notebook.map(script.edit(1, fails=[1]).fit, range(3), errors="return"))
    mended = script.edit(2).fit
    pymw.adopt(script.run, mended)
    assert edits(list(notebook.map(mended, range(3)))) == [1, 2, 1]
    assert edits(list(notebook.map(script.edit(3).fit, range(3)))) == [3, 3, 3]
    assert script.said[-1].startswith("computing fit again, because the code of helper has changed")


def test_a_notebook_without_a_shell_may_edit_again_after_it_has_adopted(script: Script) -> None:
    with script.start() as master:
        master.submit(script.edit(1).fit, 1).result()
        pymw.adopt(script.run, "fit")
        assert edits([master.submit(script.edit(edit).fit, 1).result() for edit in (2, 3)]) == [1, 3]


def forget_traits(run: Path) -> None:
    """Make a run as releases before 2.0.0 have saved it."""
    with closing(sqlite3.connect(run / "run.sqlite")) as database, database:
        database.execute("DROP TABLE traits")
        database.execute("DELETE FROM settings WHERE name LIKE 'distinguishing%' OR name LIKE 'description%'")


def test_an_earlier_releases_values_are_adopted_if_their_function_is_clear(
    script: Script, capsys: Any
) -> None:
    program = script.edit(1, fails=[1])
    with script.start() as master:
        list(master.map(program.fit, range(4), chunksize=2, errors="return"))
        master.submit(partial(program.use, program.Model(1))).result()
        for each in (program.double, program.triple):
            master.submit(each, 1).result()
    forget_traits(script.run)
    assert main(["adopt", str(script.run), "use"]) == 2
    assert "cannot tell which of its partials" in capsys.readouterr().err
    script.adopt("fit")
    assert edits(script.map(script.edit(2).fit, range(4))) == [1, 2, 1, 1]
    assert [row["version"] for row in script.table() if row["function"] == "fit"] == ["1", "2", "1", "1"]
    script.adopt("<lambda>")
    assert script.map(script.edit(2).double, [1]) == [(2, 2)]


def test_a_name_must_mean_one_function(script: Script, capsys: Any) -> None:
    program = script.edit(1)
    with script.start() as master:
        master.submit(program.double, 1).result()
        master.submit(draw(1)).result()
    for name, complaint in [
        ("fit", "no function fit: it has <lambda>"),
        ("<lambda>", "one of __main__.<lambda>"),
    ]:
        assert main(["adopt", str(script.run), name]) == 2
        assert complaint in capsys.readouterr().err
    assert main(["adopt", str(script.run.with_name("missing")), "fit"]) == 2
    assert not script.run.with_name("missing").exists()


def read(path: str) -> str:
    return Path(path).read_text(encoding="utf-8")


@pytest.mark.parametrize("files", [True, ["a.txt"], ()])
def test_a_changed_file_is_named_and_can_be_overruled(script: Script, files: Any, monkeypatch: Any) -> None:
    monkeypatch.chdir(script.run.parent)

    def start(text: str) -> str:
        Path("a.txt").write_text(text, encoding="utf-8")
        with script.start("multicore", max_workers=1, files=files) as master:
            return master.submit(read, "a.txt").result()

    assert [start("one"), start("two")] == ["one", "two"]
    assert "computing read again, because the file a.txt has changed" in script.said[0]
    script.adopt("read")
    assert [start("three"), start("three"), start("four")] == ["two", "two", "four"]


def test_a_value_that_is_adopted_after_an_edit_holds_for_the_present_inputs(
    script: Script, monkeypatch: Any
) -> None:
    monkeypatch.chdir(script.run.parent)

    def start(text: str, edit: int) -> str:
        Path("a.txt").write_text(text, encoding="utf-8")
        with script.start("multicore", max_workers=1) as master:
            return master.submit(lambda: read("a.txt") + str(edit)).result()

    start("one", 1)
    script.adopt("<lambda>")
    assert [start("two", 2), start("two", 2), start("three", 2)] == ["one1", "one1", "three2"]


def in_round(edit: int, fails: str) -> Any:
    def work(path: str) -> tuple[str, int]:
        state = read(path) + os.environ["ROUND"]
        if state in fails:
            raise ValueError(state)
        return state + read("table.txt"), edit

    return work


class Loop:
    """A program whose rounds make equal calls, and differ only in a file or a variable."""

    def __init__(self, script: Script, monkeypatch: pytest.MonkeyPatch, way: str) -> None:
        self._script, self._monkeypatch, self._way = script, monkeypatch, way
        monkeypatch.chdir(script.run.parent)

    def start(self, rounds: str, edit: int = 1, fails: str = "", table: str = "") -> list[Any]:
        Path("table.txt").write_text(table, encoding="utf-8")
        values, is_in_variable = [], self._way == "variable"
        options = {"files": True, "max_workers": 1} if self._way == "sent" else {}
        with self._script.start("multicore" if options else ThreadPoolExecutor(1), **options) as master:
            for state in rounds:
                Path("state.txt").write_text("" if is_in_variable else state, encoding="utf-8")
                self._monkeypatch.setenv("ROUND", state if is_in_variable else "")
                values += master.map(in_round(edit, fails), ["state.txt"], errors="return")
        return values


@pytest.mark.parametrize("way", ["file", "variable", pytest.param("sent", marks=pytest.mark.slow)])
def test_equal_calls_pair_by_the_inputs_that_have_differed(
    script: Script, monkeypatch: Any, way: str
) -> None:
    loop = Loop(script, monkeypatch, way)
    loop.start("ABBC", fails="A")
    script.adopt("work")
    assert loop.start("DCBABB", 2, table="!") == [
        ("D!", 2),
        ("C", 1),
        ("B", 1),
        ("A!", 2),
        ("B", 1),
        ("B!", 2),
    ]
    assert "equal calls have read different inputs" in script.said[0]
    assert "table.txt" in script.said[1]


def test_an_unchanged_function_keeps_no_value_of_another_round(script: Script, monkeypatch: Any) -> None:
    loop = Loop(script, monkeypatch, "file")
    loop.start("ABC")
    script.adopt("work")
    assert loop.start("BAC", table="!") == [("B!", 1), ("A!", 1), ("C", 1)]


@pytest.mark.parametrize("edit", [1, 2])
def test_a_value_is_taken_back_if_its_call_becomes_a_loop(
    script: Script, monkeypatch: Any, edit: int
) -> None:
    loop = Loop(script, monkeypatch, "file")
    loop.start("A")
    script.adopt("work")
    with pytest.raises(pymw.RunError, match="equal calls of work with different inputs"):
        loop.start("BA", edit)
    assert loop.start("BA", edit) == [("B", edit), ("A", edit)]


def test_a_loop_with_a_master_in_each_round_is_no_edit(script: Script) -> None:
    def rounds(edit: int) -> list[Any]:
        program, values = script.edit(edit), []
        for program.SCALE in (1, 2):
            values += script.map(program.fit, [1])
        return values

    rounds(1)
    script.adopt("fit")
    assert rounds(2) == [(1, 1), (2, 2)]


@pytest.mark.slow
def test_large_arrays_pair_by_their_contents(script: Script) -> None:
    numpy = pytest.importorskip("numpy")

    def start(edit: int, values: list[int], chunksize: int) -> list[Any]:
        arrays = [numpy.full(300_000, value) for value in values]
        with script.start("multicore", max_workers=1) as master:
            return list(master.map(lambda array: (int(array[-1]), edit), arrays, chunksize=chunksize))

    start(1, [5, 6], 2)
    script.adopt("<lambda>")
    assert start(2, [7, 6], 1) == [(7, 2), (6, 1)]
    script.adopt("<lambda>")
    assert start(3, [8, 7, 6], 3) == [(8, 3), (7, 2), (6, 1)]
