"""Conformance of every interface: each option acts or is refused, as it declares in pymw/tasks/options.py."""

from __future__ import annotations

import random
import time
import warnings
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path
from typing import Any

import pymw
import pytest
from pymw import errors
from pymw.tasks.declarations import Interfaces, Support
from pymw.tasks.options import DECLARATIONS
from pymw_packager.warn_once import WarnOnce

from tests.master.interfaces.tasks import SOON, same, square, wait_while

TESTS = Path(__file__).parents[2]

# For each option, a use of it with the options that it needs.
EXAMPLES: dict[str, dict[str, Any]] = {
    "timeout": {"timeout": 600},
    "retries": {"retries": 1},
    "priority": {"priority": 1},
    "portable": {"portable": True},
    "python": {"python": "2.7-3.99"},
    "modules": {"modules": ["json"]},
    "dep_funcs": {"dep_funcs": [square]},
    "files": {"files": [__file__]},
    "outputs": {"outputs": "*.csv"},
    "fresh": {"fresh": True},
    "keep_process": {"keep_process": True},
    "live_output": {"live_output": True},
    "network": {"network": True},
    "agreement": {"agreement": "alike"},
    "seconds": {"seconds": 5},
    "memory": {"memory": 2e8},
    "disk": {"disk": 2e8},
    "deadline": {"deadline": 600},
    "max_result": {"max_result": 1e6},
    "max_error_results": {"max_error_results": 1},
    "cores": {"cores": 2},
    "runtime": {"runtime": "wasi"},
    "packages": {"packages": ["numpy"]},
    "environment": {"environment": False},
    "in_place": {"in_place": True},
    "gpu": {"gpu": "opencl"},
    "gpu_memory": {"gpu": "opencl", "gpu_memory": 1e9},
    "platforms": {"platforms": "64-bit"},
    "shared_disk": {"shared_disk": True},
    "doubts": {"doubts": "warn"},
}

# Options that need a graphics card, a runtime, an index of packages, a worker that stays or unlike computers,
# and the folder whose tests have these.
SHOWN_ELSEWHERE = {
    "gpu": "gpu",
    "gpu_memory": "gpu",
    "runtime": "wasi",
    "packages": "layers",
    "environment": "layers",
    "keep_process": "stay",
    "platforms": "remote",
    "shared_disk": "join",
}


def shows(*options: str) -> Callable[[Any], Any]:
    """Mark a test of the conformance suite that fails if an interface ignores one of these options."""

    def mark(test: Any) -> Any:
        test.shown_options = (*getattr(test, "shown_options", ()), *options)
        return test

    return mark


def count_calls() -> int:
    """Return how often this process has made this call."""
    time.calls = getattr(time, "calls", 0) + 1
    return time.calls


def write_note() -> None:
    Path("note.txt").write_text("written", encoding="utf-8")


def _with(support: Support, master: pymw.Master) -> list[str]:
    kind = master._interface.kind
    return [name for name, declaration in DECLARATIONS.items() if declaration.support(kind) is support]


def warning_if_unsupported(master: pymw.Master, option: str) -> AbstractContextManager[object]:
    """Expect the warning that an option has no effect, if the master's interface gives one."""
    if option not in _with(Support.WARNS, master):
        return nullcontext()
    master._warnings = WarnOnce()  # a master warns once, and other tests share this one
    return pytest.warns(UserWarning, match=f"{option}=True has no effect")


class EachOption:
    """A part of Conformance."""

    def _shown_options(self) -> set[str]:
        """Return the options of the tests that apply to this interface."""
        shown: set[str] = set()
        for name in dir(type(self)):
            test = getattr(type(self), name)
            marks = [mark for mark in getattr(test, "pytestmark", ()) if mark.name == "needs"]
            if all(getattr(self, flag) for mark in marks for flag in mark.args):
                shown.update(getattr(test, "shown_options", ()))
        return shown

    @pytest.mark.sample
    def test_each_option_that_this_interface_supports_has_a_test(self, master: pymw.Master) -> None:
        shown = self._shown_options()
        for option, folder in SHOWN_ELSEWHERE.items():
            sources = [path.read_text(encoding="utf-8") for path in (TESTS / folder).rglob("test_*.py")]
            if any(f"{option}=" in source for source in sources):
                shown.add(option)
        if master._interface.kind is Interfaces.MULTICORE:  # tests/master/test_cores.py
            shown.add("cores")
        if master._interface.kind is not Interfaces.USERS_OWN:  # they say by flags what they support
            unshown = sorted(set(_with(Support.ACTS, master)) - shown)
            assert not unshown, f"this interface declares that it acts on {unshown}: add a test with @shows"

    @pytest.mark.sample
    def test_an_option_that_it_does_not_support_is_refused(self, master: pymw.Master) -> None:
        unmatched = sorted(EXAMPLES.keys() ^ DECLARATIONS.keys())
        assert not unmatched, f"EXAMPLES must have one entry for each field of Options: see {unmatched}"
        for option in _with(Support.REFUSES, master):
            with pytest.raises(errors.FunctionError, match=next(iter(EXAMPLES[option]))):
                master.options(**EXAMPLES[option]).submit(same, 1)
        for option in _with(Support.WARNS, master):
            with warning_if_unsupported(master, option):
                assert master.options(**EXAMPLES[option]).submit(same, 1).result(SOON) == 1

    def test_a_program_with_options_for_other_computers_runs_unchanged(self, master: pymw.Master) -> None:
        for option in _with(Support.NEEDLESS, master):
            master = master.options(**EXAMPLES[option])
        with warnings.catch_warnings():
            warnings.simplefilter("error")
            assert master.submit(same, 1).result(SOON) == 1

    @shows("timeout")
    def test_a_task_that_exceeds_its_time_limit_fails(self, master: pymw.Master, tmp_path: Path) -> None:
        # Not every interface can stop the task. It would miss a new file, as tmp_path is removed at once.
        hold = tmp_path / "hold"
        hold.touch()
        try:
            error = master.options(timeout=0.2).submit(wait_while, hold).exception(SOON)
        finally:
            hold.unlink()
        assert isinstance(error, errors.TimeLimitExceeded)

    @pytest.mark.slow
    @shows("doubts")
    @pytest.mark.needs("own_processes")
    @pytest.mark.filterwarnings("ignore:.* uses a random generator")
    def test_equal_random_numbers_raise_unless_a_warning_is_enough(self, master: pymw.Master) -> None:
        generator, number = random.Random(1), random.Random(1).random()
        raised = master.map(lambda _: generator.random(), range(2), timeout=SOON, errors="return")
        assert [(type(error), error.value) for error in raised] == [(pymw.DoubtError, number)] * 2
        warned = master.options(doubts="warn").map(lambda _: generator.random(), range(2), timeout=SOON)
        assert list(warned) == [number] * 2

    @shows("fresh")
    @pytest.mark.needs("stops_tasks")
    def test_each_fresh_call_has_a_new_process(self, master: pymw.Master) -> None:
        counts = master.options(fresh=True).map(lambda _: count_calls(), range(3), timeout=SOON)
        assert list(counts) == [1, 1, 1]

    @shows("in_place")
    @pytest.mark.needs("takes_files", "own_processes")
    def test_output_files_go_into_the_program_s_folder(
        self, master: pymw.Master, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.chdir(tmp_path)
        master.options(outputs="note.txt", in_place=True).submit(write_note).result(SOON)
        assert (tmp_path / "note.txt").read_text(encoding="utf-8") == "written"
