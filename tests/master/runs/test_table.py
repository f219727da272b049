"""A run's table has a row for each call, and is the same as CSV, as JSON and as a DataFrame."""

from __future__ import annotations

import csv
import functools
import json
import pickle
import random
import sqlite3
import subprocess
import sys
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from typing import Any

import pymw
import pytest
from pymw.cli import main
from pymw.interfaces.pool import returned
from pymw.runs import csv_export, json_values, small_values
from pymw.runs.export import json_lines
from pymw.runs.table import Table
from pymw.tasks import log_facts
from pymw_worker.pickling import values

from tests.master.runs.conftest import MakeMaster

pytestmark = pytest.mark.moderate


def exported(run: Path, *options: str) -> list[dict[str, str]]:
    path = run.with_suffix(".csv")
    assert main.main(["export", str(run), "--output", str(path), *options]) == 0
    with path.open(encoding="utf-8-sig", newline="") as file:
        return list(csv.DictReader(file))


def columns(rows: list[dict[str, str]], *names: str) -> list[str]:
    return [" ".join(row[name] for name in names) for row in rows]


def fit(size: int, rate: float = 0.5, *, state: str = "", api_key: str = "") -> dict[str, Any]:
    if size == 3:
        raise ValueError("no")
    return {"size": size * 2, "loss": -rate, "error": "=1+1", "path": [size, "λ"]}


def test_a_call_has_its_parameters_and_a_column_for_each_key(master: MakeMaster, run: Path) -> None:
    with master() as each:
        each.submit(fit, 1, 0.25).result()
        each.submit(partial(fit, 2, state="warm", api_key="hunter2"), 4.0).result()
    rows = exported(run)
    assert columns(rows, "function", "version") == ["fit 1", "fit 1"]
    assert " ".join(rows[0]) == (
        "task function version size rate state_ value.size loss value.error path "
        "state error computers elapsed finished"
    )
    assert columns(
        rows, "function", "size", "rate", "state_", "value.size", "loss", "value.error", "path"
    ) == [
        """fit 1 0.25  2 -0.25 '=1+1 [1, "λ"]""",
        """fit 2 4.0 warm 4 -4.0 '=1+1 [2, "λ"]""",
    ]
    assert [json.loads(line)["parameters"] for line in json_lines(Table(run))] == [
        {"size": 1, "rate": 0.25},
        {"size": 2, "rate": 4.0, "state": "warm"},
    ]
    pytest.importorskip("pandas")
    frame = pymw.load_run(run).to_pandas(flat=True)
    assert list(frame) == list(rows[0])
    assert (list(frame["value.error"]), list(frame["loss"])) == (["=1+1"] * 2, [-0.25, -4.0])


@pytest.mark.only_if(hasattr(functools, "Placeholder"), reason="it came with Python 3.14")
def test_an_argument_fills_the_gap_of_a_partial(master: MakeMaster, run: Path) -> None:
    with master() as each:
        each.submit(partial(fit, functools.Placeholder, 0.5), 1).result()
    assert columns(exported(run), "size", "rate") == ["1 0.5"]


def test_an_enclosed_variable_tells_rows_apart(master: MakeMaster, run: Path) -> None:
    def scaled_by(rate: int, password: str) -> Any:
        return lambda x: x * rate + len(password)

    with master() as each:
        each.submit(scaled_by(2, "a"), 1).result()
        each.submit(scaled_by(3, "b"), 1).result()
    rows = exported(run)
    assert columns(rows, "x", "rate", "value") == ["1 2 3", "1 3 4"]
    assert "password" not in rows[0]


