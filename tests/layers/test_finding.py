"""Which of the program's packages a task wants."""

import dataclasses
import json
import sys
import types
import zipfile
from importlib import metadata
from pathlib import Path

import pytest
from pymw.interfaces import environments
from pymw.programs import code_bundle
from pymw.programs.own_modules import module_origin
from pymw_packager.errors import UsageError
from pymw_packager.layers import installed
from pymw_packager.layers.plan import Plan
from pymw_packager.layers.wanted import NO_LICENCE, NOT_PUBLIC, is_open
from pymw_worker import bundle

from tests.layers.index import Index, install, note_conda


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    (tmp_path / "site").mkdir()
    monkeypatch.syspath_prepend(tmp_path / "site")
    return tmp_path / "site"


def came_from(site: Path, name: str, **origin: object) -> None:
    (site / f"{name}-1.0.dist-info" / "direct_url.json").write_text(json.dumps(origin))


def test_imported_packages_are_pinned_with_their_dependencies_for_any_platform(
    index: Index, site: Path
) -> None:
    needs = ["base[more]", "tint ; os_name == 'nt'", "unused ; extra == 'plots'"]
    install(site, index.add("fitter", "2.1", needs=needs, files={"other_name.py": ""}))
    install(
        site, index.add("base", needs=["deep ; extra == 'more'"]), *map(index.add, ["tint", "deep", "unused"])
    )
    wanted = installed.find(["other_name"], [])
    assert wanted.arguments == ("fitter==2.1",)
    assert wanted.versions == {"base": "1.0", "deep": "1.0", "fitter": "2.1", "tint": "1.0"}


def test_only_the_imported_part_of_a_namespace_package_is_wanted(index: Index, site: Path) -> None:
    install(site, *(index.add(name, files={f"space/{name}/__init__.py": ""}) for name in ("near", "nearby")))
    assert installed.find(["space.near"], []).roots == {"near"}


