"""The container with output files: what comes of a task's folder, and what strangers may put in its place."""

from __future__ import annotations

import os
import sys
from pathlib import Path

import pytest
from hypothesis import given, seed, settings
from hypothesis import strategies as st
from pymw_worker import outputs
from pymw_worker.errors import FormatError
from pymw_worker.formats import bundle, container, manifest, member_names, outcome


def tree(folder: Path) -> Path:
    for name in (
        "out.csv",
        "data/a.csv",
        "data/deep/b.csv",
        "data/c.txt",
        "__pycache__/x.pyc",
        "pymw_main.py",
    ):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(name)
    return folder


@pytest.mark.parametrize(
    ("pattern", "names"),
    [
        ("*.csv", ["out.csv"]),
        ("data", ["data/a.csv", "data/c.txt", "data/deep/b.csv"]),
        ("data/*.csv", ["data/a.csv"]),
        ("**/*.csv", ["data/a.csv", "data/deep/b.csv", "out.csv"]),
        ("**", ["data/a.csv", "data/c.txt", "data/deep/b.csv", "out.csv"]),
        ("OUT.csv", []),
    ],
)
def test_patterns_choose_files(tmp_path: Path, pattern: str, names: list[str]) -> None:
    assert sorted(outputs.chosen(outputs.left_in(str(tree(tmp_path))), [pattern], {})) == names


@pytest.mark.skipif(sys.platform == "win32", reason="needs links and pipes")
def test_links_and_pipes_stay_where_they_are(tmp_path: Path) -> None:
    (tmp_path / "secret").symlink_to("/etc/passwd")
    (tmp_path / "folder").symlink_to("/etc")
    os.mkfifo(tmp_path / "pipe")
    assert outputs.left_in(str(tmp_path)) == {}


def test_files_travel_in_pieces_and_only_as_the_result_names_them(tmp_path: Path) -> None:
    contents = {"zeros": bytes(3_000_000), "noise": os.urandom(300_000), "empty": b"", "ä/x": b"1"}
    for name, data in contents.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_bytes(data)
    packed, files = str(tmp_path / "packed"), {name: str(tmp_path / name) for name in contents}
    digest = outputs.write(packed, files)
    assert sorted(os.listdir(tmp_path)) == sorted(["packed", "zeros", "noise", "empty", "ä"])  # noqa: PTH208
    assert Path(packed).stat().st_size < 310_000
    (tmp_path / "new").mkdir()
    outputs.unpack(packed, str(tmp_path / "new"), digest)
    assert {name: (tmp_path / "new" / name).read_bytes() for name in contents} == contents
    with pytest.raises(FormatError, match="not those that the result names"):
        outputs.unpack(packed, str(tmp_path / "new"), outputs.NOTHING)
    with pytest.raises(FormatError, match="too large"):
        outputs.unpack(packed, str(tmp_path / "new"), digest, 1_000_000)
    with pytest.raises(FormatError, match="the option disk= allows 9"):
        outputs.write(packed, files, 9)


@pytest.mark.parametrize("name", ["../x", "/x", "a/../../x", "a\\..\\x", "c:x", "con", "a.", "a//b", "x\0"])
def test_a_stranger_s_names_lead_nowhere(tmp_path: Path, name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(member_names, "check", lambda names, label: None)
        data = container.pack(outputs.KIND, {}, {name: b"x"})
    (tmp_path / "packed").write_bytes(data)
    (tmp_path / "a/new").mkdir(parents=True)
    with pytest.raises(FormatError):
        outputs.unpack(str(tmp_path / "packed"), str(tmp_path / "a/new"), "")
    assert sorted(path.name for path in tmp_path.rglob("*")) == ["a", "new", "packed"]


@seed(20)
@settings(max_examples=60, deadline=None)
@given(st.data())
def test_a_damaged_container_is_refused_or_the_same(
    tmp_path_factory: pytest.TempPathFactory, data: st.DataObject
) -> None:
    folder = tmp_path_factory.mktemp("damaged")
    (folder / "a").write_bytes(b"abc" * 1000)
    digest = outputs.write(str(folder / "packed"), {"a": str(folder / "a")})
    whole = bytearray((folder / "packed").read_bytes())
    position = data.draw(st.integers(0, len(whole) - 1))
    whole[position] ^= data.draw(st.integers(1, 255))
    (folder / "packed").write_bytes(whole[: data.draw(st.sampled_from([len(whole), position]))])
    (folder / "new").mkdir()
    with pytest.raises(FormatError):
        outputs.unpack(str(folder / "packed"), str(folder / "new"), digest)


def test_a_list_that_is_too_long_is_refused() -> None:
    members = [manifest.Member("0" * 64, 0, 0, "none", f"{number:0100d}") for number in range(30_000)]
    with pytest.raises(FormatError, match="put them into an archive"):
        manifest.pack(outputs.KIND, {}, members)


def test_a_file_that_cannot_be_read_is_the_tasks_own_fault(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # On another day it could not be read either; a worker would try that again and again.
    (tmp_path / "bundle").write_bytes(bundle.pack("source", "task", "2.5-", b""))
    monkeypatch.setattr(outputs, "left_in", lambda folder: {"a.csv": str(tmp_path / "a.csv")})
    value = {"status": outcome.VALUE, "value_bytes": b""}
    slot = str(tmp_path)
    found = outputs.packed(value, slot, slot, str(tmp_path / "bundle"), ["*"], None)
    assert (found["status"], found["type"]) == (outcome.UNRETURNABLE, outcome.BAD_FILES)
    assert found["message"] == "the output file a.csv cannot be read: No such file or directory"


def test_a_temporary_file_that_a_scanner_holds_fails_no_call(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(path: str, *others: str) -> None:
        raise PermissionError(13, "The file is being used by another process", path)

    (tmp_path / "bundle").write_bytes(bundle.pack("source", "task", "2.5-", b""))
    (tmp_path / "a.csv").write_text("1")
    value = {"status": outcome.VALUE, "value_bytes": b""}
    arguments = value, str(tmp_path), str(tmp_path), str(tmp_path / "bundle"), ["*.csv", "*tmp"], None
    expected = outputs.packed(*arguments)
    monkeypatch.setattr(os, "remove", refuse)
    assert [outputs.packed(*arguments) for _ in range(2)] == [expected] * 2
    monkeypatch.setattr(os, "replace", refuse)
    with pytest.raises(PermissionError):  # which postpones the job
        outputs.packed(*arguments)