@pytest.mark.parametrize("is_old", [False, True])
def test_each_call_of_a_chunk_has_a_row(master: MakeMaster, run: Path, is_old: bool) -> None:
    with master() as each, suppress(ValueError):
        list(each.map(fit, range(2, 5), chunksize=3))
    if is_old:
        with closing(sqlite3.connect(run / "run.sqlite")) as connection, connection:
            connection.execute("DELETE FROM settings WHERE name LIKE 'description%'")
    size = "arg1" if is_old else "size"
    expected = ["2 finished -0.5 ", "3 failed  ValueError: no", "4 skipped  "]
    assert columns(exported(run), size, "state", "loss", "error") == expected
    assert columns(exported(run, "--failed"), size) == ["3"]
    (line,) = map(json.loads, json_lines(Table(run)))
    assert [call["state"] for call in line["calls"]] == ["finished", "failed", "skipped"]


PROGRAM = """
import functools, joblib, pymw
SCALE, SAME, API_TOKEN, URL = 2, 1, "first-word-1", "https://example.org/first-word-1"
class Point:
    def __init__(self, x):
        self.x = x
def scaled(items, shift=0):
    return {"point": Point(SCALE * SAME * sum(items) + shift), "size": len(API_TOKEN + URL)}
def times(a, b):
    return a * b
if __name__ == "__main__":
    with pymw.Master(1, run="./portable", portable=True) as master:
        list(master.map(functools.partial(times, b=3), [1, 2], chunksize=2))
    with pymw.Master(1, run="./own") as master:
        list(master.map(scaled, [[1], [2]], chunksize=2))
        SCALE, API_TOKEN, URL = 3, "other-word-2", "https://example.org/other-word-2"
        master.submit(scaled, [1]).result()
    with joblib.parallel_config("pymw", run="./of-joblib", n_jobs=2):
        later = joblib.delayed(functools.partial(scaled, shift=1))
        joblib.Parallel(batch_size=2)(later([n]) for n in range(4))
        joblib.Parallel(batch_size=1)([joblib.delayed(scaled)([9], shift=2)])
"""


@pytest.mark.slow
def test_variables_that_differ_and_joblib_s_calls_on_own_cores(tmp_path: Path) -> None:
    pytest.importorskip("joblib")
    (tmp_path / "program.py").write_text(PROGRAM, "utf-8")
    subprocess.run([sys.executable, "program.py"], cwd=tmp_path, check=True, timeout=120)
    rows = exported(tmp_path / "portable")
    assert columns(rows, "function", "a", "b", "value") == ["times 1 3 3", "times 2 3 6"]
    rows = exported(tmp_path / "own")
    assert columns(rows, "items", "SCALE") == ["[1] 2", "[2] 2", "[1] 3"]
    assert [json.loads(row["point"])["x"] for row in rows] == [2, 4, 3]
    assert not {"SAME", "API_TOKEN", "URL"} & rows[0].keys()
    lines = map(json.loads, json_lines(Table(tmp_path / "own")))
    assert [line["variables"] for line in lines] == [{"SCALE": 2}, {"SCALE": 3}]
    rows = exported(tmp_path / "of-joblib")
    expected = [f"scaled [{n}] 1" for n in range(4)] + ["scaled [9] 2"]
    assert columns(rows, "function", "items", "shift") == expected
    assert [json.loads(row["point"])["x"] for row in rows] == [1, 4, 7, 10, 29]


