"""With files=True, the files come back that a call says it writes, but never code."""

import logging
import pickle
import struct
from pathlib import Path

import pymw
import pytest
from pymw.files.returning import withheld
from pymw.files.returning.file_report import inputs_of

pytestmark = pytest.mark.slow

SOON = 120


@pytest.fixture(scope="module")
def master(tmp_path_factory):
    with pymw.Master(
        "generic", max_workers=1, files=True, doubts="warn", files_to=tmp_path_factory.mktemp("to")
    ) as master:
        yield master


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch, caplog):
    for name in ("results/run_1.txt", "data/a.txt", "data/b.txt"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text("old")
    monkeypatch.chdir(tmp_path)
    caplog.set_level(logging.WARNING, "pymw")
    return tmp_path


def tasks():
    """Return functions that are sent by value."""

    def simulate(number):
        Path(f"results/run_{number}.txt").write_text(f"new {number}")

    def convert(source, target):
        Path(target).write_text(Path(source).read_text().upper())

    def store(names):
        for name, size in names.items():
            Path("results", name).write_bytes(b"x" * size)
        return "value"

    def scratch(number):
        Path("scratch.txt").write_text(str(number))
        return Path("scratch.txt").read_text()

    def meddle(path):
        Path("results/seen.txt").write_text(Path(path).read_text())
        Path(bytes.fromhex("646174612f612e747874").decode()).write_text("meddled")  # data/a.txt

    return simulate, convert, store, scratch, meddle


simulate, convert, store, scratch, meddle = tasks()


@pytest.mark.usual
def test_new_results_replace_those_of_the_last_start(master, caplog):
    list(master.map(simulate, [1, 2]))
    assert [Path(f"results/run_{number}.txt").read_text() for number in (1, 2)] == ["new 1", "new 2"]
    assert caplog.text == ""


def test_an_argument_names_the_place_and_the_calls_share_their_bundle(master, home, caplog):
    Path("empty").mkdir()
    many = master.for_many_calls()
    futures = [many.submit(convert, f"data/{name}.txt", home / "empty" / name) for name in "ab"]
    assert [future.result(SOON) for future in futures] == [None, None]
    assert [future.files for future in futures] == [{f"empty/{name}": home / "empty" / name} for name in "ab"]
    assert (Path("empty/b").read_text(), caplog.text) == ("OLD", "")
    assert futures[0].bundle.digest == futures[1].bundle.digest


def test_a_file_that_no_argument_chooses_travels_once_even_behind_a_condition(master):
    def look_up(number):
        if number < 0:
            return None
        return Path("data/a.txt").read_text()

    many = master.for_many_calls()
    tasks = [many._create(look_up, (number,), {}, many._options) for number in (1, -1, 2)]
    assert ["data/a.txt" in inputs_of(task) for task in tasks] == [True, False, True]
    assert tasks[0].bundle.digest == tasks[2].bundle.digest and tasks[0].carried == ()


def test_a_file_that_the_function_only_says_it_reads_is_never_replaced(master, caplog):
    master.submit(meddle, "data/a.txt").result(SOON)
    assert Path("results/seen.txt").read_text() == Path("data/a.txt").read_text() == "old"
    assert "meddle wrote data/a.txt to its current directory" in caplog.text


def test_code_and_what_cannot_be_sent_stay_out_and_fail_nothing(master, monkeypatch, caplog):
    monkeypatch.setattr(pymw.GenericInterface, "room_for_outputs", lambda self, options: 100)
    names = {"small.csv": 60, "large.csv": 70, "12:30.csv": 1, "conftest.py": 1}
    assert master.submit(store, names).result(SOON) == "value"
    assert sorted(path.name for path in Path("results").iterdir()) == ["run_1.txt", "small.csv"]
    assert "wrote results/conftest.py, which is kept" in caplog.text
    assert "wrote results/12:30.csv, results/large.csv, which did not come back" in caplog.text


def test_the_advice_brings_back_the_files_of_all_calls_and_not_only_of_this_one(master, caplog):
    def fit(number):
        Path(f"results/fit_{number}.pkl").write_text("")
        Path(bytes.fromhex("612e6c6f67").decode()).write_text("")  # a.log

    master.submit(fit, 1).result(SOON)
    assert "workers, set outputs=[True, 'results/*.pkl']\n" in caplog.text
    assert "to get them, set outputs=[True, '*.log']\n" in caplog.text


def test_tasks_that_share_a_scratch_file_succeed_as_before(master):
    assert list(master.map(scratch, range(3))) == ["0", "1", "2"]
    assert Path("scratch.txt").read_text() == "2"


def test_a_run_keeps_its_keys_and_repeats_only_the_task_whose_output_is_gone():
    def start(interface):
        with pymw.Master(interface, max_workers=1, files=True, run="r") as master:
            futures = [master.submit(simulate, number) for number in (1, 2)]
        return [future.started for future in futures]

    first = start("generic")
    assert start("multicore") == first
    Path("results/run_2.txt").unlink()
    second = start("generic")
    assert second[0] == first[0] and Path("results/run_2.txt").read_text() == "new 2"


@pytest.mark.parametrize(
    ("name", "contents", "reason"),
    [
        ("out/table.csv", b"color,shape\nred,disc\n", ""),
        ("out/plumed.dat", b"#! FIELDS time d1\n", ""),
        ("out/a.zarr/.zarray", b"{}", ""),
        ("out/Setup.PY", b"", withheld.CODE),
        ("out/Makefile", b"", withheld.CODE),
        ("out/evil.pth", b"import os", withheld.CODE),
        ("out/x-1.dist-info/entry_points.txt", b"", withheld.CODE),
        ("out/run", b"#!/bin/sh\n", withheld.CODE),
        ("out/tool", b"\x7fELF", withheld.CODE),
        *(("out/a.dat", pickle.dumps(Path(), protocol), withheld.CODE) for protocol in (0, 2, 5)),
        ("out/frame.raw", struct.pack("<HH", 640, 480) + bytes(999), ""),
        ("out/frame.raw", struct.pack("<II", 640, 360) + bytes(999), ""),
        ("out/a.dat", pickle.dumps([bytes(999), Path()], 4), withheld.CODE),
        ("out/a.dat", b"\x80\x02cos\nsystem\n\xff", withheld.CODE),
        ("out/fit.pkl.gz", b"\x1f\x8b", withheld.CODE),
        ("out/table.csv.gz", b"\x1f\x8b", ""),
        ("out/a.npy", b"\x93NUMPY\x01\x00v\x00{'descr': '|O', 'shape': (1,)}", withheld.CODE),
        ("out/a.npy", b"\x93NUMPY\x01\x00v\x00{'descr': '<f8', 'shape': (1,)}", ""),
        ("out/.envrc", b"", withheld.HIDDEN),
        ("out/.git/.zarray", b"", withheld.HIDDEN),
    ],
)
def test_what_a_tool_would_run_is_recognized(name, contents, reason):
    Path("arrived").write_bytes(contents)
    assert withheld.reason(name, Path("arrived"), ("out",), is_asked_for=False) == reason


@pytest.mark.usefixtures("yes_to_guesses")
def test_settings_that_a_task_has_written_send_no_files(master):
    master.submit(convert, "data/a.txt", "results/next.yaml").result(SOON)
    for name in ("results/next.yaml", "results/mine.yaml"):
        Path(name).write_text("table: data/b.txt")
    futures = [master.submit(convert, f"results/{name}.yaml", f"{name}.txt") for name in ("next", "mine")]
    assert [future.exception(SOON) for future in futures] == [None, None]
    assert ["data/b.txt" in inputs_of(future) for future in futures] == [False, True]
