"""The guest can do anything with files in its folder, nothing outside, and the same on every system."""

import os
import shutil
import threading
from pathlib import Path

import pytest

from tests.wasi.host.task import Bench

pytestmark = pytest.mark.slow


def test_the_guest_can_use_files_in_its_folder(anywhere: Bench) -> None:
    lines = anywhere.run(
        "mkdir /w/d",
        "open /w/a 1",
        "write 1 hello",
        "rename /w/a /w/d/b",
        "seek 1 1",
        "read 1 x",
        "cut 1 3",
        "close 1",
        "open-append /w/d/b 1",
        "write 1 !",
        "mkdir /w/e",
        "rmdir /w/e",
        "unlink /w/none",
    )
    assert lines == [
        *("mkdir 0", "open 0", "write 5", "rename 0", "seek 1", "read ello", "cut 0", "close 0"),
        *("open-append 0", "write 1", "mkdir 0", "rmdir 0", "unlink: No such file or directory"),
    ]
    assert anywhere.files() == {"d": None, "d/b": b"hel!"}


@pytest.mark.parametrize(
    "path", ["/w/../secret", "/w/d/../../secret", "/secret", "../secret", "/w/link", "/w/up/secret"]
)
def test_nothing_outside_can_be_reached(bench: Bench, path: str) -> None:
    secret = bench.home / "secret"
    secret.write_text("secret")
    (bench.folder / "d").mkdir()
    (bench.folder / "link").symlink_to(secret)
    (bench.folder / "up").symlink_to(bench.home)
    verbs = [
        f"{verb} {path} 1" for verb in ("open-read", "open", "open-empty", "stat", "list", "unlink", "rmdir")
    ]
    lines = bench.run(*verbs, f"rename {path} /w/mine", "open /w/mine 1", f"rename /w/mine {path}")
    assert all(": " in line for line in lines[:-2]), lines
    assert secret.read_text() == "secret"
    assert sorted(path.name for path in bench.home.iterdir()) == ["secret", "snapshot.old", "work"]


def test_no_link_can_be_made(bench: Bench) -> None:
    lines = bench.run("open /w/a 1", "symlink /etc/passwd /w/b", "link /w/a /w/c")
    assert lines[1:] == ["symlink: Not supported", "link: Not supported"]
    assert list(bench.files()) == ["a"]


def test_a_pipe_in_the_folder_is_not_waited_for(bench: Bench) -> None:
    os.mkfifo(bench.folder / "pipe")
    assert bench.run("open-read /w/pipe 1", "list /w") == ["open-read: Permission denied", "list"]


def test_names_that_windows_cannot_store_are_refused_everywhere(anywhere: Bench) -> None:
    names = ["nul", "COM1.txt", "a:b", "a.", "aux", "q?", "\\x"]
    steps = [step for name in names for step in (f"open /w/{name} 1", f"mkdir /w/{name}")]
    assert anywhere.run(*steps) == ["open: Invalid argument", "mkdir: Invalid argument"] * len(names)


def test_single_files_can_only_be_read(bench: Bench) -> None:
    given = bench.home / "given"
    given.write_text("data")
    lines = bench.run(
        "list /in",
        "open-read /in/x 1",
        "read 1 x",
        "open /in/x 1",
        "open-empty /in/x 1",
        "unlink /in/x",
        "open /in/y 1",
        "rename /in/x /w/x",
        "open-read /in/../given 1",
        options=["--read", f"x={given}"],
    )
    assert lines[:3] == ["list x", "open-read 0", "read data"]
    assert all(": " in line for line in lines[3:]), lines
    assert given.read_text() == "data"


def test_a_folder_looks_the_same_on_every_computer(bench: Bench, tmp_path: Path) -> None:
    other = Bench(bench.program, tmp_path / "other")
    for folder, names in ((bench.folder, "cab"), (other.folder, "bca")):
        for name in names:
            (folder / name).write_text(name)
    os.utime(bench.folder / "a", (1, 1))
    lines = bench.run("list /w", "stat /w/a", "stat /w")
    assert lines[0] == "list a b c"
    assert other.run("list /w", "stat /w/a", "stat /w") == lines


def test_a_slash_at_the_end_means_a_folder(anywhere: Bench) -> None:
    lines = anywhere.run(
        *("open /w/a 1", "mkdir /w/d/", "stat /w/d/", "open-read /w/a/ 2", "stat /w/a/.", "open /w/new/ 2"),
        *("unlink /w/a/", "rename /w/a /w/b/", "rename /w/d/ /w/e/"),
    )
    assert lines[1] == "mkdir 0" and lines[2].startswith("stat ")
    assert lines[3:] == [
        *("open-read: Not a directory", "stat: Not a directory", "open: Is a directory"),
        *("unlink: Not a directory", "rename: Not a directory", "rename 0"),
    ]
    assert anywhere.files() == {"a": b"", "e": None}


def test_a_folder_with_open_files_can_be_renamed(anywhere: Bench) -> None:
    lines = anywhere.run(
        *("mkdir /w/d", "mkdir /w/d/e", "open /w/d/e/a 1", "write 1 old", "open-read /w/d/e/a 2", "read 2 x"),
        *("rename /w/d /w/f", "write 1 new", "read 2 x", "rename /w/f /w/none/f", "write 1 !"),
    )
    assert lines[5:] == [
        *("read old", "rename 0", "write 3", "read new", "rename: No such file or directory", "write 1"),
    ]
    assert anywhere.files() == {"f": None, "f/e": None, "f/e/a": b"oldnew!"}


