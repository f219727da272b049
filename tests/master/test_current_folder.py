"""The quick way to read the current folder agrees with os.getcwd."""

import os
import random
from pathlib import Path

import pytest
from pymw.system import current_folder

pytestmark = pytest.mark.only_if(os.name == "posix", reason="elsewhere it is os.getcwd")


def test_it_is_the_current_folder_however_long_and_odd_its_path(tmp_path, monkeypatch):
    chance = random.Random(1)
    monkeypatch.chdir(tmp_path)
    while len(os.fsencode(Path.cwd())) < 5000:
        name = "".join(chance.choices("aZ .\näß日", k=chance.randint(3, 60)))
        Path(name).mkdir()
        os.chdir(name)
        assert current_folder.read() == str(Path.cwd())


def test_a_removed_folder_is_none(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    tmp_path.rmdir()
    assert current_folder.read() is None
