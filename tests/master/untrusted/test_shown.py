"""Showing an exception from a volunteer has no side effects, under each Python of this machine."""

from __future__ import annotations

import copy
import os
import pickle
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from pymw import errors
from pymw.results import read_untrusted
from pymw_worker.pickling import values as worker_values

from tests.support.soak import more

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[3]
PROGRAM = Path(__file__).with_name("shown.py")
MEMORY = 2_000_000_000  # bytes of address space
ESCAPED = "\x1b[2Jtext"


def pythons() -> list[object]:
    """This Python, and others that the master runs under, as far as they are installed."""
    found = {sys.version_info[:2]: sys.executable}
    kept = Path.home() / ".pyenv" / "versions"
    for minor in range(10, 15):
        places = [*kept.glob(f"3.{minor}.*/bin/python"), shutil.which(f"python3.{minor}")]
        works = [
            each
            for each in places
            if each and subprocess.run([each, "-V"], capture_output=True, check=False).returncode == 0
        ]
        if works:
            found.setdefault((3, minor), str(works[0]))
    this, *others = found.values()
    return [this, *others[-1:], *more(*others[:-1])]


@pytest.mark.skipif(sys.platform == "win32", reason="needs resource limits")
@pytest.mark.parametrize("python", pythons())
def test_nothing_is_imported_opened_or_endless(python: str, tmp_path: Path) -> None:
    limit = f"import resource; resource.setrlimit(resource.RLIMIT_AS, ({MEMORY}, {MEMORY})); "
    start = f"import runpy; runpy.run_path({str(PROGRAM)!r}, run_name='__main__')"
    folders = [str(ROOT / name) for name in ("master", "worker", "packager")]
    done = subprocess.run(
        [python, "-c", limit + start],
        cwd=tmp_path,
        env={**os.environ, "PYTHONPATH": os.pathsep.join(folders), "PYTHONDONTWRITEBYTECODE": "1"},
        capture_output=True,
        text=True,
        timeout=200,
        check=False,
    )
    assert (done.returncode, done.stdout) == (0, ""), done.stderr[-2000:]


def test_an_ordinary_exception_keeps_its_message() -> None:
    for source, kind in (("1 +* 2\n", SyntaxError), ("\tx\n  y\n", IndentationError)):
        with pytest.raises(kind) as caught:
            compile(source, "model.py", "exec")
        found = read_untrusted(pickle.dumps(caught.value))
        for name in ("msg", "lineno", "offset", "text", "end_lineno", "end_offset"):
            assert getattr(found, name) == getattr(caught.value, name)
        assert found.filename == "<model.py>"
    with pytest.raises(AttributeError) as missing:
        (1).nothing  # type: ignore[attr-defined]  # noqa: B018
    assert read_untrusted(pickle.dumps(missing.value)).args == missing.value.args
    absent = read_untrusted(worker_values.dumps(ModuleNotFoundError("no x", name="x", path=Path("x.py"))))
    assert (absent.name, absent.path, absent.msg) == ("x", Path("x.py"), "no x")


class Rows(Exception):
    def __init__(self, rows: list[object]) -> None:
        super().__init__("wrong rows", rows)
        self.rows = rows

    def __str__(self) -> str:
        return f"{len(self.rows)} wrong rows"


def test_ordinary_exceptions_may_hold_large_values() -> None:
    rows: list[object] = [(each % 100, 1) for each in range(100_000)]
    assert read_untrusted(worker_values.dumps(Rows(rows))).rows == rows
    rows.append(rows)
    found = read_untrusted(worker_values.dumps(Rows(rows)))
    assert found.rows[-1] is found.rows and str(found) == "100001 wrong rows"


def test_many_times_a_long_list_is_refused() -> None:
    lists: list[object] = [[] for _ in range(50_000)]
    with pytest.raises(errors.UntrustedResult, match="no end"):
        read_untrusted(pickle.dumps(ValueError([lists] * 50_000)))


def test_text_is_kept_as_it_came_and_shown_visibly() -> None:
    error = read_untrusted(pickle.dumps(ValueError(ESCAPED)))
    assert error.args == (ESCAPED,)
    for each in (error, copy.deepcopy(error)):
        assert str(each) == r"\x1b[2Jtext"
    assert type(pickle.loads(pickle.dumps(error)).args[0]) is str
    ours = errors.TaskError(ESCAPED)
    assert (ours.param, str(ours)) == (ESCAPED, r"\x1b[2Jtext")
    trace = errors.RemoteTraceback(f"{ESCAPED}\r\n\tline")
    assert (trace.text, str(trace)) == (f"{ESCAPED}\r\n\tline", "\n\\x1b[2Jtext\r\n\tline")


def test_numpy_s_lack_of_memory_has_the_shape_of_an_array() -> None:
    np = pytest.importorskip("numpy")
    with pytest.raises(MemoryError) as caught:
        np.zeros((1 << 20, 1 << 30))
    data = worker_values.dumps(caught.value)
    assert str(read_untrusted(data)) == str(caught.value)
    caught.value.shape = (2,) * 100_000  # which its message would multiply with each other
    with pytest.raises(errors.UntrustedResult, match="array that cannot be"):
        read_untrusted(worker_values.dumps(caught.value))
