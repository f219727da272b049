"""A snapshot is used completely or not at all, and a forged one gains nothing."""

import os
import random
import shutil
import struct
from collections.abc import Callable
from pathlib import Path

import pytest
import zstandard
from hypothesis import example, given, settings
from hypothesis import strategies as st

from tests.support.require import require
from tests.wasi.host.task import Bench, Program

# magic, format, reserved, hash of the module, hash of the library
HEAD = struct.Struct("<8sII64sQ")
# where, length, compressed length
BLOCK = struct.Struct("<QII")
PRIMES = (0x9E3779B185EBCA87, 0xC2B2AE3D27D4EB4F, 0x165667B19E3779F9, 0x85EBCA77C2B2AE63, 0x27D4EB2F165667C5)
MASK = (1 << 64) - 1


@pytest.fixture(scope="module")
def snapshot(program: Program, tmp_path_factory: pytest.TempPathFactory) -> bytes:
    """The snapshot of a guest that has `/w/a` open as file 1, and writes to it when it continues."""
    bench = Bench(program, tmp_path_factory.mktemp("snapshot"))
    bench.stop("open /w/a 1", "write 1 old", "pause", "write 1 new")
    return bench.snapshot.read_bytes()


def go_on(bench: Bench, snapshot: bytes) -> tuple[int, str]:
    """Continue a task from these bytes, and return its status and its error."""
    bench.snapshot.write_bytes(snapshot)
    status, _, complaint = bench.start("say anew x").end()
    return status, complaint


