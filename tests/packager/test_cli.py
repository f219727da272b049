"""The command line: what it prints, and how it ends."""

import json
import os
import re
import resource
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest
from pymw_packager import cli, gzip_transfer, side_by_side
from pymw_platforms import all_platforms
from rich.filesize import decimal

from tests.packager.command import COMMAND, run
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

LINUX = ["--platform", "x86_64-pc-linux-gnu", "--interpreter", "none"]


def sentence(done: subprocess.CompletedProcess[str]) -> str:
    """The one line on stderr of a command that could not be done."""
    assert (done.returncode, done.stdout) == (2, ""), done
    (line,) = done.stderr.splitlines()
    assert line.startswith("pymw-package: ")
    assert line.endswith((".", "?"))
    return line


def test_the_help_shows_every_option_with_examples() -> None:
    text = run("--help").stdout
    options = "platform all list check try output app-version json"
    options += " interpreter python-version prefer requirement package"
    assert all(f"--{option}" in text for option in options.split())
    assert "examples:" in text
    assert max(map(len, text.splitlines())) <= 110


def test_list_shows_every_platform_and_who_accepts_it() -> None:
    text = " ".join(run("--list").stdout.split())
    assert all(platform.name in text for platform in all_platforms())
    facts = json.loads(run("--list", "--json").stdout)
    assert [each["platform"] for each in facts] == [platform.name for platform in all_platforms()]
    assert all(each["accepted_by"] and each["launcher"] for each in facts)


@pytest.mark.parametrize(
    ("arguments", "text"),
    [
        ([], "name one of --platform, --all, --list, --check and --try"),
        (["--list", "--all"], "name one of --platform"),
        (["--platform", "windows_intel86"], "did you mean windows_intelx86"),
        ([*LINUX, "--app-version", "1.4.2"], "MAJOR.MINOR"),
        ([*LINUX, "--prefer", "mine"], "invalid choice: 'mine'"),
        ([*LINUX, "--requirement", "absent.txt"], "--requirement absent.txt: this file does not exist"),
        ([*LINUX, "--package", "numpy"], "the app version for x86_64-pc-linux-gnu has no Python"),
        ([*LINUX, "--frob"], "unrecognized arguments: --frob"),
        ([*LINUX, "--output", "/dev/null"], "/dev/null/pymw cannot be written: Not a directory"),
        (["--check", "absent"], "absent is not a directory"),
    ],
)
def test_what_cannot_be_done_is_one_sentence(arguments: list[str], text: str, tmp_path: Path) -> None:
    assert text in sentence(run(*arguments, cwd=tmp_path))
    assert list(tmp_path.iterdir()) == []


def test_a_question_ends_with_its_mark(tmp_path: Path) -> None:
    assert run("--platform", "linux", cwd=tmp_path).stderr.endswith("-linux-gnu?\n")


def test_1_9_does_not_pass_for_the_version_after_1_10(tmp_path: Path) -> None:
    assert run(*LINUX, "--app-version", "1.10", "--output", tmp_path).returncode == 0
    asked = sentence(run(*LINUX, "--app-version", "1.9", "--output", tmp_path))
    assert "1.9 is 1.09 to BOINC, and 1.10 is there" in asked
    assert run(*LINUX, "--app-version", "1.09", "--output", tmp_path).returncode == 0


