"""How scripts/try_system judges its steps, and what it tries on computers that we don't have."""

import json
import platform
import sys
from types import SimpleNamespace

import pytest

from scripts.try_system import commands, computer, promises
from scripts.try_system.report import Report, Row, StepFailed, StepSkipped
from tests.reach import page


def works(row: Row) -> None:
    pass


def is_skipped(row: Row) -> None:
    raise StepSkipped("no client")


def has_a_bug(row: Row) -> None:
    raise KeyError("tasks")


@pytest.mark.parametrize(
    ("steps", "status"), [([works], 0), ([is_skipped, works], 3), ([has_a_bug, is_skipped, works], 1)]
)
def test_only_a_trial_in_which_every_step_has_run_and_works_succeeds(steps, status):
    report = Report("here", str)
    report.run_all({step.__name__: step for step in steps})
    assert report.exit_status() == status
    assert report.rows[-1].result == "works"


def test_a_long_wait_shows_that_the_trial_is_alive(tmp_path, monkeypatch, capsys):
    now = [0.0]
    clock = SimpleNamespace(monotonic=lambda: now[0], sleep=lambda seconds: now.insert(0, now[0] + seconds))
    monkeypatch.setattr(commands, "time", clock)
    commands.Commands(tmp_path).wait_for(lambda: now[0] > 25, "the end of build")
    lines = [f"    waiting for the end of build, {seconds} s so far" for seconds in (10, 20)]
    assert capsys.readouterr().out.splitlines() == lines


@pytest.mark.parametrize(
    ("system", "machine", "kernel", "macos", "expected"),
    [
        ("Windows", "AMD64", "", "", "windows_intelx86 windows_x86_64"),
        ("Windows", "x86", "", "", "windows_intelx86"),
        ("Windows", "ARM64", "", "", "windows_arm64 windows_intelx86 windows_x86_64"),
        ("Darwin", "arm64", "RELEASE_ARM64_T6000", "15.1", "arm64-apple-darwin x86_64-apple-darwin"),
        ("Darwin", "x86_64", "RELEASE_ARM64_T6000", "15.1", "arm64-apple-darwin x86_64-apple-darwin"),
        ("Darwin", "x86_64", "RELEASE_X86_64", "15.1", "x86_64-apple-darwin"),
        ("Darwin", "x86_64", "RELEASE_X86_64", "10.14.6", "i686-apple-darwin x86_64-apple-darwin"),
        ("Linux", "x86_64", "", "", "i686-pc-linux-gnu x86_64-pc-linux-gnu"),
    ],
)
def test_each_platform_that_a_computer_runs_is_tried(monkeypatch, system, machine, kernel, macos, expected):
    monkeypatch.setattr(platform, "system", lambda: system)
    monkeypatch.setattr(platform, "machine", lambda: machine)
    monkeypatch.setattr(platform, "version", lambda: kernel)
    monkeypatch.setattr(platform, "mac_ver", lambda: (macos, (), machine))
    assert [each.name for each in computer.platforms()] == expected.split()


def test_a_sandbox_fails_if_it_stops_less_than_is_promised_for_its_system(monkeypatch):
    row = Row("the sandbox")
    with monkeypatch.context() as patched, pytest.raises(StepFailed, match="also stop reading, network"):
        patched.setattr(sys, "platform", "darwin")
        promises.check_sandbox(["writing"], row)
    assert row.finding == "stops writing"
    with monkeypatch.context() as patched:
        patched.setattr(sys, "platform", "win32")
        promises.check_sandbox(["writing"], row)


@pytest.mark.parametrize(
    ("system", "denial"), [("Windows", "Windows was always"), ("macOS", "no task has run on a Mac")]
)
def test_reach_md_denies_a_real_system_until_a_step_has_run_there(system, denial):
    rows = json.loads(page.SEEN.read_text(encoding="utf-8")).values()
    has_run = any(row.get("system", "").startswith(system) for row in rows)
    assert (denial in page.PAGE.read_text(encoding="utf-8")) != has_run


def test_reach_md_is_rewritten_without_a_loss() -> None:
    """Otherwise `--reach` would undo what was edited only in the page."""
    seen = json.loads(page.SEEN.read_text(encoding="utf-8"))
    assert page.render(seen) == page.PAGE.read_text(encoding="utf-8")