def checksum(data: bytes) -> int:
    """Return the XXH64 of bytes."""
    one, two, three, four, five = PRIMES

    def turn(value: int, bits: int) -> int:
        return ((value << bits) | (value >> (64 - bits))) & MASK

    def step(lane: int, word: int) -> int:
        return turn((lane + word * two) & MASK, 31) * one & MASK

    lanes = [(one + two) & MASK, two, 0, -one & MASK]
    end = len(data) // 32 * 32
    for words in struct.iter_unpack("<4Q", data[:end]):
        lanes = [step(lane, word) for lane, word in zip(lanes, words, strict=True)]
    value = sum(turn(lane, bits) for lane, bits in zip(lanes, (1, 7, 12, 18), strict=True)) & MASK
    for lane in lanes:
        value = ((value ^ step(0, lane)) * one + four) & MASK
    if len(data) < 32:
        value = five
    value = (value + len(data)) & MASK
    rest = data[end:]
    for (word,) in struct.iter_unpack("<Q", rest[: len(rest) // 8 * 8]):
        value = (turn(value ^ step(0, word), 27) * one + four) & MASK
    rest = rest[len(rest) // 8 * 8 :]
    if len(rest) >= 4:
        value = (turn(value ^ struct.unpack("<I", rest[:4])[0] * one & MASK, 23) * two + three) & MASK
        rest = rest[4:]
    for byte in rest:
        value = turn(value ^ byte * five & MASK, 11) * one & MASK
    for shift, prime in ((33, two), (29, three)):
        value = (value ^ value >> shift) * prime & MASK
    return value ^ value >> 32


def forge(snapshot: bytes, change: Callable[[bytearray], object]) -> bytes:
    """Change the part of a snapshot that is not the guest's memory, and give it a right checksum."""
    where, length, packed = BLOCK.unpack_from(snapshot, HEAD.size)
    start = HEAD.size + BLOCK.size
    state = bytearray(zstandard.decompress(snapshot[start : start + packed], max_output_size=length))
    change(state)
    block = zstandard.compress(bytes(state))
    head = snapshot[: HEAD.size] + BLOCK.pack(where, len(state), len(block))
    changed = head + block + snapshot[start + packed : -8]
    return changed + struct.pack("<Q", checksum(changed))


def test_the_tests_compute_the_same_checksum_as_the_host(bench: Bench, snapshot: bytes) -> None:
    assert struct.unpack("<Q", snapshot[-8:])[0] == checksum(snapshot[:-8])
    (bench.folder / "a").write_text("old")
    assert go_on(bench, forge(snapshot, lambda state: None)) == (0, "")
    assert bench.files() == {"a": b"oldnew"}


def test_a_damaged_snapshot_is_refused_and_touches_nothing(bench: Bench, snapshot: bytes) -> None:
    (bench.folder / "a").write_text("old and more")
    (bench.folder / "b").write_text("later")
    files = bench.files()
    choice = random.Random(1)
    damaged = [snapshot[: choice.randrange(len(snapshot))] for _ in range(10)]
    # In each part: the head's fields, the blocks' heads, the state, the memory, the end, the checksum.
    state = HEAD.size + BLOCK.size + BLOCK.unpack_from(snapshot, HEAD.size)[2]
    parts = [
        0,
        8,
        12,
        16,
        80,
        HEAD.size,
        HEAD.size + 8,
        HEAD.size + 12,
        HEAD.size + BLOCK.size,
        state,
        state + 20,
    ]
    for place in (*parts, *range(-24, 0, 4), *(choice.randrange(len(snapshot)) for _ in range(20))):
        flipped = bytearray(snapshot)
        flipped[place] ^= 1 << choice.randrange(8)
        damaged.append(bytes(flipped))
    for data in [*damaged, snapshot + b"\0", b""]:
        status, complaint = go_on(bench, data)
        assert status == 76, complaint
        assert complaint.count("\n") == 1
    assert bench.files() == files


def test_what_is_wrong_with_a_snapshot_is_reported(bench: Bench, snapshot: bytes) -> None:
    magic, version, reserved, module, library = HEAD.unpack_from(snapshot)
    heads = {
        "was written by a newer program": HEAD.pack(magic, version + 1, reserved, module, library),
        "is of another program": HEAD.pack(magic, version, reserved, b"0" * 64, library),
    }
    for sentence, head in heads.items():
        status, complaint = go_on(bench, head + snapshot[HEAD.size :])
        assert (status, sentence in complaint) == (76, True), complaint
    bench.snapshot.write_bytes(snapshot)
    status, _, complaint = bench.start("say anew x", options=["--seed", "another"]).end()
    assert (status, "is of another task" in complaint) == (76, True), complaint
    assert go_on(bench, snapshot) == (
        76,
        f"pymw task: the snapshot {bench.snapshot} is damaged (Damaged)\n",
    )  # no /w/a


def test_a_forged_snapshot_opens_nothing_outside(bench: Bench, snapshot: bytes) -> None:
    secret = bench.home / "secret"
    secret.write_text("old")
    (bench.folder / "a").write_text("old")

    def lead_out(state: bytearray) -> None:
        assert state.count(b"\1" + b"\0" * 7 + b"a") == 2  # in the inventory, and open
        for path in (b"../secret", b"/" + bytes(secret)[1:]):
            state[:] = state.replace(b"\1" + b"\0" * 7 + b"a", struct.pack("<Q", len(path)) + path)

    assert go_on(bench, forge(snapshot, lead_out))[0] == 76
    assert secret.read_text() == "old"


@settings(max_examples=60)
@example(changes=[(88, 128)], cut=0)  # among what it has printed
@given(
    changes=st.lists(st.tuples(st.integers(0), st.integers(0, 255)), min_size=1, max_size=4),
    cut=st.integers(0, 8),
)
def test_no_state_breaks_the_host(
    program: Program,
    snapshot: bytes,
    tmp_path_factory: pytest.TempPathFactory,
    changes: list[tuple[int, int]],
    cut: int,
) -> None:
    bench = Bench(program, tmp_path_factory.mktemp("forged"))
    (bench.folder / "a").write_text("old")

    def change(state: bytearray) -> None:
        for place, byte in changes:
            state[place % len(state)] = byte
        del state[len(state) - cut :]

    status, complaint = go_on(bench, forge(snapshot, change))
    # The guest may run into anything with a stack or open files that are not its own, but only there.
    assert status in (0, 1, 76, 77, 78, 79), complaint
    assert sorted(path.name for path in bench.home.iterdir()) == ["snapshot", "snapshot.old", "work"]


def test_a_disk_that_cannot_hold_the_snapshot_leaves_the_old_one(bench: Bench) -> None:
    task = bench.start("pause", "say first x", "pause", "say second x")
    task.until("pausing")
    task.send("save")
    task.until("pausing", 2)
    old = bench.snapshot.read_bytes()
    blocked = Path(f"{bench.snapshot}.new")
    blocked.mkdir()
    task.send("save")
    status, lines, complaint = task.end()
    assert (status, lines[-1]) == (0, "second x")
    assert "could not be written" in complaint
    assert bench.snapshot.read_bytes() == old


def test_memory_is_copied_from_the_last_snapshot_only_if_that_is_whole(bench: Bench) -> None:
    steps = ["open /w/a 1", "pause", "pause", "pause", "write 1 new"]
    task = bench.start(*steps)
    task.until("pausing")
    task.send("save")
    task.until("pausing", 2)
    data = bytearray(bench.snapshot.read_bytes())
    for place in range(HEAD.size, len(data), 50):
        data[place] ^= 1
    bench.snapshot.write_bytes(data)
    task.send("save")
    task.until("pausing", 3)
    task.kill()
    task = bench.start(*steps)
    task.until("pausing", 3)
    task.send("save")
    assert task.end() == (0, ["open 0", *["pausing"] * 3, "write 3"], "")


def test_a_snapshot_that_the_job_has_no_room_for_is_not_written(bench: Bench) -> None:
    task = bench.start("pause", "say on x", options=["--room", "1000"])
    task.until("pausing")
    task.send("save")
    status, lines, complaint = task.end()
    assert (status, lines) == (0, ["pausing", "on x"])
    assert complaint.startswith("pymw task: no snapshot was written")
    assert not bench.snapshot.exists()
    assert not Path(f"{bench.snapshot}.new").exists()


def test_a_computer_that_shuts_down_leaves_time_for_a_last_snapshot(bench: Bench) -> None:
    task = bench.start("pause", "say on x")
    task.until("pausing")
    task.process.terminate()
    task.send("stop")
    assert task.end()[::2] == (75, "")
    assert bench.run("say anew x") == ["pausing", "on x"]


def test_only_the_user_can_read_a_snapshot(bench: Bench) -> None:
    before = os.umask(0o022)
    try:
        bench.stop("open /w/a 1", "pause", "say on x")
    finally:
        os.umask(before)
    for path in (bench.snapshot, bench.folder / "a"):
        assert path.stat().st_mode & 0o077 == 0


def test_a_start_that_lacks_files_temporarily_keeps_the_snapshot(bench: Bench) -> None:
    bench.stop("open /w/a 1", "write 1 old", "pause", "write 1 new")
    before = bench.snapshot.read_bytes()
    statuses = []
    for most in range(3, 12):
        with_few = ["sh", "-c", f'ulimit -n {most}; exec "$@"', "sh", *bench.program.command]
        few = Bench(Program(with_few), bench.home / str(most))
        few.folder, few.snapshot = bench.folder, bench.snapshot
        status, _, complaint = few.start("say anew x").end()
        statuses.append(status)
        assert bench.snapshot.read_bytes() == before, complaint
        if status == 0:
            break
    assert set(statuses) == {0, 73}
    assert bench.files() == {"a": b"oldnew"}


def traced(bench: Bench, calls: str, *more: str) -> Path:
    """Let strace follow these calls of the guests that come, and return where it writes them down."""
    require(shutil.which("strace"), "strace (apt-get install strace)")
    trace = bench.home / "trace"
    command = ["strace", "-f", "-qq", "-y", "-o", str(trace), "-e", f"trace={calls}", *more]
    bench.program = Program([*command, *bench.program.command])
    return trace


def test_many_files_are_synced_without_the_rest_of_the_disk(bench: Bench) -> None:
    trace = traced(bench, "fsync,syncfs,sync")
    names = [f"step{number}" for number in range(40)]
    steps = [step for name in names for step in (f"open /w/{name} 1", "close 1")]
    task = bench.start(*steps, "pause", "say saved x")
    task.until("pausing")
    task.send("save")
    assert task.end()[0] == 0
    calls = trace.read_text()
    assert "syncfs(" not in calls and all(f"/{name}>" in calls for name in names)


def test_a_new_snapshot_is_synced_before_the_old_one_s_files_are_removed(bench: Bench) -> None:
    trace = traced(bench, "renameat,fsync,unlinkat")
    task = bench.start("open /w/a 1", "write 1 old", "pause", "seek 1 0", "write 1 new", "pause")
    for number in (1, 2):
        task.until("pausing", number)
        task.send("save")
    assert task.end()[0] == 0
    calls = trace.read_text().splitlines()
    named = max(
        number for number, call in enumerate(calls) if '"snapshot.new", ' in call and "renameat" in call
    )
    removed = next(
        number for number, call in enumerate(calls) if "unlinkat" in call and "/snapshot.old/" in call
    )
    synced = [call for call in calls[named:removed] if "fsync" in call and f"<{bench.home}>" in call]
    assert named < removed and synced, calls


def test_what_cannot_be_listed_is_not_taken_for_removed(bench: Bench) -> None:
    (bench.folder / "d").mkdir()
    (bench.folder / "d" / "a").write_text("old")
    traced(bench, "getdents64", "-e", "inject=getdents64:error=EIO:when=3+")
    task = bench.start("pause", "say on x")
    task.until("pausing")
    task.send("save")
    status, lines, complaint = task.end()
    assert (status, lines) == (0, ["pausing", "on x"])
    assert "could not be written" in complaint and not bench.snapshot.exists()


def test_a_snapshot_is_removed_if_the_old_copy_of_a_file_does_not_fit(bench: Bench) -> None:
    (bench.folder / "a").write_bytes(b"-" * 600_000)
    steps = ["open /w/a 1", "pause", "write 1 x", "pause", "say on x"]
    task = bench.start(*steps, options=["--room", "1000000"])
    task.until("pausing")
    task.send("save")
    task.until("pausing", 2)
    assert not bench.snapshot.exists()
    assert task.lines[-2:] == ["write 1", "pausing"]
    task.send("save")
    assert task.end()[::2] == (0, "")
    assert bench.snapshot.exists()
    assert (bench.folder / "a").read_bytes() == b"x" + b"-" * 599_999
