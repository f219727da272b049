"""Files keep their times in both directions."""

import os
from pathlib import Path

import pymw
import pytest
from pymw_worker.errors import FormatError
from pymw_worker.formats import file_times

TIME = 1_700_000_000_123_456_700


def read_and_write(name):
    Path("index.out").write_text("1")
    os.utime("index.out", ns=(TIME, TIME + 100))
    return Path(name).stat().st_mtime_ns


@pytest.mark.slow
def test_inputs_and_outputs_keep_their_nanoseconds(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("data.txt").write_text("1")
    os.utime("data.txt", ns=(TIME, TIME))
    with pymw.Master("generic", max_workers=1, outputs="*.out", spot_check=False) as master:
        for files in (["data.txt"], True):
            future = master.options(files=files).submit(read_and_write, Path("data.txt"))
            assert future.result(60) == TIME
            assert future.files["index.out"].stat().st_mtime_ns == TIME + 100


def test_stored_whole_seconds_are_read_and_other_texts_are_refused():
    assert (file_times.seconds("1700000000"), file_times.seconds("-2.500000000")) == (1.7e9, -1.5)
    for text in ("", "nan", "1e9", "1.5", "9" * 5000, "1\n"):
        with pytest.raises(FormatError):
            file_times.seconds(text)
