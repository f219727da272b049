"""Files of settings are read with their format's parser, to find the files that they name."""

import json
import random
import sys
from pathlib import Path
from unittest.mock import Mock

import pytest
from pymw.files import settings
from pymw.files.named_files import NamedFiles
from pymw.files.search import Search, Wanted
from pymw.tasks.options import Options

NAMED = ["data/dark #2.fits", "data/ü.csv"]


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in (*NAMED, "data/old.csv", "results/a.csv"):
        Path(name).parent.mkdir(exist_ok=True)
        Path(name).touch()


def found(name, text):
    Path(name).write_text(text, encoding="utf-8")
    return [
        named.name for named in Search().of_paths([Wanted(name)], are_of_function=True) if named.name != name
    ]


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("a.json", r'{"results": {"dark": "data\/dark #2.fits", "weights": {"data/\u00fc.csv": 1}}}'),
        ("a.toml", '[results]\ndark = "data/dark #2.fits"#data/old.csv\nall = [\n"data/\\u00fc.csv",\n]'),
        ("a.yaml", 'results:\n- !file "data/dark #2.fits" # data/old.csv\n---\n&me [*me, "data/\\xfc.csv"]'),
    ],
)
def test_escapes_count_but_comments_and_keys_do_not(name, text):
    assert found(name, text) == NAMED
    (file,) = [named for named in Search().of_paths([Wanted(name)], True) if named.name == name]
    assert Search().folders_in_settings(file) == []


def test_a_value_of_an_ini_file_may_be_a_list_or_a_command():
    text = "[DEFAULT]\nrun = fit --table=data/ü.csv ; data/old.csv\n[b]\nall =\n  x\n  results/a.csv, y"
    assert found("a.ini", text) == ["data/ü.csv", "results/a.csv"]


def test_without_a_parser_the_words_count(monkeypatch):
    assert found("a.json", '// data/old.csv\n/*\nresults/a.csv */{"table": "data/ü.csv",}') == ["data/ü.csv"]
    monkeypatch.setitem(sys.modules, "yaml", None)
    assert found("a.yml", "table: data/ü.csv  # data/old.csv") == ["data/ü.csv"]


@pytest.mark.parametrize(("end", "warnings"), [("]", 0), (",]", 1)])
def test_a_warning_says_that_words_have_brought_files(end, warnings, caplog):
    Path("a.toml").write_text(f'all = ["data/old.csv", "results/a.csv",{end}')
    NamedFiles(Mock(on_volunteers=False)).expect(open, [("a.toml",)], Options(), lambda name: False)
    assert caplog.text.count("a.toml for a possible path, because the parser") == warnings


@pytest.mark.parametrize("suffix", [".json", ".toml", ".yaml", ".ini", ".gin"])
def test_no_text_is_an_error(suffix):
    chance = random.Random(73)
    pieces = [*"[]{}:=,\"'#&*!?-|%\\\0 ", "\n", "\n  ", "a", "1", "[a]\n", "---\n", "[" * 1100]
    file = Path("any" + suffix)
    for _ in range(200):
        weights = [30] * (len(pieces) - 1) + [1]
        file.write_text("".join(chance.choices(pieces, weights, k=chance.randint(1, 12))))
        assert all(isinstance(text, str) for text in settings.read(file).texts)


def test_a_run_is_known_by_its_database_and_not_by_a_name():
    for name in ("pymw_runs/mine.json", "sweeps/first/run.sqlite", "sweeps/first/files/account.json"):
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(json.dumps({}))
    assert [named.name for named in Search().of_paths([Wanted("**/*.json")], True)] == ["pymw_runs/mine.json"]
