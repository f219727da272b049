"""A sent link to a sent file stays a link."""

import os
from pathlib import Path

import pymw
import pytest

pytestmark = pytest.mark.slow
LINKS = ("current", "opt/lib/same")


def read_neighbours():
    return [(Path(link).resolve().parent.parent / "etc" / "rate").read_text() for link in LINKS]


def write_through_link():
    Path("current").write_text("new")
    return Path("opt/lib/model").read_text()


@pytest.mark.parametrize("interface", ["multicore", "generic"])
def test_a_link_leads_to_the_neighbours_of_its_file(tmp_path, monkeypatch, interface):
    monkeypatch.chdir(tmp_path)
    for name in ("opt/lib/model", "opt/etc/rate"):
        Path(name).parent.mkdir(parents=True)
        Path(name).write_text("5")
    Path("current").symlink_to("opt/lib/model")
    Path("opt/lib/same").symlink_to("model")
    files = ["current", "opt/lib", "opt/etc"]
    with pymw.Master(interface, max_workers=1, files=files, spot_check=False) as master:
        reading = master.options(outputs="**").submit(read_neighbours)
        assert (reading.result(60), reading.files) == (read_neighbours(), {})
        writing = master.options(outputs="current").submit(write_through_link)
        assert (writing.result(60), writing.files["current"].read_text()) == ("new", "new")
    assert Path("current").read_text() == "5"


def look_into(folder):
    return sorted((path.name, path.resolve().name, path.read_text()) for path in folder.glob("*"))


def test_a_link_in_the_directory_of_an_argument_stays_a_link(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    folders = [Path("first"), Path("second"), Path("first")]
    for folder in folders[:2]:
        folder.mkdir()
        (folder / "model.2").write_text(folder.name)
        (folder / "model").symlink_to("model.2")
    with pymw.Master("generic", max_workers=1, files=True, spot_check=False) as master:
        assert list(master.map(look_into, folders, timeout=60)) == list(map(look_into, folders))
        looking = master.options(outputs="**").submit(look_into, folders[0])
        assert (looking.result(60), looking.files) == (look_into(folders[0]), {})


def resolved(*paths):
    return [(path.resolve().name, path.read_text()) for path in paths]


def resolved_with_shared(path):
    return (
        resolved(path),
        Path("model.3").read_text(),
        Path("newest").read_text(),
        Path("newest").resolve().name,
    )


@pytest.mark.parametrize("interface", ["multicore", "generic"])
def test_a_link_and_its_file_may_travel_in_different_ways(tmp_path, monkeypatch, interface):
    monkeypatch.chdir(tmp_path)
    for link, name in (("oldest", "model.1"), ("newest", "model.2"), ("shared", "model.3")):
        Path(name).write_text(name)
        Path(link).symlink_to(name)
    with pymw.Master(interface, max_workers=1, files=True, spot_check=False) as master:
        in_arguments = Path("oldest"), Path("model.1")
        assert master.submit(resolved, *in_arguments).result(60) == resolved(*in_arguments)
        paths = [Path("shared"), Path("model.2"), Path("shared")]
        values = list(master.map(resolved_with_shared, paths, timeout=60))
        assert [each[0] for each in values] == list(map(resolved, paths)) and values[1][-1] == "model.2"
        listing = master.options(files=["model.1"], outputs="**")
        future = listing.submit(pymw.command("readlink"), Path("oldest"))
        assert (future.result(60).stdout, future.files) == ("model.1\n", {})


@pytest.mark.parametrize("files", [["bin", "opt"], ["study"]])
def test_a_program_in_a_linked_directory_finds_its_neighbours(tmp_path, monkeypatch, files):
    top = tmp_path / "study"
    for name in ("bin", "etc"):
        (top / "opt" / name).mkdir(parents=True)
    (top / "opt/etc/rate").write_text("5")
    (top / "opt/bin/solver").write_text('#!/bin/sh\ncat "$(dirname "$(readlink -f "$0")")/../etc/rate"')
    (top / "opt/bin/solver").chmod(0o755)
    (top / "bin").symlink_to("opt/bin")
    monkeypatch.chdir(tmp_path if files == ["study"] else top)
    solver = pymw.command(os.path.relpath(top / "bin/solver"), shell=True)
    with pymw.Master("generic", max_workers=1, files=files, spot_check=False) as master:
        assert master.submit(solver).result(60).stdout == "5"