def test_a_cache_that_cannot_be_written_is_named_with_its_variable(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    environment = {**os.environ, "XDG_CACHE_HOME": str(tmp_path / "file")}
    options = ["--platform", "windows_intelx86", "--output", tmp_path / "apps", "--json"]
    told = run(*options, env=environment).stderr.splitlines()[-1]
    assert f"{tmp_path}/file/pymw" in told
    assert "name another directory in the variable XDG_CACHE_HOME" in told


def test_a_build_reports_each_file_and_the_download(tmp_path: Path) -> None:
    done = run(*LINUX, "--app-version", "1.4", "--output", tmp_path)
    assert done.returncode == 0, done.stderr
    folder = tmp_path / "pymw" / "1.04" / "x86_64-pc-linux-gnu"
    for path in folder.iterdir():
        if path.name != "version.xml":
            assert path.name in done.stdout
            assert f"{gzip_transfer.size(path):,}" in done.stdout
    column = re.findall(r" ([\d,]+)  pymw_", done.stdout)
    total = sum(int(number.replace(",", "")) for number in column)
    assert f"a volunteer with Linux, 64-bit x86 downloads {decimal(total)}" in done.stdout
    assert run("--check", tmp_path).returncode == 0


def test_json_says_the_same(tmp_path: Path) -> None:
    done = run(*LINUX, "--app-version", "1.04", "--output", tmp_path, "--json")
    facts = json.loads(done.stdout)
    (built,) = facts["app_versions"]
    assert facts["errors"] == []
    assert (built["version"], built["version_num"], built["python"]) == ("1.04", 104, None)
    assert built["download"] == sum(file["size"] - file["saved"] for file in built["files"])
    (verdict,) = json.loads(run("--check", tmp_path, "--json").stdout)
    hashes = {file["name"]: file["sha256"] for file in verdict["files"]}
    assert {file["name"]: file["sha256"] for file in built["files"]}.items() <= hashes.items()
    assert verdict["faults"] == []


def test_check_ends_with_1_and_a_line_for_each_fault(tmp_path: Path) -> None:
    run(*LINUX, "--output", tmp_path)
    folder = tmp_path / "pymw" / "1.00" / "x86_64-pc-linux-gnu"
    (folder / "stray").write_text("")
    (folder / "pymw_1.00_x86_64-pc-linux-gnu").chmod(0o644)
    done = run("--check", tmp_path)
    assert done.returncode == 1
    assert sorted(done.stderr.splitlines()) == [
        "pymw-package: 1.00/x86_64-pc-linux-gnu: pymw_1.00_x86_64-pc-linux-gnu has no execute permission.",
        "pymw-package: 1.00/x86_64-pc-linux-gnu: stray is not listed in version.xml, "
        "so that no volunteer would get it.",
    ]


def test_a_platform_that_fails_leaves_the_others(tmp_path: Path) -> None:
    taken = tmp_path / "pymw" / "1.00" / "x86_64-pc-linux-gnu"
    taken.mkdir(parents=True)
    (taken / "mine").write_text("keep")
    done = run(*LINUX, "--platform", "i686-apple-darwin", "--output", tmp_path)
    assert done.returncode == 2
    (line,) = done.stderr.splitlines()
    assert line.startswith("pymw-package: x86_64-pc-linux-gnu: ")
    assert "give a higher --app-version" in line
    assert [path.name for path in taken.iterdir()] == ["mine"]
    assert "a volunteer with macOS, 32-bit x86 downloads" in done.stdout
    assert run("--check", tmp_path / "pymw" / "1.00" / "i686-apple-darwin").returncode == 0


@pytest.mark.skipif(os.name == "nt", reason="no such limit on Windows")
def test_a_file_that_cannot_grow_leaves_nothing(tmp_path: Path) -> None:
    def limit() -> None:
        resource.setrlimit(resource.RLIMIT_FSIZE, (50_000, 50_000))

    output = tmp_path / "output"
    assert "cannot be written: File too large" in sentence(run(*LINUX, "--output", output, preexec_fn=limit))
    assert not output.exists()


@pytest.mark.skipif(os.name == "nt", reason="Windows has other signals")
@pytest.mark.parametrize("which", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_an_interrupted_build_leaves_nothing(which: signal.Signals, tmp_path: Path) -> None:
    """Several platforms are built side by side."""
    output = tmp_path / "output"
    platforms = ["windows_intelx86", "windows_x86_64"][: 2 if which == signal.SIGTERM else 1]
    options = [option for platform in platforms for option in ("--platform", platform)]
    command = [*COMMAND, *options, "--output", str(output)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        wait_for(lambda: len(list(output.glob("pymw/.*/*/1.00"))) >= len(platforms), "the builds", 60)
        assert process.poll() is None
        process.send_signal(which)
        printed, told = process.communicate(timeout=60)
    assert process.returncode == 130
    assert printed == ""
    assert told.splitlines()[-1] == "pymw-package: interrupted; nothing half-written is left."
    assert "Traceback" not in told
    assert not output.exists()


def miss_the_signal_and_await_a_turn(recipe, output, connection):
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    with pytest.raises(KeyboardInterrupt), side_by_side._Sent(connection).bar("compressing", None):
        pass


def drop_the_signal_in_a_long_step(recipe, output, connection):
    class Finalized:
        def __del__(self):
            connection.send("in a finalizer")
            time.sleep(100)

    def long_step(*_):
        Finalized()
        time.sleep(100)

    side_by_side._outcome = long_step  # only in this process
    side_by_side._run(recipe, output, connection)


@pytest.mark.skipif(os.name == "nt", reason="Windows ends a process without a signal")
@pytest.mark.parametrize("run", [miss_the_signal_and_await_a_turn, drop_the_signal_in_a_long_step])
def test_a_build_that_misses_its_signal_ends_in_order(run, tmp_path: Path, monkeypatch) -> None:
    started = []

    def interrupt_once_they_run(builds):
        started.extend(builds)
        assert all(build.connection.poll(100) for build in builds)
        raise KeyboardInterrupt

    monkeypatch.setattr(side_by_side, "_listen", interrupt_once_they_run)
    monkeypatch.setattr(side_by_side, "_run", run)
    output = tmp_path / "output"
    options = ["--platform", "windows_intelx86", "--platform", "windows_x86_64", "--output", str(output)]
    assert cli.main(options) == 130
    assert [build.process.exitcode for build in started] == [0, 0], "none had to be killed"


# Python drops what a finalizer raises.
INTERRUPTED_IN_A_FINALIZER = """
import os, signal, time
from pymw_packager import command

class Finalized:
    def __del__(self):
        os.kill(os.getpid(), signal.{name})

def work():
    Finalized()
    time.sleep(60)

raise SystemExit(command.run("pymw-test", work, ()))
"""


@pytest.mark.skipif(os.name == "nt", reason="Windows has other signals")
@pytest.mark.parametrize("name", ["SIGINT", "SIGHUP"])
def test_an_interruption_that_python_drops_ends_a_command_as_well(name: str) -> None:
    program = [sys.executable, "-c", INTERRUPTED_IN_A_FINALIZER.format(name=name)]
    done = subprocess.run(program, capture_output=True, text=True, timeout=60, check=False)
    assert (done.returncode, done.stdout) == (130, "")
    assert done.stderr == "pymw-test: interrupted; nothing half-written is left.\n"


INTERRUPTED_IN_A_TEXT = """
from pymw_packager import command

raise SystemExit(command.run("pymw-test", lambda: exec("raise KeyboardInterrupt"), ()))
"""


def test_an_interruption_in_generated_code_gives_the_same_status(tmp_path: Path) -> None:
    (tmp_path / "interrupted.py").write_text(INTERRUPTED_IN_A_TEXT)
    program = [sys.executable, "-m", "interrupted"]
    done = subprocess.run(program, cwd=tmp_path, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 130
    assert done.stderr == "pymw-test: interrupted; nothing half-written is left.\n"


def test_modules_in_the_current_folder_are_not_imported(tmp_path: Path) -> None:
    for name in ("pip", "signal", "random"):
        (tmp_path / f"{name}.py").write_text("raise SystemExit('a module of the user')")
    code = "from pymw_packager import cli, tools; tools.pip.settings(); raise SystemExit(cli.main())"
    command = [sys.executable, "-P", "-c", code, *LINUX, "--platform", "windows_x86_64"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=600, check=False)
    assert done.returncode == 0, done.stderr


def test_a_path_with_letters_that_the_output_lacks_is_escaped(tmp_path: Path) -> None:
    done = run(*LINUX, "--output", "数据", cwd=tmp_path, env={**os.environ, "PYTHONIOENCODING": "cp1252"})
    assert done.returncode == 0, done.stderr
    assert done.stdout.startswith(r"\u6570\u636e/pymw/1.00")