def test_plug_ins_come_along_if_the_program_has_loaded_them(
    index: Index, site: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    needs = ["reader ; extra == 'io'", "idle ; extra == 'io'", "checker ; extra == 'testing'"]
    entry = {"engine-1.0.dist-info/entry_points.txt": "[cubes.backends]\nengine = engine:Engine\n"}
    install(site, index.add("cubes", needs=needs), index.add("engine", files=entry))
    install(site, *map(index.add, ["reader", "idle", "checker", "unrelated"]))
    for name in ("reader", "checker", "engine", "unrelated"):
        monkeypatch.setitem(sys.modules, name, types.ModuleType(name))
    assert installed.find(["cubes"], []).roots == {"cubes", "reader", "engine"}


def test_named_packages_have_the_installed_version_unless_they_state_one(index: Index, site: Path) -> None:
    install(site, index.add("one"), index.add("two"))
    wanted = installed.find(["two"], ["One[x]", "two==3", "absent"])
    assert wanted.arguments == ("absent", "one[x]==1.0", "two==3")
    assert wanted.versions == {"one": "1.0"}
    with pytest.raises(UsageError, match="packages holds 'a b'"):
        installed.find([], ["a b"])


def test_private_packages_are_wanted_only_by_name_but_local_projects_always(index: Index, site: Path) -> None:
    install(
        site,
        index.add("secret", licence="All rights reserved"),
        index.add("cloned"),
        index.add("mine", licence=""),
    )
    came_from(
        site, "cloned", url="https://git.example.org/cloned", vcs_info={"vcs": "git", "commit_id": "1a"}
    )
    came_from(site, "mine", url=site.as_uri(), dir_info={})
    (site / "mine" / "__init__.py").write_text("as installed")
    wanted = installed.find(["secret", "cloned", "mine"], [])
    assert wanted.withheld == {"secret": NO_LICENCE, "cloned": NOT_PUBLIC}
    assert wanted.to_build["cloned"] == "cloned @ git+https://git.example.org/cloned@1a"
    (wheel,) = wanted.arguments
    with zipfile.ZipFile(wheel) as archive:
        assert archive.read("mine/__init__.py") == b"as installed"
    wanted = installed.find([], ["secret", "cloned"])
    assert [Path(each).name for each in wanted.arguments] == ["cloned-1.0-py3-none-any.whl", "secret==1.0"]


def test_a_package_that_was_edited_is_noticed_and_travels_as_it_is_if_named(index: Index, site: Path) -> None:
    install(site, index.add("fitter"))
    assert installed.find(["fitter"], []).edited == {}
    (site / "fitter/__init__.py").write_text("VERSION = '1.1'\n")
    assert installed.find(["fitter"], []).edited == {"fitter": "fitter/__init__.py"}
    wanted = installed.find(["fitter"], ["fitter"])
    with zipfile.ZipFile(*wanted.arguments) as archive:
        assert (archive.read("fitter/__init__.py"), wanted.edited) == (b"VERSION = '1.1'\n", {})


def test_what_conda_has_installed_comes_from_conda_and_the_rest_from_pip(
    index: Index, site: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    install(site, index.add("fitter", needs=["base", "upgraded"]), index.add("upgraded", "2.0"))
    install(site, index.add("by_pip", needs=["lonely"]), *map(index.add, ["base", "lonely", "inhouse"]))
    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    note_conda(tmp_path, "py-fitter", "fitter-1.0.dist-info/METADATA", ["base >=1", "libfit", "python 3.*"])
    note_conda(
        tmp_path, "inhouse", "inhouse-1.0.dist-info/METADATA", channel="https://example.org/lab/noarch"
    )
    note_conda(tmp_path, "bare", "bare/__init__.py")
    for name in ("base", "lonely", "upgraded"):
        note_conda(tmp_path, name, f"{name}-1.0.dist-info/METADATA")
    for name in ("libfit", "vina", "unused"):
        note_conda(tmp_path, name)
    note_conda(tmp_path, "python", "README.txt")
    (tmp_path / "conda-meta/damaged.json").write_text("[")
    wanted = installed.find(["fitter", "by_pip", "inhouse"], [])
    assert (wanted.conda, wanted.conda_pins) == (("lonely==1.0", "py-fitter==1.0"), ("base==1.0",))
    assert wanted.arguments == ("by-pip==1.0", "inhouse==1.0", "upgraded==2.0")
    assert wanted.instead and wanted.instead().arguments == ("by-pip==1.0", "fitter==1.0", "inhouse==1.0")
    wanted = installed.find(["bare"], ["vina"])
    assert (wanted.conda, wanted.arguments, wanted.instead) == (("bare==1.0", "vina==1.0"), (), None)
    assert installed.find(["upgraded"], []).conda == ()


@pytest.mark.parametrize(
    ("lines", "expected"),
    [
        ("License-Expression: BSD-3-Clause AND 0BSD", True),
        ("Classifier: License :: OSI Approved :: MIT License", True),
        ("License: GPLv3+", True),
        ("License: MIT\nClassifier: Private :: Do Not Upload", False),
        ("License-Expression: LicenseRef-Proprietary", False),
        ("License: Proprietary; contains code under the MIT licence", False),
        ("License: Do not submit or transmit", False),
        ("License: UNKNOWN", False),
    ],
)
def test_a_licence_is_open_if_the_metadata_says_so(tmp_path: Path, lines: str, expected: bool) -> None:
    (tmp_path / "METADATA").write_text(f"Metadata-Version: 2.4\nName: a\nVersion: 1\n{lines}\n")
    assert is_open(metadata.PathDistribution(tmp_path)) == expected


def test_imports_count_in_functions_and_in_own_modules_and_editable_projects_keep_their_metadata(
    index: Index, site: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    project = tmp_path / "project"
    project.mkdir()
    (project / "layered_model.py").write_text("def step():\n    from idna import core\n    import json\n")
    install(site, index.add("model"))
    came_from(site, "model", url=project.as_uri(), dir_info={"editable": True})
    monkeypatch.syspath_prepend(project)
    names: dict[str, types.FunctionType] = {"__name__": "__main__"}  # type: ignore[dict-item]
    exec("def task():\n    import iniconfig, layered_model, os\n", names)
    code = code_bundle.pickled(names["task"])
    assert environments.installed_imports(code) == {"idna", "iniconfig"}
    from_a_run = dataclasses.replace(code, modules=frozenset(), speaks_of=frozenset())
    assert environments.installed_imports(from_a_run) >= {"idna", "iniconfig"}
    sent = bundle.read(environments.completed(code, Plan()).data)
    assert b"Version: 1.0" in sent.module("model-1.0.dist-info/METADATA")


def test_a_function_may_import_a_part_of_a_namespace_package(
    index: Index, site: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    install(site, *(index.add(name, files={f"realm/{name}/__init__.py": ""}) for name in ("near", "far")))
    monkeypatch.setattr(module_origin, "is_installed", lambda name, file: file.startswith(str(site)))
    names: dict[str, types.FunctionType] = {"__name__": "__main__"}  # type: ignore[dict-item]
    exec("def task():\n    from realm import near\n", names)
    assert environments.installed_imports(code_bundle.pickled(names["task"])) == {"realm.near"}
