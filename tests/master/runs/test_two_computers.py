"""On a shared disk, only one computer has a run open at a time."""

import contextlib
import os
import shutil

import pymw
import pytest
from pymw.cli.main import main
from pymw.errors import RunError
from pymw.runs import run_folder, store
from pymw.system import claims

pytestmark = pytest.mark.moderate

LOGIN2 = claims.Computer("0" * 16, is_boot_invented=False, has_local_disk=False, name="login2")
REFUSAL = "is in use on the computer login2"


@pytest.fixture
def run(tmp_path):
    store.Store(tmp_path / "study").close()
    return tmp_path / "study"


def on_login2(opening, run):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(claims, "this_computer", lambda folder: LOGIN2)
        return contextlib.closing(opening(run))


@pytest.mark.parametrize("opening", [store.Store, store.open_to_read], ids=["program", "reader"])
def test_a_program_is_refused_although_locks_do_not_reach_its_computer(run, opening, monkeypatch):
    monkeypatch.setattr(claims, "_is_locked", lambda path: False)
    monkeypatch.setattr(claims, "RENEWAL_SECONDS", 0.05)
    with on_login2(opening, run), pytest.raises(RunError, match=REFUSAL):
        pymw.Master(run=run)
    pymw.Master(run=run).shutdown()
    assert not any((run / run_folder.CLAIMS).iterdir())


@pytest.mark.parametrize("command", ["status", "export", "cancel"])
def test_commands_name_the_computer(run, command, capsys):
    with on_login2(store.Store, run):
        assert main([command, str(run)]) != 0
    assert REFUSAL in " ".join(capsys.readouterr().err.split())


def test_the_same_computer_may_read_it(run):
    with on_login2(store.Store, run), on_login2(store.open_to_read, run) as connection:
        assert connection.execute("SELECT COUNT(*) FROM tasks").fetchone() == (0,)


def test_the_claim_of_a_killed_program_expires(run, tmp_path):
    with on_login2(store.Store, run):
        left = shutil.copytree(run, tmp_path / "left")
    (claim,) = (left / run_folder.CLAIMS).iterdir()
    os.utime(claim, (0, 0))
    pymw.Master(run=left).shutdown()
    assert not claim.exists()
