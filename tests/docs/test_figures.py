"""`make figures` rewrites the page of figures, and what repeats them."""

import shutil
from pathlib import Path

import pytest

from benchmarks import figures, tables
from benchmarks.figures import PAGE, PICTURE, README, ROOT

ROW = "160 calls of 0.1 s by `map`"
MAPS = f"""
print("| the calls | PyMW | Dask | PyMW ÷ Dask |")
print("|---|---|---|---|")
print("a remark")
print("| {ROW} | 777 s | 100 s | 7.77 |")
"""


def test_the_readme_and_the_picture_have_the_figures_of_the_page() -> None:
    for path, text in figures.copies_of_figures(ROOT).items():
        assert (ROOT / path).read_text(encoding="utf-8") == text


def test_a_table_that_fails_stays_as_it_is_and_the_next_is_written(tmp_path: Path) -> None:
    (tmp_path / PAGE).parent.mkdir(parents=True)
    for path in (PAGE, README):
        shutil.copy(ROOT / path, tmp_path / path)
    (tmp_path / "benchmarks").mkdir()
    (tmp_path / "benchmarks/starts.py").write_text(MAPS + "raise SystemExit(1)", encoding="utf-8")
    (tmp_path / "benchmarks/cliffs.py").write_text(MAPS, encoding="utf-8")

    with pytest.raises(SystemExit, match=r"FAILED.*: starts$"):
        figures.renew(["starts", "maps"], tmp_path)

    assert figures.replaced(tmp_path / PAGE, "maps", []) == figures.replaced(ROOT / PAGE, "maps", [])
    written = figures.marked((tmp_path / PAGE).read_text(encoding="utf-8"), "maps")[0]
    assert list(tables.read(written)) == [ROW]
    assert "a remark" not in written
    assert "takes 777 s" in (tmp_path / README).read_text(encoding="utf-8")
    assert ">7.77<" in (tmp_path / PICTURE).read_text(encoding="utf-8")
