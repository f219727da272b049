"""A run finds the files that a call's arguments name, and tells its inputs from outputs."""

import os
import sys
import time
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest
from pymw_worker.formats import input_list
from pymw_worker.reads import arguments, uses


@pytest.fixture
def mesh(tmp_path):
    path = tmp_path / "wing.h5"
    path.touch()
    return str(path)


def found(*values, called=abs):
    return list(arguments.paths_in(called, values, True))


def test_a_path_may_be_bytes_an_option_or_a_default(mesh):
    def solve(number, path=mesh):
        pass

    assert found(os.fsencode(mesh)) == found(["-v", f"--mesh={mesh}"]) == [mesh]
    assert found(1, called=solve) == found(called=partial(solve, 1)) == [mesh]


def test_a_path_may_be_in_a_table_s_row_or_in_an_array(mesh):
    pd = pytest.importorskip("pandas")
    row = pd.Series({"seed": 1, "flat": 2, "path": mesh})
    assert found(row) == found(row.to_numpy()) == found(pd.Series([mesh])) == [mesh]


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux shows a process's open files")
def test_settings_may_name_a_file_that_the_program_is_writing(mesh):
    settings = SimpleNamespace(out=mesh)
    with Path(mesh).open("w"):
        assert found(settings) == found({"out": mesh}) == []
        assert found(mesh) == [mesh]
    with Path(mesh).open("r+"):
        assert found(settings) == [mesh]


def test_a_file_from_the_future_is_no_child_process_s_output(mesh):
    os.utime(mesh, (time.time() + 3600,) * 2)
    call = uses.Uses((time.time(), "before a child has ended"))
    call.find(mesh, 0, uses.CERTAIN)
    assert [entry[:2] for entry in call.entries()] == [(input_list.FILE, mesh)]
