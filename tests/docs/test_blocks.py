"""Every program and every command of README.md and docs/ works as it is pasted."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.docs.blocks import OUTPUT, PAGES, READ, ROOT, RUNS, Block, blocks_of, shape
from tests.docs.exceptions import NOT_RUN
from tests.docs.reader import Reader

pytestmark = pytest.mark.slow

CONTENTS = ROOT / "docs" / "README.md"
MANUAL = [page.relative_to(CONTENTS.parent) for page in PAGES[2:] if page != CONTENTS]
BLOCKS = [block for page in PAGES for block in blocks_of(page)]


def exceptions_of(block: Block) -> list[tuple[str, str, str]]:
    """Return the rows of the table of exceptions that are for this block."""
    return [row for row in NOT_RUN if row[0] == block.page and block.commands.startswith(row[1])]


def running_blocks() -> Iterator[Block]:
    """Yield the blocks that run, and the outputs that the pages show for them."""
    last_has_run = False
    for block in BLOCKS:
        if block.language in RUNS:
            last_has_run = not exceptions_of(block)
        if last_has_run and block.language in RUNS | {OUTPUT}:
            yield block


RUNNING = list(running_blocks())

RUN_PAGES = sorted({block.page for block in RUNNING})


@pytest.mark.parametrize("page", RUN_PAGES)
def test_all_of_a_page_runs_as_pasted(page: str, tmp_path: Path) -> None:
    with ExitStack() as running:
        reader = Reader(tmp_path, running)
        said = ""
        for block in [block for block in RUNNING if block.page == page]:
            said = said if block.language == OUTPUT else reader.paste(block)
            if block.language == OUTPUT:
                assert said == block.text, block
            shapes = [shape(line) for line in said.splitlines()]
            assert [line for line in block.output if shape(line) not in shapes] == [], f"{block}: {said}"


@pytest.mark.parametrize("block", BLOCKS, ids=str)
def test_a_block_says_its_language(block: Block) -> None:
    assert block.language in RUNS | READ | {OUTPUT}
    # What can be pasted is not hidden among figures.
    assert block.language in RUNS or not re.search(
        r"^\$ |^(pymw|pip|make|python3?)\b ", block.text, re.MULTILINE
    )


@pytest.mark.parametrize(
    "block", [block for block in BLOCKS if block.language in RUNS and exceptions_of(block)], ids=str
)
def test_what_does_not_run_here_is_right_as_far_as_one_can_see(block: Block) -> None:
    if block.language == "python":
        compile(block.text, str(block), "exec")
    elif block.language == "diff":
        above = [each for each in BLOCKS[: BLOCKS.index(block)] if each.language == "python"][-1]
        compile(block.applied_to(above.text), str(block), "exec")
    else:
        subprocess.run(["bash", "-n", "-c", block.commands], check=True)


@pytest.mark.parametrize("page", ["README.md", "docs/scientists/tutorial.md"])
def test_a_program_moves_to_volunteers_by_one_line_and_prints_the_same(page: str) -> None:
    shown, change = [block for block in blocks_of(ROOT / page) if "pymw.Master(" in block.text]
    programs = [shown.text, change.applied_to(shown.text) if change.language == "diff" else change.text]
    local, on_volunteers = sorted(programs, key=lambda program: '"boinc"' in program)
    line_pairs = zip(local.splitlines(), on_volunteers.splitlines(), strict=True)
    (changed,) = [new for old, new in line_pairs if old != new]
    assert 'pymw.Master("boinc"' in changed
    first, second = [block.text for block in blocks_of(ROOT / page) if block.language == OUTPUT]
    assert first == second


def test_every_exception_is_needed() -> None:
    used = [row for block in BLOCKS for row in exceptions_of(block)]
    assert [row for row in NOT_RUN if row not in used] == []


def test_every_page_is_in_the_table_of_contents() -> None:
    contents = CONTENTS.read_text(encoding="utf-8")
    assert [page for page in MANUAL if f"]({page})" not in contents] == []


def test_every_page_is_in_the_menu_of_the_site() -> None:
    menu = (ROOT / "docs" / "index.rst").read_text(encoding="utf-8").splitlines()
    assert [page for page in MANUAL if f"   {page.with_suffix('')}" not in menu] == []
