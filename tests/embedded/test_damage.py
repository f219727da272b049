"""A damaged copy neither replaces a good backup nor counts as restored, and `doctor` finds the damage."""

import gzip
import os
import random
import shutil
import sqlite3
import subprocess
import sys
import tarfile
from contextlib import closing

import httpx
import pytest
from pymw.boinc.protocol.jobs import Input, Workunit
from pymw.errors import ProjectError
from pymw_packager import task_keys
from pymw_server.cli.doctor import check_embedded
from pymw_server.embedded import backup, backup_archive
from pymw_server.embedded.administration import Administration
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_worker import names

from tests.embedded.command import run
from tests.embedded.conftest import served
from tests.embedded.fake_volunteer import FakeVolunteer
from tests.support.soak import more, rounds

PAGE = 4096


@pytest.fixture(scope="module")
def original(tmp_path_factory, packages):
    """The folder of a project with a collected job, a finished one and a waiting one."""
    folder = tmp_path_factory.mktemp("original") / "lab"
    with Project.create(folder, name="Lab", url="http://127.0.0.1:8080/pymw/") as project:
        trust = (task_keys.read_public(Layout(folder).key("task.pub")),)
        project.add_version(packages.get("x86_64-pc-linux-gnu", "none", trust=trust))
        for name in ("collected", "finished", "waiting"):
            arguments = Input(project.stage(name.encode(), "arguments"), names.ARGUMENTS)
            project.submit([Workunit(name=name, inputs=(arguments,))])
        with (
            served(project) as port,
            httpx.Client(base_url=f"http://127.0.0.1:{port}", trust_env=False, verify=False) as http,
        ):
            for name in ("collected", "finished"):
                client = FakeVolunteer(http, project.volunteer_key(), name.encode().hex().ljust(32, "0"))
                client.ask(1)
                client.finish(f"{name}_0", f"value of {name}".encode())
                client.ask(0)
        assert project.release_collected(["collected"]) == ["collected"]
    return folder


@pytest.fixture
def layout(original, tmp_path):
    return Layout(shutil.copytree(original, tmp_path / "lab"))


def with_content(layout, content):
    (path,) = [path for path in layout.folder.glob("*load/*/*") if path.read_bytes() == content]
    return path


def zero_page(layout, table):
    with closing(sqlite3.connect(layout.database)) as db:
        (page,) = db.execute("SELECT rootpage FROM sqlite_master WHERE name = ?", (table,)).fetchone()
    with layout.database.open("r+b") as file:
        file.seek((page - 1) * PAGE)
        file.write(bytes(PAGE))


def zero(path):
    path.write_bytes(bytes(path.stat().st_size))


