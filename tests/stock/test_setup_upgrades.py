"""An upgrade keeps the owner's choices, and publishes a version that is signed on another computer."""

import re

import pytest
from pymw.errors import ProjectError
from pymw.tasks import task_keys
from pymw_packager import launcher_config
from pymw_packager.cli import main as package
from pymw_server.protocol import code_signing
from pymw_server.stock.setup import cli, kept_options
from pymw_server.stock.setup.installation import read_installation
from pymw_server.stock.setup.plan import make_plan

from tests.stock.fresh_project import PLATFORMS, QUICK


@pytest.fixture
def installed(fresh_project, key, tmp_path):
    fresh_project.setup("-p", tmp_path / "tasks", "--key", key, *QUICK)
    return fresh_project


def config_of(project, version, folder="x86_64-pc-linux-gnu"):
    return launcher_config.of_app_version(project.folder / "apps" / "pymw" / version / folder)


def planned(project, *words):
    """Return the plan of an upgrade: to build each with its Python would take minutes."""
    arguments = cli._parser().parse_args(["--upgrade", *map(str, words)])
    return make_plan(arguments, project.home, read_installation(project.home, project.database))


def as_if_built(project, *words):
    kept_options.record(project.home, "1.00", planned(project, *words).options)


def test_an_upgrade_keeps_the_python_and_the_revoked_keys_but_not_the_network(installed, key, tmp_path):
    new = task_keys.create(tmp_path / "bob.pem").path
    installed.setup("--upgrade", "--key", new, "--revoked", key, "--module", "lzma", "--network")
    output = installed.setup("--upgrade")
    assert output.index("--interpreter none --module lzma") < output.index(" 1. ")
    before, after = config_of(installed, "1.01"), config_of(installed, "1.02")
    assert after.payload is None and "lzma" in after.modules
    assert (after.trust, after.revoked) == (before.trust, (task_keys.read_public(key).id,))
    assert "network" in before.worker and "network" not in after.worker
    assert planned(installed, "--key", key).revoked == ()


def test_an_upgrade_rewrites_the_scripts_of_an_earlier_release(installed):
    installed.setup("--agreement")
    scripts = {path: path.read_text() for path in installed.folder.glob("bin/pymw_*")}
    for path, text in scripts.items():
        path.write_text(text.replace("-m pymw_server.", "-m pymw.gone."))
    faults = "\n".join(installed.faults())
    assert "pymw_assimilator does not run" in faults and "pymw_agree is from an earlier PyMW" in faults
    installed.setup("--upgrade")
    assert len(scripts) == 2 and {path: path.read_text() for path in scripts} == scripts


def test_an_upgrade_changes_only_what_the_owner_changes(installed, tmp_path, monkeypatch):
    (tmp_path / "needs.txt").write_text("segno\n")
    monkeypatch.chdir(tmp_path)
    # As a program advises on a project whose app versions have no Python.
    as_if_built(installed, "--python-version", "3.10", "--package", "NumPy==1.26", "scipy", "--lean")
    as_if_built(installed, "--requirement", "needs.txt")
    monkeypatch.chdir(installed.folder)
    recipe = planned(installed, "--package", "numpy==2.0", "pandas").recipes[0]
    assert (recipe.interpreter, recipe.python_version, recipe.lean) == ("auto", "3.10", True)
    assert recipe.requirements == ("numpy==2.0", "scipy", "pandas", "-r", str(tmp_path / "needs.txt"))
    assert planned(installed, "--python-version", "3.12").recipes[0].python_version == "3.12"
    assert planned(installed, *QUICK).options == {"interpreter": "none"}
    (tmp_path / "needs.txt").unlink()
    with pytest.raises(ProjectError, match=r"needs\.txt: this file does not exist; .* give --forget-options"):
        planned(installed)
    assert planned(installed, "--forget-options", "--package", "scipy").options == {"package": ["scipy"]}

    record = installed.folder / kept_options.FILE
    for damaged in ("{", "[]", '{"1.00": {"package": "numpy"}}', '{"1.00": {"unsigned": true}}'):
        record.write_text(damaged)
        with pytest.raises(ProjectError, match="is damaged: restore it, or give --forget-options"):
            planned(installed)
    as_if_built(installed, "--forget-options", "--lean")
    assert planned(installed).options == {"lean": True}


def test_the_unknown_options_of_an_earlier_release_are_named_before_the_build(installed):
    (installed.folder / kept_options.FILE).unlink()
    before = installed.fingerprint()
    refusal = installed.setup("--upgrade", "--restart", status=2)
    assert "--python-version, --package" in refusal and installed.fingerprint() == before
    assert planned(installed, "--forget-options").recipes[0].interpreter == "auto"
    output = installed.setup("--upgrade", *re.search("looks like `(.+?)`", refusal)[1].split())
    assert output.index("version 1.00 was built are unknown") < output.index(" 1. ")
    assert config_of(installed, "1.01").payload is None
    assert "are kept" in planned(installed).note


def test_the_advice_for_an_offline_key_publishes_a_later_version(installed, tmp_path):
    private_key = (installed.folder / "keys" / "code_sign_private").rename(tmp_path / "offline")
    upgrade = "--upgrade", "--cores", 2
    assert "first add --build-only to this command" in installed.setup(*upgrade, status=2)
    config = (installed.folder / "config.xml").read_bytes()
    output = installed.setup(*upgrade, "--build-only")
    assert (installed.folder / "config.xml").read_bytes() == config
    pattern = re.search(f"of each {re.escape(str(installed.folder))}/(.+) beside it", output)[1]
    installed.sign(pattern, installed.folder / "config.xml")  # that is not a key: the signatures are empty
    assert "is not signed" in installed.setup(*upgrade, status=2)
    (tmp_path / "other").write_text(code_signing.generate().text())
    installed.sign(pattern, tmp_path / "other")
    assert "code_sign_public, so clients would refuse it" in installed.setup(*upgrade, status=2)
    installed.sign(pattern, private_key)
    installed.setup(*upgrade)
    assert {(101, platform) for platform in PLATFORMS} <= installed.versions().keys()
    (folder,) = installed.folder.glob("apps/pymw/1.01/x86_64-pc-linux-gnu__*")
    assert config_of(installed, "1.01", folder.name).trust == config_of(installed, "1.00").trust != ()


def test_a_version_that_was_built_by_hand_is_not_passed_over_in_silence(installed, key, tmp_path):
    private_key = (installed.folder / "keys" / "code_sign_private").rename(tmp_path / "offline")
    platforms = [word for platform in PLATFORMS for word in ("--platform", platform)]
    where = ["--output", str(installed.folder / "apps"), "--key", str(key), "--app-version", "1.01"]
    assert package([*where, *platforms, *QUICK]) == 0
    installed.sign("apps/pymw/1.01/*/*", private_key)
    assert any("volunteers do not get version 1.01" in fault for fault in installed.faults())
    installed.run_typed(re.search("NOT PUBLISHED: .*?`(.+?)`", installed.setup())[1])
    assert (101, PLATFORMS[0]) in installed.versions()
    assert not read_installation(installed.home, installed.database).unpublished
