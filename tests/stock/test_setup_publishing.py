"""pymw_setup publishes PyMW's application: whole, and nothing else that the project has."""

from __future__ import annotations

import stat
from pathlib import Path

import pytest
from pymw_server.stock.setup import project_files

from tests.stock.fresh_project import PLATFORMS, QUICK, FreshProject
from tests.stock.stock_project import StockProject
from tests.support.soak import more


def test_unfinished_versions_of_other_applications_are_not_published(
    fresh_project: FreshProject, key: Path, tmp_path: Path
) -> None:
    """BOINC's tools publish all that is in apps/ and project.xml."""
    other = fresh_project.folder / "apps/other/2.01/x86_64-pc-linux-gnu"
    other.mkdir(parents=True)
    (other / "half_a_program").write_text("half")
    (other / "version.xml").write_text(
        "<version><file><physical_name>half_a_program</physical_name></file></version>"
    )
    (fresh_project.folder / "apps/no_application_yet").mkdir()
    fresh_project.database.change(
        "INSERT INTO app (create_time, name, user_friendly_name) VALUES (1, 'other', 'Renamed by hand')"
    )
    declared = fresh_project.folder / "project.xml"
    entries = "".join(
        f"<app><name>{name}</name><user_friendly_name>As planned</user_friendly_name></app>"
        for name in ("other", "not_yet")
    )
    declared.write_text(declared.read_text().replace("</boinc>", f"{entries}</boinc>"))
    fresh_project.setup("-p", tmp_path / "tasks", "--key", key, *QUICK)
    assert fresh_project.versions().keys() == {(100, platform) for platform in PLATFORMS}
    assert not (fresh_project.folder / "download/half_a_program").exists()
    assert set(
        fresh_project.database.rows("SELECT name, user_friendly_name FROM app WHERE name NOT LIKE 'pymw_%%'")
    ) == {
        ("other", "Renamed by hand"),
        ("pymw", "PyMW"),
    }
    assert "As planned" in declared.read_text()
    assert (fresh_project.folder / "reread_db").exists(), "the feeder must hear of the versions"


@pytest.mark.parametrize("suffix", [".zip.gz", *more(".zip")])
def test_half_a_file_in_download_is_found_and_repaired(
    fresh_project: FreshProject, key: Path, tmp_path: Path, suffix: str
) -> None:
    """A full disk leaves one, which update_versions takes for another file of the same name for ever."""
    fresh_project.setup("-p", tmp_path / "tasks", "--key", key, *QUICK)
    (worker,) = fresh_project.folder.glob(f"download/pymw_worker_*{suffix}")
    worker.write_bytes(worker.read_bytes()[:100])
    faults = fresh_project.faults()
    assert sum(f"{worker} is missing or damaged" in fault for fault in faults) == len(PLATFORMS)
    fresh_project.setup("--upgrade", *QUICK)
    assert not [fault for fault in fresh_project.faults() if "damaged" in fault]


def test_a_retired_application_is_offered_again(
    fresh_project: FreshProject, key: Path, tmp_path: Path
) -> None:
    """On BOINC's page for administrators one retires an application, or each of its versions."""
    arguments = ("-p", tmp_path / "tasks")
    fresh_project.setup(*arguments, "--key", key, *QUICK)
    fresh_project.database.change("UPDATE app SET deprecated = 1")
    assert "volunteers get its tasks again" in fresh_project.setup(*arguments)
    assert fresh_project.database.rows("SELECT name FROM app WHERE deprecated") == [("pymw_layers",)]
    assert fresh_project.versions().keys() == {(100, platform) for platform in PLATFORMS}
    fresh_project.database.change("UPDATE app_version SET deprecated = 1")
    assert "version 1.01 of the application, for tasks signed with 1 key" in fresh_project.setup(
        *arguments, *QUICK
    )


def test_all_users_of_the_project_s_group_may_submit(stock_project: StockProject) -> None:
    """The web server would make folders in which others may not write."""
    home = stock_project.home
    (not_yet,) = project_files.check_sharing(home)
    assert "closed to other users" in not_yet.text
    project_files.share(home)
    folders = [home.download_dir, home.in_download("any").parent, home.folder / "templates/tmp"]
    assert [stat.S_IMODE(folder.stat().st_mode) & 0o2070 for folder in folders] == [0o2070] * 3
    (fine,) = project_files.check_sharing(home)
    assert fine.good and fine.text.startswith("all users in the group")
    folders[1].chmod(0o755)
    (closed,) = project_files.check_sharing(home)
    assert f"{folders[1]} is closed to other users" in closed.text and "chmod g+rwxs" in closed.remedy
    assert project_files.share(home) == "open" and all(
        finding.good for finding in project_files.check_sharing(home)
    )
