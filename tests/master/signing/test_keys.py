"""The scientist's keys: readable only by their owner, protected by a passphrase, never overwritten."""

from __future__ import annotations

import argparse
import os
import stat
from pathlib import Path

import pytest
from pymw.tasks.task_keys import sign
from pymw_packager.private_keys import PASSPHRASE

pytest.importorskip("cryptography")
from pymw.cli import keys
from pymw.errors import KeyFileError
from pymw.programs import code_bundle
from pymw.tasks import task_keys
from pymw.tasks.task_keys import TaskKey
from pymw_worker.formats import arguments, bundle, container, signatures


def add(a: int, b: int) -> int:
    return a + b


def command(*words: str) -> int:
    parser = argparse.ArgumentParser()
    keys.add_to(parser.add_subparsers())
    options = parser.parse_args(["keys", *words])
    status: int = options.command(options)
    return status


@pytest.fixture(autouse=True)
def own_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(task_keys, "folder", lambda: tmp_path / "keys")
    monkeypatch.delenv(PASSPHRASE, raising=False)
    return tmp_path / "keys"


def test_a_key_is_made_shown_and_listed(own_folder: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert command("create") == 0
    made = task_keys.read_public(task_keys.path_of())
    assert made.id in capsys.readouterr().out
    assert command("show") == command("list") == 0
    shown = capsys.readouterr().out
    assert made.line in shown
    assert str(own_folder / "task.pub") in shown
    assert task_keys.load().id == made.id
    if os.name == "posix":
        assert stat.S_IMODE((own_folder / "task.pem").stat().st_mode) == 0o600
        assert stat.S_IMODE(own_folder.stat().st_mode) & 0o077 == 0


def test_a_key_is_never_overwritten(tmp_path: Path) -> None:
    path = tmp_path / "deep" / "my.pem"
    assert command("create", "--file", str(path)) == 0
    before = path.read_bytes()
    with pytest.raises(KeyFileError, match="already"):
        command("create", "--file", str(path))
    assert path.read_bytes() == before


def test_a_passphrase_is_needed_if_there_is_one(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "my.pem"
    monkeypatch.setenv(PASSPHRASE, "secret")
    assert command("create", "--file", str(path), "--passphrase") == 0
    assert b"ENCRYPTED" in path.read_bytes()
    assert task_keys.load(path, "secret").id == task_keys.read_public(path).id
    with pytest.raises(KeyFileError, match="needs its passphrase"):
        task_keys.load(path)
    with pytest.raises(KeyFileError, match="the passphrase is wrong"):
        task_keys.load(path, "wrong")


@pytest.mark.skipif(os.name != "posix", reason="needs file modes")
def test_a_key_that_others_can_read_is_refused(tmp_path: Path) -> None:
    path = tmp_path / "my.pem"
    task_keys.create(path)
    path.chmod(0o640)
    with pytest.raises(KeyFileError, match="others may read"):
        task_keys.load(path)


def test_an_invalid_key_is_refused_in_one_sentence(tmp_path: Path) -> None:
    with pytest.raises(KeyFileError, match="pymw keys create"):
        task_keys.load()
    path = tmp_path / "my.pem"
    path.write_text("no key")
    path.chmod(0o600)
    with pytest.raises(KeyFileError, match="damaged"):
        task_keys.load(path)
    path.with_suffix(".pub").write_text("no key")
    with pytest.raises(KeyFileError, match="not a public key"):
        task_keys.read_public(path)


def test_bundles_and_arguments_are_signed_without_changing_their_contents(tmp_path: Path) -> None:
    task_keys.create(tmp_path / "my.pem")
    key: TaskKey = task_keys.load(tmp_path / "my.pem")
    code = code_bundle.pickled(add)
    signed = code.signed(key)
    assert (signed.digest, signed.key, signed.entry) == (code.digest, code.key, code.entry)
    assert signed.signed(key).data == signed.data, "once is enough"
    box = container.read(signed.data, bundle.KIND)
    assert signatures.signers(box, bundle.KIND, {key.id: key.public}) == [key.id]
    given = sign(
        arguments.write(
            signed.digest, "task", signed.pack((1, 2)).pickle, arguments.WorkerOptions(run="run")
        ),
        key,
    )
    read = arguments.read(given)
    assert (read.bundle, read.task, read.run) == (code.digest, "task", "run")
    with pytest.raises(KeyFileError, match="neither"):
        sign(b"PYMW 1 result\n", key)
