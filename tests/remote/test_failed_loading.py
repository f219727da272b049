"""A function that lacks a file while it is loaded gets the note of a call that lacks it."""

import errno
from pathlib import Path

import pymw
import pytest

from tests.master.interfaces.tasks import SOON
from tests.support.soak import more

pytestmark = pytest.mark.slow


def load(number):
    """Like the hub's library, it rewords the error without the path, after a long traceback."""
    if not Path("weights", f"model-{number}.onnx".upper()).exists():
        raise OSError(number, "check your connection") from ValueError("no network " * 1000)


class Session:
    def __init__(self, number):
        self.number = number

    def __reduce__(self):
        return load, (self.number,)


# With EIO, other computers try it, too, and the project keeps nothing but the end of their stderr.
@pytest.mark.parametrize("number", [errno.EIO, *more(errno.EINVAL)])
@pytest.mark.parametrize("holder", ["function", *more("argument")])
def test_the_note_names_the_file(site, tmp_path, monkeypatch, caplog, number, holder):
    monkeypatch.chdir(tmp_path)
    Path("weights").mkdir()
    Path("weights", f"MODEL-{number}.ONNX").write_text("1")
    session = Session(number)
    call = (lambda: session,) if holder == "function" else (lambda given: Path().exists(), session)
    with pymw.Master("boinc", site.project.folder, max_error_results=1) as master:
        error = master.submit(*call).exception(SOON)
    assert isinstance(error, pymw.LoadError) and "check your connection" in str(error)
    assert f"The program has weights/MODEL-{number}.ONNX" in caplog.text