def test_secrets_are_found_by_their_names_and_by_their_contents(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("LAB_PASSWORD", "correct-horse")
    secrets = {
        "PASSWORD": "x",
        "CONFIG": {"db": {"token": "x"}},
        "DB": "postgresql://me:word@host/db",
        "HUB": "hf_" + "a1" * 17,
        "LOGIN": ("me", "correct-horse"),
        "WORDS": ["--token", "x"],
    }
    harmless = {"MODEL": "large", "max_tokens": 5, "GRID": [1, 2]}
    small = small_values.of(secrets | harmless | {"LARGE": list(range(1000)), "OTHER": object()})
    assert small.keys() == secrets.keys() | harmless.keys()
    assert small_values.secrets_among(small) == secrets.keys()


def test_strings_stay_text_in_a_spreadsheet() -> None:
    for text in (
        "=A1",
        " +1",
        "-x",
        "@a",
        "\tx",
        "'a",
        "007",
        "1e5",
        "1.10",
        "3/4",
        "SEPT2",
        "true",
        "1" * 16,
    ):
        assert csv_export.text_of(text) == f"'{text}"
    for cell in ("a=b", "42", "marker 2", "", -1, -0.5, True):
        assert csv_export.text_of(cell) == str(cell)


def test_a_row_names_every_computer_of_a_quorum(master: MakeMaster, run: Path) -> None:
    with master() as each:
        each.submit(abs, 1).result()
    with closing(sqlite3.connect(run / "run.sqlite")) as connection, connection:
        connection.execute(
            "UPDATE endings SET log = ?", (json.dumps({"facts": log_facts.of_quorum([3, 7])}),)
        )
    assert columns(exported(run), "computers") == ["computer 3, computer 7"]


class Evil:
    def __reduce__(self) -> Any:
        return exec, ("raise SystemExit(9)",)


@pytest.mark.parametrize("origin", ["own", "volunteer"])
def test_a_hostile_value_runs_nothing_and_costs_no_other_row(
    master: MakeMaster, run: Path, origin: str
) -> None:
    with master() as each:
        list(each.map(abs, range(3), chunksize=1))
    hostile = [pickle.dumps(Evil()), pickle.dumps(dict.fromkeys(range(3000))), b"damaged"]
    with closing(sqlite3.connect(run / "run.sqlite")) as connection, connection:
        for task, data in enumerate(hostile, 1):
            connection.execute("UPDATE endings SET data = ?, origin = ? WHERE task = ?", (data, origin, task))
    table = Table(run)
    heading, evil, wide, damaged = csv_export.csv_lines(table, run)
    assert heading.count(b",") < 20
    assert b"exec" in evil and b"2999" in wide and b"cannot be read" in damaged
    assert table.unreadable == 1


@pytest.mark.usual
def test_tables_keep_their_labels_and_are_the_same_on_all_interfaces() -> None:
    pd = pytest.importorskip("pandas")

    def shown(data: bytes) -> Any:
        return json.loads(json.dumps(json_values.Writer().json(json_values.load(data))))

    small = pd.DataFrame({"a": [1, 2]}, index=["p", "q"])
    assert shown(returned.dumps([small, small["a"], small.reset_index(drop=True)["a"]])) == [
        {"index": ["p", "q"], "a": [1, 2]},
        {"index": ["p", "q"], "values": [1, 2]},
        [1, 2],
    ]
    grouped = pd.DataFrame({"site": ["x"], "year": [7], "a": [1]}).groupby(["site", "year"]).sum()
    for dumps in (returned.dumps, values.dumps):
        assert shown(dumps(grouped)) == {"site, year": [["x", 7]], "a": [1]}
    days = pd.date_range("2020-01-01", periods=4)
    arrays = [
        *([1, 2, 3, 4], [0.5, 1, 2, 3], ["é", None, "", "b"], pd.Categorical(["x", None, "y", "x"])),
        *(pd.array([1, None, 3, 4], "Int64"), days, days.tz_localize("Asia/Tokyo"), days - days[0]),
        *(pd.period_range("2020", periods=4, freq="M"), pd.interval_range(0, 4), pd.cut([1, 2, 3, 4], 2)),
    ]
    indexes = [*map(pd.Index, arrays), pd.RangeIndex(4), pd.MultiIndex.from_product([["a", "b"], [1, 2]])]
    chance = random.Random(163)
    for index in indexes * 2:
        frame = pd.DataFrame(dict(enumerate(chance.choices(arrays, k=4)))).set_axis(index)
        frame = frame.iloc[chance.randrange(3) :, :: chance.choice([1, -1])]
        value = [frame, frame[0], days[0], pd.NaT, pd.NA]
        expected = shown(values.dumps(value))
        assert shown(returned.dumps(value)) == expected
        assert "unreadable" not in str(expected)