def halve(path):
    path.write_bytes(path.read_bytes()[: path.stat().st_size // 2])


def app_file(layout):
    return max(layout.folder.glob("download/*/*"), key=lambda path: path.stat().st_size)


DAMAGE = {
    "table": (lambda layout: zero_page(layout, "ban"), "project.sqlite is damaged"),
    "index": (lambda layout: zero_page(layout, "result_workunit"), "project.sqlite is damaged"),
    "result": (lambda layout: zero(with_content(layout, b"value of finished")), "of finished, is damaged"),
    "no result": (lambda layout: with_content(layout, b"value of finished").unlink(), "finished, is missing"),
    "input": (lambda layout: halve(with_content(layout, b"waiting")), "unfinished jobs, is damaged"),
    "no input": (lambda layout: with_content(layout, b"waiting").unlink(), "unfinished jobs, is missing"),
    "app file": (lambda layout: halve(app_file(layout)), "app version, is damaged"),
}
for key in ("code_sign_private", "code_sign_public", "upload_secret", "owner_key", "volunteer_key"):
    DAMAGE[key] = (lambda layout, key=key: halve(layout.key(key)), key)
for key in ("task.pem", "task.pub"):
    DAMAGE[key] = (lambda layout, key=key: zero(layout.key(key)), key)
for key in ("code_sign_public", "upload_secret", "owner_key", "volunteer_key", "task.pub"):
    DAMAGE[f"no {key}"] = (lambda layout, key=key: layout.key(key).unlink(), key)
USUAL = ("table", "result", "no result", "input", "task.pem", "no upload_secret")


def as_earlier_releases_pack(layout, archive):
    with tarfile.open(archive, "w") as tar:
        for path in [layout.database, *backup._files(layout), layout.settings]:
            tar.add(path, path.relative_to(layout.folder).as_posix())


@pytest.mark.slow
@pytest.mark.parametrize("kind", [*USUAL, *more(*(kind for kind in DAMAGE if kind not in USUAL))])
def test_damage_is_found_by_backup_restore_and_doctor(layout, tmp_path, kind):
    cause, words = DAMAGE[kind]
    archive = tmp_path / "lab.tar"
    assert backup.write(layout, archive) == []
    good = archive.read_bytes()
    cause(layout)
    for allow_damage in (False, True):
        with pytest.raises(ProjectError, match=f"is left as it was: .*{words}"):
            backup.write(layout, archive, allow_damage=allow_damage)
    assert archive.read_bytes() == good
    assert sorted(path.name for path in tmp_path.iterdir()) == ["lab", "lab.tar"]
    first = next(iter(check_embedded(layout.folder)))
    assert not first.good and words in first.text and first.remedy
    as_earlier_releases_pack(layout, tmp_path / "damaged.tar")
    with pytest.raises(ProjectError, match=f"has a damaged project: .*{words}"):
        backup.restore(tmp_path / "damaged.tar", tmp_path / "restored")
    assert not (tmp_path / "restored").exists()
    assert backup.restore(archive, tmp_path / "restored") == []


@pytest.mark.slow
def test_a_damaged_project_can_be_saved_and_restored_on_request(layout, tmp_path):
    zero(with_content(layout, b"value of finished"))
    archive, restored = tmp_path / "lab.tar", tmp_path / "restored"
    assert "no backup is written" in run("backup", layout.folder, archive, status=2)
    assert "warning: " in run("backup", layout.folder, archive, "--allow-damage")
    assert "the result of finished, is damaged" in run("restore", archive, restored, "--allow-damage")


@pytest.mark.parametrize("name", ["code_sign_private", *more("task.pem")])
def test_the_last_copy_of_a_secret_key_is_kept(layout, tmp_path, name):
    backup.write(layout, tmp_path / "lab.tar")
    layout.key(name).unlink()
    with pytest.raises(ProjectError, match=f"{name} is missing, and the older backup has it"):
        backup.write(layout, tmp_path / "lab.tar")
    for _ in range(2):  # the owner keeps it elsewhere
        backup.write(layout, tmp_path / "new.tar")


def test_replaced_keys_and_stray_files_are_not_damage(layout, tmp_path, caplog):
    backup.write(layout, tmp_path / "lab.tar")
    with Project.create(tmp_path / "other", name="Other", url="http://127.0.0.1/") as other:
        public = Layout(other.folder).key("task.pub")
    with Administration.open(layout.folder) as project:
        project.change_task_key(public)
        project.new_upload_secret()
        project.new_owner_key()
    (layout.folder / "download" / "README").write_text("Don't touch")
    (layout.apps / "link").hardlink_to(layout.key("task.pub"))
    backup.write(layout, tmp_path / "lab.tar")
    assert "README is not part of a project" in caplog.text
    assert backup.restore(tmp_path / "lab.tar", tmp_path / "restored") == []


@pytest.mark.slow
@pytest.mark.parametrize("name", ["lab.tar", *more("lab.tar.gz")])
def test_a_cut_or_changed_archive_is_refused_or_has_the_same_files(layout, tmp_path, name):
    def contents(path):
        return {member.name: b"".join(member.pieces) for member in backup_archive.members(path)}

    archive, chance = tmp_path / name, random.Random(1)
    backup.write(layout, archive)
    good, expected = archive.read_bytes(), contents(archive)
    for number in range(rounds(10, 200)):
        at = chance.randrange(len(good))
        changed = good[:at] + bytes([good[at] ^ 1]) + good[at + 1 :]
        archive.write_bytes(changed if number % 2 else good[: at // 512 * 512])
        try:
            backup.restore(archive, tmp_path / "restored")
        except ProjectError:
            assert not (tmp_path / "restored").exists()
        else:  # only padding was hit
            assert contents(archive) == expected
            shutil.rmtree(tmp_path / "restored")


def test_an_earlier_backup_is_checked_by_gzip(layout, tmp_path):
    as_earlier_releases_pack(layout, tmp_path / "lab.tar")
    packed = gzip.compress((tmp_path / "lab.tar").read_bytes(), compresslevel=0)
    (tmp_path / "lab.tgz").write_bytes(packed.replace(b'name = "Lab"', b'name = "Lob"'))
    with pytest.raises(ProjectError, match="CRC check failed"):
        backup.restore(tmp_path / "lab.tgz", tmp_path / "restored")


def test_a_backup_is_read_back_before_it_replaces_the_older_one(layout, tmp_path, monkeypatch):
    archive = tmp_path / "lab.tar"
    archive.write_bytes(b"older")
    monkeypatch.setattr(os, "fsync", lambda handle: os.pwrite(handle, b"a bad disk", 20_000))
    with pytest.raises(ProjectError, match="does not match its checksum"):
        backup.write(layout, archive)
    assert archive.read_bytes() == b"older"


@pytest.mark.slow
@pytest.mark.parametrize("size", ["100k", *more("800k")])  # too small for the database, and for the archive
def test_a_full_disk_keeps_the_older_backup(layout, tmp_path, size):
    script = """
    mount -t tmpfs -o size=$1 none "$2" && cd "$2" && echo older > lab.tar || exit 9
    "$3" -m pymw.project backup "$4" lab.tar; echo $? $(ls -A) $(cat lab.tar)"""
    (tmp_path / "disk").mkdir()
    command = [
        "unshare",
        "-rm",
        "sh",
        "-c",
        script,
        "sh",
        size,
        tmp_path / "disk",
        sys.executable,
        layout.folder,
    ]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=True)
    assert done.stdout == "2 lab.tar older\n"
    assert "disk is full" in done.stderr or "No space left" in done.stderr
