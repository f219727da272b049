"""Which of the program's packages a task wants."""

import dataclasses
import json
import sys
import types
import zipfile
from importlib import import_module, metadata
from pathlib import Path

import pytest
from pymw.interfaces import environments
from pymw.programs import code_bundle
from pymw.programs.own_modules import import_hook, module_origin
from pymw.programs.settings import effects, statements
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


def test_small_packages_that_a_library_has_loaded_come_along_where_they_exist(
    index: Index, site: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    source = "from early import read\ndef load(name):\n    __import__('importlib').import_module(name)\n"
    install(site, index.add("hosting", files={"hosting/io.py": source}))
    install(site, index.add("early", files={"early/__init__.py": "def read(): pass\n"}))
    install(site, *map(index.add, ["late", "screen", "aside"]))
    with (site / "screen-1.0.dist-info/RECORD").open("a") as record:
        record.write("screen/qt.so,,99000000\n")
    monkeypatch.setattr(import_hook.finder, "takes_snapshots", True)
    try:
        import_module("early"), import_module("aside")
        for name in ("late", "screen"):
            import_module("hosting.io").load(name)
        wanted = installed.find(["hosting"], [])
    finally:
        for name in ("hosting", "hosting.io", "early", "late", "screen", "aside"):
            sys.modules.pop(name, None)
    assert wanted.roots == {"hosting", "early", "late"}
    assert wanted.instead and wanted.instead().roots == {"hosting"}


def test_entry_points_travel_if_the_task_names_their_group_or_they_are_loaded_projects_for_its_packages(
    index: Index, site: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    groups = {"listed": ("lab.models", "iniconfig"), "own": ("idna.tables", "own_tables")}
    for name, (group, module) in groups.items():
        points = {f"{name}-1.0.dist-info/entry_points.txt": f"[{group}]\none = {module}:one\n"}
        install(site, index.add(name, files=points))
    came_from(site, "own", url=site.as_uri(), dir_info={"editable": True})
    (site / "own_tables.py").write_text("def one():\n    import h11\n")
    names: dict[str, types.FunctionType] = {"__name__": "__main__"}  # type: ignore[dict-item]
    task = "def task():\n    import idna, importlib.metadata as m\n    m.entry_points(group='lab.models')\n"
    exec(task, names)
    code = code_bundle.pickled(names["task"])
    assert environments.installed_imports(code) == {"idna", "iniconfig"}
    monkeypatch.setitem(sys.modules, "own_tables", types.ModuleType("own_tables"))
    assert environments.installed_imports(code) == {"idna", "iniconfig", "h11"}
    sent = bundle.read(environments.completed(code, Plan()).data).modules()
    assert {"own_tables.py", "own-1.0.dist-info/entry_points.txt"} <= set(sent)


def test_a_module_in_a_folder_that_a_pth_file_adds_belongs_to_its_package(
    index: Index, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    folder = tmp_path / "site-packages"
    install(folder, index.add("wrapper", files={"vendor/lib/inner.py": ""}))
    monkeypatch.setattr("site.getsitepackages", lambda: [str(tmp_path), str(folder)])
    for path in (folder, folder / "vendor/lib"):
        monkeypatch.syspath_prepend(path)
    assert module_origin.is_owned_by("inner", module_origin.Owner.INSTALLED)
    assert not module_origin.is_installed("mine", str(tmp_path / "project/mine.py"))
    assert installed.find(["inner"], []).roots == {"wrapper"}


def test_a_local_project_keeps_its_data_below_the_prefix(
    index: Index, site: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    install(site, index.add("mine"))
    came_from(site, "mine", url=site.as_uri(), dir_info={})
    for name in ("share/table.txt", "bin/command"):
        (tmp_path / name).parent.mkdir()
        (tmp_path / name).touch()
        with (site / "mine-1.0.dist-info/RECORD").open("a") as record:
            record.write(f"../{name},,\n")
    monkeypatch.setattr("sysconfig.get_path", {"data": tmp_path, "scripts": tmp_path / "bin"}.get)
    with zipfile.ZipFile(*installed.find(["mine"], []).arguments) as archive:
        assert [name for name in archive.namelist() if ".data" in name] == [
            "mine-1.0.data/data/share/table.txt"
        ]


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
        ("License-Expression: ZPL-2.1", True),
        ("License-Expression: BUSL-1.1", False),
        ("License-Expression: All rights reserved", False),
        ("License-Expression: Acme-Internal-1.0", False),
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


def test_a_package_travels_if_tasks_repeat_a_statement_that_needs_it() -> None:
    text = "def again():\n    import iniconfig\n    iniconfig.register()"
    settings = ((("builtins", "__main__", text, statements.KIND), statements.function_of("__main__", text)),)
    assert environments.installed_imports(code_bundle.pickled(abs, settings=settings)) == {"iniconfig"}


def test_tasks_repeat_an_unused_import_of_a_small_package_that_registers_something(
    site: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    files = {
        "accessors/__init__.py": "from . import table",
        "accessors/table.py": "import idna as host\n@host.register_accessor('a')\nclass A: pass",
        "filters.py": "def register(): pass\nregister()",
        "in_use.py": "register()",
        "leftover.py": "import atexit\natexit.register(print)",
        **{f"bulky/{name}.py": "register()" for name in ("__init__", *range(100))},
    }
    for name, text in files.items():
        (site / name).parent.mkdir(exist_ok=True)
        (site / name).write_text(text)
    monkeypatch.setattr(module_origin, "is_installed", lambda name, file: "site" in file)
    made = effects.of_text(b"import accessors, filters, in_use, leftover, bulky\nin_use.call()", "")
    assert [(one.called[0], one.is_for_others, one.text.split()[-1]) for one in made.registrations] == [
        ("idna", False, "accessors"),
        ("filters", True, "filters"),
    ]


def test_a_function_may_import_a_part_of_a_namespace_package(
    index: Index, site: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    install(site, *(index.add(name, files={f"realm/{name}/__init__.py": ""}) for name in ("near", "far")))
    monkeypatch.setattr(module_origin, "is_installed", lambda name, file: file.startswith(str(site)))
    names: dict[str, types.FunctionType] = {"__name__": "__main__"}  # type: ignore[dict-item]
    exec("def task():\n    from realm import near\n", names)
    assert environments.installed_imports(code_bundle.pickled(names["task"])) == {"realm.near"}
