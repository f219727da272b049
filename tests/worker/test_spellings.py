"""Two files whose names differ only by case never merge unnoticed."""

import os

import pytest
from pymw_worker.files.spellings import Spellings


@pytest.mark.parametrize(
    ("function", "args"),
    [("open", ("a.csv", "w")), ("open", (b"./a.csv", os.O_WRONLY)), ("replace", ("new", "a.csv"))],
)
def test_a_second_spelling_is_refused_where_it_is_the_same_file(tmp_path, monkeypatch, function, args):
    monkeypatch.chdir(tmp_path)
    spellings = Spellings(str(tmp_path))
    spellings.check("open", ("A.csv", "w"), {})
    (tmp_path / "A.csv").touch()
    if not (tmp_path / "a.csv").exists():
        os.link("A.csv", "a.csv")  # as on a disk that ignores case
    spellings.check("open", ("A.csv",), {"mode": "a"})
    spellings.check("open", ("a.csv",), {})
    with pytest.raises(RuntimeError, match="differ only by case"):
        spellings.check(function, args, {})
    spellings.check("rename", ("A.csv", "a.csv"), {})
