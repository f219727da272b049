"""Which of the user's modules a string or a file of settings names."""

import pytest
from pymw.programs.own_modules import named_modules


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    (tmp_path / "growth.py").write_text("import csv\nclass Ricker: pass\nRATE = 2\n")
    (tmp_path / "passwords.py").write_text("KEY = 1\n")
    (tmp_path / "lab_models").mkdir()
    (tmp_path / "lab_models" / "fish.py").write_text("from math import exp as grow\n")
    monkeypatch.syspath_prepend(tmp_path)


@pytest.mark.parametrize(
    ("text", "modules"),
    [
        ("growth", {"growth"}),
        ("growth.Ricker", {"growth"}),
        ("growth:Ricker.step", {"growth"}),
        ("growth.RATE", {"growth"}),
        ("lab_models.fish.grow", {"lab_models.fish"}),
        ("growth.csv", set()),
        ("the growth", set()),
        ("lab_models", set()),
        ("json.loads", set()),
        ("pytest.fixture", set()),
        ("__main__", set()),
    ],
)
def test_a_string_names_a_module_or_what_it_defines(text, modules):
    assert named_modules.find([text], mentions={"import_module"}) == modules


def test_a_single_word_names_no_module_in_code_that_imports_none_by_name():
    assert named_modules.find(["passwords", "growth.Ricker"], mentions={"print"}) == {"growth"}


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "cp1252"])
def test_settings_name_a_module_only_with_one_of_its_names(tmp_path, encoding):
    text = "# größe\r\nmodel:\r\n  _target_: growth.Ricker\r\nask_for: passwords\r\nfile: passwords.txt\r\n"
    (tmp_path / "model.YAML").write_bytes(text.encode(encoding))
    (tmp_path / "notes.txt").write_text("passwords.KEY")
    files = [tmp_path / name for name in ("model.YAML", "notes.txt", "gone.yaml")]
    assert named_modules.find([], files) == {"growth"}
