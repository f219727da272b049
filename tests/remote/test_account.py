"""The account key: readable only by its owner, and never shown."""

from __future__ import annotations

import io
import os
from pathlib import Path

import pytest
from pymw.boinc.remote import account_key
from pymw.boinc.remote.account_key import VARIABLE, AccountKey
from pymw.cli import main
from pymw.errors import KeyFileError
from pymw.interfaces.boinc import BOINCInterface

from tests.remote.conftest import Site

KEY = "0123456789abcdef0123456789abcdef"


@pytest.fixture(autouse=True)
def no_other_keys(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    monkeypatch.delenv(VARIABLE, raising=False)


def test_repr_hides_the_key() -> None:
    assert KEY not in repr(AccountKey(KEY))
    with pytest.raises(KeyFileError) as caught:
        AccountKey("not " + KEY)
    assert KEY not in str(caught.value)


def test_the_command_keeps_a_key_that_is_right(
    idle: Site, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("sys.stdin", io.StringIO(idle.key + "\n"))
    assert main.main(["account", "add", idle.url]) == 0
    path = account_key.key_path(idle.url)
    assert path.read_text() == idle.key + "\n"
    assert os.name != "posix" or path.stat().st_mode & 0o777 == 0o600
    BOINCInterface(idle.url.rstrip("/")).close()
    assert main.main(["account", "remove", idle.url]) == 0
    assert main.main(["account", "remove", idle.url]) == 2
    captured = capsys.readouterr()
    assert idle.key not in captured.out + captured.err


def test_the_command_does_not_keep_a_wrong_key(
    idle: Site, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("sys.stdin", io.StringIO(KEY + "\n"))
    assert main.main(["account", "add", idle.url]) == 2
    assert "does not know this account key" in capsys.readouterr().err
    assert not account_key.key_path(idle.url).exists()


def test_projects_of_one_server_have_separate_keys() -> None:
    urls = (
        "https://a.example/x/",
        "https://a.example/y/",
        "https://a.example:8443/x/",
        "http://b.example/x/",
    )
    assert len({account_key.key_path(url) for url in urls}) == 4
    assert account_key.key_path(urls[0]).name == "a.example_x.key"


@pytest.mark.parametrize("text", [f"\ufeff{KEY}\r\n", KEY.upper(), f"“{KEY}”"])
def test_a_key_is_read_as_editors_save_it(tmp_path: Path, text: str) -> None:
    path = tmp_path / "key"
    path.touch(0o600)
    path.write_bytes(text.encode())
    assert account_key.read_key(path).text == KEY


@pytest.mark.skipif(os.name != "posix", reason="files have no such modes")
def test_a_file_that_others_can_read_is_refused(tmp_path: Path) -> None:
    path = tmp_path / "key"
    path.write_text(KEY)
    path.chmod(0o640)
    with pytest.raises(KeyFileError, match="chmod 600"):
        account_key.find_key("https://a.example/", path)
    path.chmod(0o600)
    assert account_key.find_key("https://a.example/", path).text == KEY
    path.write_text("nonsense")
    with pytest.raises(KeyFileError, match=f"{path}: that is not an account key"):
        account_key.find_key("https://a.example/", path)
