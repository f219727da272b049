"""A project with settings for uv gives tasks the packages that uv locks."""

import json
import os
import random
import re
import subprocess
import sys

import pytest
from pymw_packager import tools
from pymw_packager.errors import FormatError

from tests.layers.index import Index, install
from tests.layers.planning import LINUX, WINDOWS, files_for, packages_for, plan
from tests.support.soak import more

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("quick_pip", "index", "site")]

NAMES = ("fitter", "solver", "base", "tint")


@pytest.fixture
def lab(tmp_path):
    return Index(tmp_path / "lab")


def write_project(folder, dependencies, settings):
    folder.mkdir(exist_ok=True)
    head = '[project]\nname = "study"\nversion = "1"\nrequires-python = ">=3.10"\n'
    text = f"{head}dependencies = {json.dumps(dependencies)}\n[tool.uv]\n" + "\n".join(settings)
    (folder / "pyproject.toml").write_text(text)
    return folder / "pyproject.toml"


def uv(index, folder, *arguments):
    variables = dict(os.environ)
    if not re.search(r"default = true|^index-url", (folder / "pyproject.toml").read_text(), re.MULTILINE):
        variables["UV_DEFAULT_INDEX"] = index.folder.as_uri()
    command = [tools.program("uv"), *arguments, "--python", sys.executable]
    return subprocess.run(command, cwd=folder, env=variables, capture_output=True, text=True, check=False)


def publish(chance, index, origin):
    """Fill an index with releases that say where they are from. Each may need the later names."""
    for position, name in enumerate(NAMES):
        for version in chance.sample(["1.0", "2.0", "9.0"], chance.randint(0 if origin == "lab" else 2, 3)):
            later = [other for other in NAMES[position + 1 :] if chance.random() < 0.4]
            needs = [other + chance.choice(["", "", "<9", ">1"]) for other in later]
            index.add(name, version, files={f"{name}/origin.txt": origin}, needs=needs)
            index.list(name, with_hashes=True)


def random_settings(chance, lab):
    url, name = lab.folder.as_uri(), chance.choice(NAMES)
    indexes = [
        f'index = [{{ name = "lab", url = "{url}" }}]',
        f'index = [{{ name = "lab", url = "{url}", default = true }}]',
        f'index = [{{ name = "lab", url = "{url}", explicit = true }}]\nsources.fitter.index = "lab"',
        f'index-url = "{url}"',
        f'extra-index-url = ["{url}"]',
    ]
    others = [
        f'constraint-dependencies = ["{name}<9"]',
        f'override-dependencies = ["{chance.choice(NAMES[1:])}==1.0"]',
        f'exclude-dependencies = ["{chance.choice(NAMES[2:])}"]',
        'resolution = "lowest"',
    ]
    return [chance.choice(indexes), *chance.sample(others, chance.randint(0, 2))]


@pytest.mark.parametrize("seed", [*range(3), *more(*range(3, 40))])
def test_tasks_get_what_uv_installs(index, lab, tmp_path, seed):
    chance = random.Random(seed)
    publish(chance, index, "main")
    publish(chance, lab, "lab")
    folder = tmp_path / "study"
    file = write_project(folder, ["fitter", "solver"], random_settings(chance, lab))
    synced = uv(index, folder, "sync")
    if synced.returncode:
        with pytest.raises(FormatError, match="uv cannot read"):
            plan(LINUX, imports=(), file=file)
        return
    (site,) = folder.glob(".venv/lib/*/site-packages")
    packages = {path.name.removesuffix(".dist-info") for path in site.glob("*.dist-info")}
    origins = {f"lib/{path.parent.name}/origin.txt": path.read_bytes() for path in site.glob("*/origin.txt")}
    made = plan(LINUX, imports=(), file=file)
    assert packages_for(made, LINUX) == packages
    assert origins.items() <= files_for(made, LINUX).items()
    assert packages_for(plan(LINUX, imports=(), file=folder / "uv.lock"), LINUX) == packages


