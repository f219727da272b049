"""Files that people edit or paste are UTF-8, or UTF-16 with a byte order mark. Nothing else is guessed."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest
from pymw.boinc.remote import account_key
from pymw.errors import PyMWError
from pymw.tasks import task_keys
from pymw_packager import task_keys as trusted_keys
from pymw_packager.errors import PackagerError
from pymw_packager.layers import stated

READERS: dict[str, tuple[str, Callable[[Path], object]]] = {
    "requirements": ("requirements.txt", stated.read),
    "account key": ("account", lambda path: account_key.read_key(path).text),
    "private key": ("key.pem", lambda path: task_keys.load(path).public),
    "public key": ("key.pub", lambda path: task_keys.read_public(path).public),
    "trusted key": ("key.pub", trusted_keys.read_public),
}


@pytest.mark.parametrize(("name", "read"), READERS.values(), ids=READERS)
def test_only_unicode_is_read(name: str, read: Callable[[Path], object], tmp_path: Path) -> None:
    task_keys.create(tmp_path / "key.pem")
    (tmp_path / "requirements.txt").write_text("# Łódź\nsix==1.17.0\n", "utf-8")
    (tmp_path / "account").write_text("0123456789abcdef" * 2 + "\n", "utf-8")
    path = tmp_path / name
    path.chmod(0o600)
    text, expected = path.read_text("utf-8"), read(path)
    for encoding in ("utf-8", "utf-16-le", "utf-16-be"):
        path.write_text(f"\ufeff{text}", encoding, newline="\r\n")
        assert read(path) == expected
    for content, line in (("\n# Łódź\n".encode("cp1250"), 2), (text.encode("utf-16-le"), 1)):
        path.write_bytes(content)
        with pytest.raises((PyMWError, PackagerError), match=f"{name}.* line {line} .*save it as UTF-8"):
            read(path)
