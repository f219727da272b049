"""A check counts only if it has seen the right files, and it keeps away from locks and services."""

import os
import re
import socket
from pathlib import Path

import pytest
import ziglang
from pymw.spot_checks import system_calls

from tests.master.spot_checks.programs import AGREED
from tests.support.soak import more

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("option", ["outputs='out.txt'", *more("files=['sent.txt']")])
def test_a_copy_that_lacks_an_optional_file_does_not_count(run, option):
    output = run(f"""
        os.makedirs("study/more"), os.chdir("study")
        for name in ("sent.txt", "extra.txt", "more/a.txt", "../above.txt"): Path(name).write_text("1")
        def asks(): return os.path.exists("extra.txt")
        def lists(): return len(list(Path().glob("e*.txt")))
        def below(): return os.path.exists("more/a.txt")
        def above(): return Path("../above.txt").exists()
        def tool(): return os.system("test -f extra.txt")
        def absent(): return os.system("test -f absent.txt || cp /dev/null out.txt")
        with checked({option}) as master:
            for function in (asks, lists, below, above, tool, absent): master.submit(function)
            master.submit(pymw.command("echo e*.txt", shell=True))
    """)
    unsent = dict(re.findall(r"(\w+) on generic \(a direct call would see (\S+), which was not sent", output))
    expected = dict.fromkeys(["asks", "lists", "tool", "echo"], "extra.txt")
    assert unsent == {**expected, "below": "more/a.txt", "above": "../above.txt"}
    assert AGREED in output


def test_a_saved_answer_is_not_read_back(run):
    output = run("""
        def saved(read):
            while is_check() and not os.path.isdir("saved"): time.sleep(0.05)
            return read() if is_check() else "false"
        def opens(): return saved(lambda: Path("a.txt").read_text())
        def moved(): return saved(lambda: Path("b.txt").read_text())
        def asks(): return saved(lambda: os.path.exists("a.txt") and "false")
        def tool(): return saved(lambda: subprocess.getoutput("cat a.txt"))
        Path("old.txt").write_text("false")
        with checked() as master:
            for function in (opens, moved, asks, tool): value = master.submit(function).result()
            Path("a.txt").write_text(value), os.rename("old.txt", "b.txt"), os.mkdir("saved")
    """)
    assert "0 values agreed, 0 differed" in output and output.count("(its input files have changed)") == 4


def test_links_memmaps_pipes_scripts_and_masks_give_no_agreement(run):
    output = run("""
        import mmap
        def saved(name):
            while is_check() and not os.path.isdir("saved"): time.sleep(0.05)
            return Path(name).read_text() if is_check() else "false"
        def linked(): return saved("best")
        def mapped(): return saved("table")
        def piped(): return bool(not is_check() or open("pipe", "rb", 0).read(3))
        def optional(stem): return os.path.exists(stem + ".py")
        def masked():
            import numpy
            return numpy.ma.array([0.5], mask=True)
        for name in ("old.txt", "table", "local.py"): Path(name).write_text("false")
        table = mmap.mmap(os.open("table", os.O_RDWR), 0)
        os.mkfifo("pipe")
        pipe = os.open("pipe", os.O_RDWR | os.O_NONBLOCK)
        os.write(pipe, b"job")
        with checked() as master:
            for function in (linked, mapped, piped, masked): master.submit(function).result()
            master.options(files=["old.txt"]).submit(optional, "local").result()
            os.symlink("old.txt", "best"), os.mkdir("saved")
        assert os.read(pipe, 3) == b"job"
    """)
    assert dict(re.findall(r"(\w+) on generic \((.*?)\)", output)) == {
        "linked": "its input files have changed",
        "mapped": "its input files have changed",
        "piped": "it connects to a service",
        "masked": "it returns nothing to compare",
        "optional": "a direct call would see local.py, which was not sent",
    }


@pytest.mark.parametrize("has_listener", [True, False])
def test_a_call_that_locks_or_connects_is_unchecked_even_if_it_catches_the_error(
    run, tmp_path, monkeypatch, has_listener
):
    if not has_listener:
        (tmp_path / "old_kernel").mkdir()
        text = (
            "import os\nreal = os.uname()\nos.uname = lambda: os.uname_result([*real[:2], '4.18', *real[3:]])"
        )
        (tmp_path / "old_kernel" / "sitecustomize.py").write_text(text)
        monkeypatch.setenv("PYTHONPATH", str(tmp_path / "old_kernel"), prepend=os.pathsep)
    monkeypatch.chdir(tmp_path)
    with socket.socket(socket.AF_UNIX) as service:
        service.bind("service")
        service.listen()
        service.setblocking(False)
        output = run("""
            import contextlib, sqlite3
            sqlite3.connect("data.db").execute("create table numbers (n)")
            def caught(use):
                with contextlib.suppress(Exception): is_check() and use()
                return "fallback"
            def reads(): return caught(lambda: sqlite3.connect("data.db").execute("select * from numbers"))
            def tool(): return caught(lambda: os.system("flock 0 < data.db"))
            def talks(): return caught(lambda: socket.socket(socket.AF_UNIX).connect("service"))
            def online(): return caught(socket.socket)
            def user(): return caught(lambda: __import__("pwd").getpwuid(os.getuid()))
            with checked() as master:
                for function in (reads, tool, talks, online, user): master.submit(function)
        """)
        with pytest.raises(BlockingIOError):
            service.accept()
    assert AGREED in output
    assert dict(re.findall(r"(\w+) on generic \((.*?)\)", output)) == {
        "reads": "it locks a file",
        "tool": "it locks a file" if has_listener else "this computer cannot tell which files it uses",
        "talks": "it connects to a service",
        "online": "it connects to a service",
    }


def test_a_check_tells_the_model_hubs_library_that_there_is_no_network(run):
    output = run("""
        def load():
            if is_check() and os.getenv("HF_HUB_OFFLINE") != "1": socket.socket()
            return "model"
        with checked() as master: master.submit(load)
    """)
    assert AGREED in output


def test_a_check_keeps_the_authors_own_value_of_that_variable(run, monkeypatch):
    monkeypatch.setenv("HF_HUB_OFFLINE", "0")
    output = run("""
        def load(): return os.getenv("HF_HUB_" + "offline".upper())
        with checked() as master: print("value", master.submit(load).result())
    """)
    assert "value 0" in output and AGREED in output and "Not compared" not in output


@pytest.mark.parametrize(("machine", "folder"), [("x86_64", "x86"), ("aarch64", "aarch64")])
def test_the_numbers_of_system_calls_are_those_of_linux(machine, folder):
    header = Path(ziglang.__file__).parent / f"lib/libc/include/{folder}-linux-any/asm/unistd_64.h"
    numbers = {name: int(number) for name, number in re.findall(r"__NR_(\w+) (\d+)", header.read_text())}
    assert system_calls._SECCOMP[machine] == numbers["seccomp"]
    for name, call in system_calls._CALLS.items():
        assert getattr(call, machine) == numbers.get(name), name