def test_the_installed_copy_travels_if_uv_allows_its_version(index, lab, site, tmp_path, caplog):
    index.add("fitter", "9.0")
    lab.add("fitter", "2.0", needs=["base"])
    install(
        site, lab.add("fitter", "1.0", needs=["base", "tint ; os_name == 'nt'"]), index.add("base", "9.0")
    )
    (site / "fitter" / "__init__.py").write_text("corrected")
    index.add("base", "1.0")
    index.add("tint")
    settings = [f'index = [{{ url = "{lab.folder.as_uri()}" }}]', 'constraint-dependencies = ["base<9"]']
    file = write_project(tmp_path / "study", ["fitter", "pymw-boinc"], settings)
    made = plan(LINUX, WINDOWS, file=file)
    assert packages_for(made, LINUX) == {"fitter-1.0", "base-1.0"}
    assert packages_for(made, WINDOWS) == {"fitter-1.0", "base-1.0", "tint-1.0"}
    assert files_for(made, WINDOWS)["lib/fitter/__init__.py"] == b"corrected"
    assert f"base is 9.0 here, but {file} gives tasks 1.0" in caplog.messages
    assert [path.name for path in file.parent.iterdir()] == ["pyproject.toml"]


def test_a_script_s_block_has_the_same_settings(index, lab, tmp_path):
    index.add("fitter", "9.0")
    lab.add("fitter", "1.0")
    block = ['dependencies = ["fitter"]', "[[tool.uv.index]]", f'url = "{lab.folder.as_uri()}"']
    script = tmp_path / "study.py"
    script.write_text("".join(f"# {line}\n" for line in ["/// script", *block, "///"]))
    assert packages_for(plan(LINUX, imports=(), file=script), LINUX) == {"fitter-1.0"}


@pytest.mark.parametrize("place", ["file", "variable"])
def test_the_user_s_own_settings_apply_to_a_plain_project(index, lab, tmp_path, monkeypatch, place):
    index.add("fitter", "9.0")
    lab.add("fitter", "1.0")
    if place == "file":
        (tmp_path / "config/uv").mkdir(parents=True)
        (tmp_path / "config/uv/uv.toml").write_text(f'index = [{{ url = "{lab.folder.as_uri()}" }}]')
        monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    else:
        monkeypatch.setenv("UV_INDEX", lab.folder.as_uri())
    file = write_project(tmp_path / "study", ["fitter"], [])
    assert packages_for(plan(LINUX, imports=(), file=file), LINUX) == {"fitter-1.0"}


def test_a_project_keeps_the_versions_of_its_lock_file(index, tmp_path):
    index.add("fitter", "1.0")
    file = write_project(tmp_path / "study", ["fitter"], [])
    assert uv(index, file.parent, "lock").returncode == 0
    index.add("fitter", "9.0")
    assert packages_for(plan(LINUX, imports=(), file=file), LINUX) == {"fitter-1.0"}


def test_a_member_of_a_workspace_has_the_settings_of_its_root(index, lab, tmp_path):
    index.add("fitter", "9.0")
    lab.add("fitter", "1.0")
    root = tmp_path / "root"
    root.mkdir()
    (root / "pyproject.toml").write_text(
        f'[tool.uv]\nworkspace.members = ["study"]\nindex = [{{ url = "{lab.folder.as_uri()}" }}]'
    )
    file = write_project(root / "study", ["fitter"], [])
    assert packages_for(plan(LINUX, imports=(), file=file), LINUX) == {"fitter-1.0"}


def test_the_lock_file_of_a_workspace_has_all_its_members(index, tmp_path):
    for name in NAMES:
        index.add(name)
    root = tmp_path / "root"
    write_project(root, ["fitter"], ['workspace.members = ["part"]', 'dev-dependencies = ["tint"]'])
    part = write_project(root / "part", ["solver"], [])
    part.write_text(part.read_text().replace("study", "part"))
    assert uv(index, root, "lock").returncode == 0
    assert packages_for(plan(LINUX, imports=(), file=root / "uv.lock"), LINUX) == {"fitter-1.0", "solver-1.0"}