def test_a_rename_never_replaces_a_file_whose_name_differs_in_case(anywhere: Bench) -> None:
    lines = anywhere.run(
        *("open /w/a.txt 1", "write 1 old", "open /w/b 2", "write 2 new", "rename /w/b /w/A.txt"),
    )
    if lines[4] == "rename 0":  # the system takes them for two files
        assert anywhere.files() == {"a.txt": b"old", "A.txt": b"new"}
    else:
        assert lines[4] == "rename: File exists"
        assert anywhere.files() == {"a.txt": b"old", "b": b"new"}


def test_a_rename_can_change_the_case_of_a_name(anywhere: Bench, request: pytest.FixtureRequest) -> None:
    lines = anywhere.run("open /w/a.txt 1", "write 1 old", "rename /w/a.txt /w/A.TXT", "stat /w/a.txt")
    assert lines[2] == "rename 0"
    if "windows" in request.node.name:  # Wine says that it is done, and keeps the old letters
        assert list(anywhere.files().values()) == [b"old"]
    else:
        assert lines[3] == "stat: No such file or directory"
        assert anywhere.files() == {"A.TXT": b"old"}


def test_a_removed_file_that_another_program_holds_leaves_its_name_free(anywhere: Bench) -> None:
    (anywhere.folder / "d").mkdir()
    (anywhere.folder / "d" / "a").write_text("old")
    scanner = Bench(anywhere.program, anywhere.home / "scanner")
    shared = ["--folder", f"/other={anywhere.program.seen(anywhere.folder)}"]
    scan = scanner.shell_command("open-read /other/d/a 1", "pause", "say on x", options=shared)
    steps = ["unlink /w/d/a", "open-new /w/d/a 1", "write 1 new", "unlink /w/d/a", "rmdir /w/d"]
    remove = anywhere.shell_command(*steps)
    # One shell starts both. Each command has its own process ids, and Wine's server, which two commands
    # would share, may take a process of the one for that of the other.
    script = f"""
        mkfifo scanning removing
        {{ {scan} 0<>scanning; echo "scanner $?"; }} | {{
            read opened; read pausing; echo "$pausing"
            {remove} 0<>removing 2>&1; echo "remover $?"
            echo stop >scanning
            read ended; echo "$ended"
        }}
    """
    printed = anywhere.shell(script)
    removed = ["unlink 0", "open-new 0", "write 3", "unlink 0", "rmdir 0"]
    assert printed == ["pausing", *removed, "remover 0", "scanner 75"]
    assert anywhere.files() == {}


def test_a_file_cannot_be_larger_than_the_job_s_room_on_the_disk(anywhere: Bench) -> None:
    steps = ["open /w/a 1", "cut 1 1001", "cut 1 998", "seek 1 998", "write 1 xy", "write 1 z"]
    lines = anywhere.run(*steps, options=["--room", "1000"])
    assert lines == ["open 0", "cut: File too large", "cut 0", "seek 998", "write 2", "write: File too large"]


def test_a_removed_file_can_still_be_used(anywhere: Bench) -> None:
    steps = [
        "open /w/a 1",
        "write 1 old",
        "unlink /w/a",
        "list /w",
        "write 1 new",
        "seek 1 0",
        "read 1 x",
        "close 1",
    ]
    assert anywhere.run(*steps)[3:] == ["list", "write 3", "seek 0", "read oldnew", "close 0"]
    assert not list((anywhere.home / "snapshot.old" / "open").iterdir())


def test_dev_null_works(bench: Bench) -> None:
    steps = ["open /dev/null 1", "write 1 lost", "read 1 x", "open-empty /dev/null 2", "unlink /dev/null"]
    lines = ["open 0", "write 4", "read", "open-empty 0", "unlink: Permission denied"]
    assert [line.rstrip() for line in bench.run(*steps, "list /dev", "open /dev/x 3")] == [
        *lines,
        "list null",
        "open: Permission denied",
    ]


def test_a_link_that_is_planted_while_a_task_runs_leads_nowhere(bench: Bench) -> None:
    """Another program makes the guest's folder a link and back, again and again."""
    outside, folder, aside = bench.home / "outside", bench.folder / "d", bench.folder / "real"
    outside.mkdir()
    (outside / "a").write_text("secret")
    folder.mkdir()
    steps = [
        "open-append /w/d/a 1",
        "write 1 x",
        "seek 1 0",
        "read 1 x",
        "close 1",
        "open /w/d/b 2",
        "unlink /w/d/a",
    ]
    ended = threading.Event()

    def plant() -> None:
        while not ended.is_set():
            folder.rename(aside)
            folder.symlink_to(outside)
            folder.unlink()
            aside.rename(folder)

    planting = threading.Thread(target=plant)
    planting.start()
    try:
        status, lines, complaint = bench.start(*steps * 1000).end()
    finally:
        ended.set()
        planting.join()
    assert (status, complaint) == (0, "")
    assert not any("secret" in line for line in lines)
    assert {path.name: path.read_text() for path in outside.iterdir()} == {"a": "secret"}


def test_a_link_that_is_planted_while_a_task_is_stopped_leads_nowhere(bench: Bench) -> None:
    outside = bench.home / "outside"
    outside.mkdir()
    (outside / "a").write_text("old")
    bench.stop("mkdir /w/d", "open /w/d/a 1", "write 1 old", "pause", "seek 1 0", "write 1 new")
    shutil.rmtree(bench.folder / "d")
    (bench.folder / "d").symlink_to(outside)
    (bench.folder / "more").symlink_to(outside)
    status, _, complaint = bench.start("say anew x").end()
    assert (status, "damaged" in complaint) == (76, True), complaint
    assert {path.name: path.read_text() for path in outside.iterdir()} == {"a": "old"}
