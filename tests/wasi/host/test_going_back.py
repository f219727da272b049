"""A task that was stopped or killed anywhere ends as if nothing had happened, and so do its files."""

import shutil
import tempfile
from pathlib import Path

from hypothesis import example, given, settings
from hypothesis import strategies as st

from tests.wasi.host.task import Bench, Program

NAMES = st.sampled_from(["/w/a", "/w/b", "/w/d", "/w/d/a", "/w/d/b", "/w/d/e", "/w/d/e/a"])
NUMBERS = st.integers(1, 3)
OPENS = st.sampled_from(["open", "open-append", "open-empty", "open-new", "open-read"])
TEXTS = st.integers(1, 60).map(lambda length: "text"[: length % 4 + 1] * length)
STEPS = st.one_of(
    st.builds("{} {} {}".format, OPENS, NAMES, NUMBERS),
    st.builds("write {} {}".format, NUMBERS, TEXTS),
    st.builds("{} {} {}".format, st.sampled_from(["seek", "cut"]), NUMBERS, st.integers(0, 99)),
    st.builds("{} {} x".format, st.sampled_from(["read", "close"]), NUMBERS),
    st.builds("{} {}".format, st.sampled_from(["unlink", "mkdir", "rmdir", "list", "stat"]), NAMES),
    st.builds("rename {} {}".format, NAMES, NAMES),
    st.sampled_from(["random", "time", "time 1"]),
)
PAUSE = "pause"


def in_one_go(program: Program, home: Path, steps: list[str]) -> tuple[list[str], dict[str, bytes | None]]:
    """Return the output and files of an undisturbed guest."""
    bench = Bench(program, home / "whole")
    return bench.run("list /w", *steps)[1:], bench.files()


@settings(max_examples=60)
@given(st.lists(STEPS, max_size=12), st.lists(STEPS, max_size=12), st.lists(STEPS, max_size=6), st.booleans())
@example(["open /w/a 1", "write 1 old"], ["seek 1 0", "write 1 new"], [], False)
@example(["open /w/a 1"], ["unlink /w/a"], [], False)
@example(["open /w/a 1", "write 1 old"], ["unlink /w/a"], ["write 1 more", "seek 1 0", "read 1 x"], False)
def test_a_killed_task_continues_from_its_snapshot(
    program: Program, before: list[str], lost: list[str], after: list[str], stops: bool
) -> None:
    home = Path(tempfile.mkdtemp(prefix="pymw-host-"))
    try:
        expected = in_one_go(program, home, before + lost + after)
        bench = Bench(program, home / "parts")
        steps = [*before, PAUSE, *lost, PAUSE, *after]
        first = bench.start(*steps)
        first.until("pausing")
        first.send("stop" if stops else "save")
        if stops:
            assert first.end()[0] == 75
        else:
            first.until("pausing", 2)
            first.kill()
        second = bench.start(*steps)
        second.until("pausing", 2)
        second.send("save")
        status, lines, complaints = second.end()
        assert (status, complaints) == (0, "")
        assert ([line for line in lines if line != "pausing"], bench.files()) == expected
    finally:
        shutil.rmtree(home)
