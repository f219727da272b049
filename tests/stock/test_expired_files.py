"""Input files from web RPCs are removed when no job needs them any longer, and no other files are."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest
from pymw.boinc.protocol.statuses import State
from pymw.errors import ProjectError
from pymw_server.stock.assimilator import expired_files

from tests.stock.daemon import Assimilator
from tests.stock.expiring import Rounds, one_round
from tests.stock.fake_job_file import LATER, PAST, JobFiles
from tests.stock.stock_project import Attempt, StockProject
from tests.support.mariadb import MariaDB
from tests.support.require import require

TROUBLE = "[CRITICAL]"


def needs(project: StockProject, state: int, *names: str) -> None:
    """Add a workunit with these input files and this assimilate_state."""
    infos = "".join(f"<file_info>\n<name>{name}</name>\n</file_info>\n" for name in names)
    columns = {"name": f"pymw_1_{state}_{names}"[:190], "appid": project.app, "assimilate_state": state}
    project.insert("workunit", xml_doc=infos.encode(), batch=5, **columns)


def test_only_expired_files_are_removed(stock_project: StockProject, files: JobFiles) -> None:
    gone = [files.upload(b"old", PAST), files.upload(b"old", PAST, "arguments")]
    kept = [files.upload(b"new", LATER), files.upload(b"for ever", 0.0)]
    hexadecimal = "0123456789abcdef" * 2
    foreign = [
        "jf_d41d8cd98f00b204e9800998ecf8427e",
        f"pymw_bundle_{hexadecimal}",
        f"pymw_remote_bundle_{hexadecimal}.more",
        f"pymw_remote_bundle_{hexadecimal[::-1].upper()}",
        f"pymw_remote_other_{hexadecimal}",
        f"pymwXremoteXbundle_{hexadecimal}",
    ]
    for name in foreign:
        files.put(name, b"not ours", PAST)
    log = one_round(stock_project)
    assert files.whole(*kept, *foreign)
    assert log.count("has expired and is removed") == len(gone)
    assert "Removed 2 input files that have expired." in log
    assert TROUBLE not in log
    assert one_round(stock_project) == ""


@pytest.mark.parametrize(("state", "stays"), [(0, True), (1, True), (2, False)])
def test_files_of_unfinished_workunits_stay(
    stock_project: StockProject, files: JobFiles, state: int, stays: bool
) -> None:
    used, unused = files.upload(b"used", PAST), files.upload(b"unused", PAST)
    arguments = files.upload(b"used", PAST, "arguments")
    needs(stock_project, state, used, arguments)
    one_round(stock_project)
    assert files.whole(*[used, arguments] * stays)
    assert not files.query(unused, LATER)
    stock_project.database.change("UPDATE workunit SET assimilate_state = 2")
    one_round(stock_project)
    assert files.whole()


def test_files_of_earlier_rounds_go_while_their_program_runs(
    stock_project: StockProject, files: JobFiles
) -> None:
    """A job that was submitted by URL is not marked as done before its program ends."""
    names = {
        job: files.upload(job.encode(), PAST) for job in ("ended", "just_ended", "with_spare", "waiting")
    }
    for job, name in names.items():
        columns = {"xml_doc": f"<name>{name}</name>".encode(), "assimilate_state": int(job != "waiting")}
        (workunit,) = stock_project.finished({job: Attempt()}, batch=5, **columns)
        if job == "with_spare":
            stock_project.insert("result", name="spare", workunitid=workunit, server_state=State.IN_PROGRESS)
    stock_project.database.change(
        "UPDATE workunit SET mod_time = NOW() - INTERVAL 1 HOUR WHERE name <> 'just_ended'"
    )
    one_round(stock_project)
    assert files.whole(names["just_ended"], names["with_spare"], names["waiting"])


def test_batches_of_programs_that_were_killed_end(stock_project: StockProject) -> None:
    """Their jobs are not given out any more, and the assimilator may let BOINC delete the results."""
    batches = {}
    for name, expires in (("expired", 1.0), ("busy", 1.0), ("later", 4e9), ("never", 0.0)):
        common = {"name": name, "app_id": stock_project.app, "state": 1, "expire_time": expires}
        batches[name] = stock_project.insert("batch", **common)
        done = stock_project.finished({f"pymw_{name}_1": Attempt()}, batch=batches[name])
        (open_,) = stock_project.finished({f"pymw_{name}_2": Attempt(outcome=0)}, batch=batches[name])
        stock_project.database.change(
            "UPDATE workunit SET canonical_resultid = 0, assimilate_state = 0 WHERE id = %s", (open_,)
        )
        assert done != [open_]
    stock_project.database.change(
        "UPDATE workunit SET mod_time = FROM_UNIXTIME(1000000000) WHERE name LIKE 'pymw_expired%%'"
    )
    assert "Retired 1 expired batch." in one_round(stock_project)
    assert dict(stock_project.database.rows("SELECT name, state FROM batch")) == {
        "expired": 4, "busy": 1, "later": 1, "never": 1,
    }  # fmt: skip
    assert stock_project.database.rows("SELECT name FROM workunit WHERE error_mask = 16") == [
        ("pymw_expired_2",)
    ]


def test_retired_batches_are_deleted_after_their_last_workunit(stock_project: StockProject, monkeypatch):
    monkeypatch.setattr(expired_files, "_EMPTY_BATCHES", expired_files._EMPTY_BATCHES.replace("1000", "2"))
    insert, ours = stock_project.insert, stock_project.app

    def names():
        return {name for (name,) in stock_project.database.rows("SELECT name FROM batch")}

    in_use = insert("batch", name="in use", app_id=ours, state=4)
    insert("workunit", name="pymw_1_1", appid=ours, batch=in_use, assimilate_state=2)
    for app in ("pymw_gpu", "pymw_layers", "pymw_on_windows_x86_64"):
        insert("batch", name=app, app_id=insert("app", name=app), state=4)
    for app in ("example_app", "pymwx"):
        insert("batch", name=app, app_id=insert("app", name=app), state=4)
    for state in range(5):
        insert("batch", name=f"state {state}", app_id=ours, state=state)
    insert("batch", name="killed after aborting", app_id=ours, state=3, expire_time=1.0)
    kept = {"example_app", "pymwx", "state 0", "state 1", "state 2", "state 3"}
    one_round(stock_project)
    assert names() == kept | {"in use"}
    stock_project.database.change("DELETE FROM workunit")  # BOINC's db_purge
    one_round(stock_project)
    assert names() == kept


def test_all_workunits_are_looked_at(
    stock_project: StockProject, files: JobFiles, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(expired_files, "_UNFINISHED", expired_files._UNFINISHED.replace("1000", "2"))
    used = [files.upload(bytes([number]), PAST) for number in range(9)]
    for number, name in enumerate(used):
        needs(stock_project, number % 2, name)
    one_round(stock_project)
    assert files.whole(*used)


def test_a_workunit_that_ends_during_the_scan_is_seen(stock_project: StockProject, files: JobFiles) -> None:
    used = files.upload(b"used", PAST)
    needs(stock_project, 0, used)
    needs(stock_project, 1, "other")
    one_round(
        stock_project,
        lambda: stock_project.database.change("UPDATE workunit SET assimilate_state = 1"),
    )
    assert files.whole(used)


def test_a_file_that_is_gone_leaves_no_row_and_no_note(stock_project: StockProject, files: JobFiles) -> None:
    deleted, without_note, without_folder = (files.upload(data, PAST) for data in (b"1", b"2", b"3"))
    files.path(deleted).unlink()
    files.md5(without_note).unlink()
    shutil.rmtree(files.path(without_folder).parent)
    log = one_round(stock_project)
    assert files.whole()
    assert "Removed 1 input files" in log
    assert TROUBLE not in log


def test_a_link_is_removed_but_not_its_target(
    stock_project: StockProject, files: JobFiles, tmp_path: Path
) -> None:
    (tmp_path / "precious").touch()
    name = files.upload(b"old", PAST)
    files.path(name).unlink()
    files.path(name).symlink_to(tmp_path / "precious")
    one_round(stock_project)
    assert files.whole()
    assert (tmp_path / "precious").exists()


# Others at the same time.


def test_a_file_that_is_renewed_during_a_round_stays(stock_project: StockProject, files: JobFiles) -> None:
    asked, other = files.upload(b"asked for", PAST), files.upload(b"other", PAST)
    answers = list[bool]()
    one_round(stock_project, lambda: answers.extend([files.query(asked, LATER)] * (not answers)))
    assert answers == [True]
    assert files.whole(asked)
    assert files.rows() == {asked: LATER}
    assert not files.query(other, LATER)


def test_a_locked_row_is_left_for_later(stock_project: StockProject, files: JobFiles) -> None:
    name = files.upload(b"old", PAST)
    with files.database.transaction():
        files.database.rows("SELECT id FROM job_file FOR UPDATE")
        rounds = Rounds(stock_project)
        with pytest.raises(ProjectError, match="Lock wait timeout exceeded"):
            rounds.one()
        assert files.path(name).exists()
    rounds.one()
    assert files.whole()


# What it does not do.


def test_an_unwritable_folder_is_logged_once(stock_project: StockProject, files: JobFiles) -> None:
    names = [files.upload(bytes([number]), PAST) for number in range(5)]
    folder = stock_project.home.download_dir
    mounted = subprocess.run(["mount", "--bind", folder, folder], capture_output=True, check=False)
    require(mounted.returncode == 0, "to mount, as root")
    rounds = Rounds(stock_project)
    try:
        subprocess.run(["mount", "-o", "remount,ro,bind", folder], check=True)
        log = rounds.one() + rounds.one()
        assert files.whole(*names)
    finally:
        subprocess.run(["umount", folder], check=True)
    assert log.count("cannot be removed: Read-only file system: input files that have expired stay") == 1
    assert log.count(TROUBLE) == 1
    assert "Removing expired input files: all right again" in rounds.one()
    assert files.whole()


def test_an_unremovable_file_does_not_block_the_others(stock_project: StockProject, files: JobFiles) -> None:
    stuck, other = files.upload(b"stuck", PAST), files.upload(b"other", PAST)
    files.path(stuck).unlink()
    files.path(stuck).mkdir()
    log = one_round(stock_project)
    assert f"{files.path(stuck)} cannot be removed: Is a directory" in log
    assert list(files.rows()) == [stuck]
    assert not files.query(other, LATER)


def test_a_download_folder_that_is_not_mounted_loses_no_rows(
    stock_project: StockProject, files: JobFiles
) -> None:
    name = files.upload(b"old", PAST)
    folder, away = stock_project.home.download_dir, stock_project.home.folder / "away"
    folder.rename(away)
    folder.mkdir()
    log = one_round(stock_project)
    assert f"{folder} is empty, as if its file system were not mounted" in log
    assert list(files.rows()) == [name]
    folder.rmdir()
    away.rename(folder)
    one_round(stock_project)
    assert files.whole()


def test_a_database_that_stops_during_a_round_is_waited_for(
    stock_project: StockProject, files: JobFiles, mariadb: MariaDB
) -> None:
    name = files.upload(b"old", PAST)
    kill = [mariadb.kill]
    rounds = Rounds(stock_project, lambda: kill and kill.pop()())
    try:
        with pytest.raises(ProjectError, match="the database boinc"):
            rounds.one()
        assert files.path(name).exists()
    finally:
        mariadb.start()
    assert "Removed 1 input files" in rounds.one()
    assert files.whole()


# No faster than others can wait.


def test_a_round_pauses_for_other_work(
    stock_project: StockProject, files: JobFiles, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(expired_files, "_TURN", 0.0)
    monkeypatch.setattr(expired_files, "_REMOVED", 2)
    for number in range(7):
        files.upload(bytes([number]), PAST)
    rounds = Rounds(stock_project)
    left = list[int]()
    while files.rows():
        rounds.turn()
        left.append(len(files.rows()))
    assert left == [7, 7, 5, 3, 1, 0]  # in the first turn batches are ended
    files.upload(b"the next round is not due", PAST)
    for _ in range(5):
        rounds.turn()
    assert len(files.rows()) == 1


def test_files_beyond_a_round_s_limit_wait_for_the_next(
    stock_project: StockProject, files: JobFiles, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(expired_files, "_FIND", expired_files._FIND.replace("20000", "3"))
    monkeypatch.setattr(expired_files, "_FILES", 3)
    monkeypatch.setattr(expired_files, "_TURN", 600)  # so that a turn is a round on a busy machine, too
    names = [files.upload(bytes([number]), PAST) for number in range(8)]
    needs(stock_project, 0, *names[:4])
    rounds = Rounds(stock_project)
    for left in (8, 6, 4, 4):  # without a pause, except before the last, which is not due
        rounds.turn()
        assert len(files.rows()) == left
    assert files.whole(*names[:4])
    stock_project.database.change("UPDATE workunit SET assimilate_state = 2")
    assert "Removed 3" in rounds.one()
    rounds.turn()
    assert files.whole()


def test_only_one_of_several_daemons_removes_files(stock_project: StockProject, files: JobFiles) -> None:
    name = files.upload(b"old", PAST)
    apps = {"pymw": stock_project.app, "other": stock_project.insert("app", name="other")}
    for app, options in (("pymw", ("--mod", "2", "1")), ("other", ())):
        with Assimilator(stock_project, *options, "-app", app) as daemon:
            for number in range(2):  # before the second is looked at, there was a pause
                jobs = {f"{app}_{number}{letter}": Attempt() for letter in "ab"}
                mine = [one for one in stock_project.finished(jobs, appid=apps[app]) if one % 2]
                query = "SELECT assimilate_state FROM workunit WHERE id = %s"
                daemon.wait_for(lambda: stock_project.database.rows(query, mine) == [(2,)])  # noqa: B023
    assert files.whole(name)
    with Assimilator(stock_project, "--mod", "2", "0") as daemon:
        daemon.wait_for(files.whole)
