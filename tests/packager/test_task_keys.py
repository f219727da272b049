"""The keys whose tasks an app version runs: read from files, written to its configuration, described."""

from __future__ import annotations

import json
from pathlib import Path
from unittest import mock

import pytest
from pymw_packager import app_version, cli, in_launcher, task_keys
from pymw_packager.app_version import Recipe
from pymw_packager.errors import UsageError
from pymw_packager.launcher_config import LauncherConfig, of_app_version
from pymw_packager.progress import Progress
from pymw_platforms import load

PUBLIC = ["3d4017c3e843895a92b70aa74d1b7ebc9c982ccf2ec4968cc0cd55f12af4660c", "11" * 32]
PLATFORM = "i686-apple-darwin"  # no Python comes along: built in a moment


@pytest.fixture
def files(tmp_path: Path) -> list[str]:
    paths = [tmp_path / "one.pub", tmp_path / "two.pub"]
    for path, public in zip(paths, PUBLIC, strict=True):
        path.write_text(f"ed25519 {public} {path.stem} of mine\n")
    return [str(path) for path in paths]


def test_the_keys_stand_in_the_configuration(
    files: list[str], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    ids = [task_keys.id_of(public) for public in PUBLIC]
    options = ["--platform", PLATFORM, "--output", str(tmp_path / "apps"), "--json"]
    assert cli.main([*options, "--key", files[0], "--key", files[1], "--revoked", files[1]]) == 0
    (built,) = json.loads(capsys.readouterr().out)["app_versions"]
    assert (built["trust"], built["revoked"]) == (ids, [ids[1]])
    (launcher,) = Path(built["folder"]).glob(f"pymw_1*_{PLATFORM}*")
    text = in_launcher.read(launcher)
    assert text is not None
    assert f"trust = {','.join(PUBLIC)}\nrevoked = {ids[1]}\n" in text.decode()
    assert of_app_version(launcher.parent).trust == tuple(PUBLIC)
    assert cli.main(["--check", str(tmp_path / "apps")]) == 0
    assert f"It runs tasks signed with {ids[0]}; revoked: {ids[1]}." in capsys.readouterr().out


def test_without_keys_it_is_said_what_that_means(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert cli.main(["--platform", PLATFORM, "--output", str(tmp_path / "apps")]) == 0
    assert "It runs unsigned tasks" in capsys.readouterr().out


def test_keys_that_are_all_revoked_are_a_fault(
    files: list[str], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    revoked = task_keys.id_of(PUBLIC[0])
    options = ["--platform", PLATFORM, "--output", str(tmp_path / "apps")]
    assert cli.main([*options, "--key", files[0], "--revoked", revoked]) == 2
    assert "--revoked takes back every --key" in capsys.readouterr().err
    recipe = Recipe(platform=load(PLATFORM), version="1.00", trust=(PUBLIC[0],), revoked=(revoked,))
    with mock.patch.object(app_version, "_verify"):  # as earlier releases did
        app_version.build(recipe, tmp_path / "apps", Progress())
    assert cli.main(["--check", str(tmp_path / "apps")]) == 1
    assert "all revoked" in capsys.readouterr().err


def test_an_invalid_key_is_reported_in_one_sentence(
    files: list[str], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    secret = tmp_path / "one.pem"
    secret.write_text("-----BEGIN PRIVATE KEY-----\n")
    with pytest.raises(UsageError, match=r"name the \.pub file"):
        task_keys.read_public(secret)
    with pytest.raises(UsageError, match="neither an id"):
        task_keys.key_id("12")
    assert cli.main(["--platform", PLATFORM, "--revoked", task_keys.id_of(PUBLIC[0])]) == 2
    assert "name the keys that are trusted" in capsys.readouterr().err


def test_the_file_is_as_the_launcher_wants_it() -> None:
    config = LauncherConfig(worker="a.zip", python_min="2.5", trust=tuple(PUBLIC), revoked=("0" * 16,))
    assert config.text().splitlines()[-2:] == [f"trust = {','.join(PUBLIC)}", "revoked = 0000000000000000"]
