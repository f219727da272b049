"""Which of the program's packages a task wants."""

import dataclasses
import sys
import types
from importlib import import_module
from pathlib import Path

import pytest
from pymw.interfaces import environments, task_imports
from pymw.programs import code_bundle
from pymw.programs.own_modules import import_hook, module_origin
from pymw.programs.settings import effects, statements
from pymw.tasks.options import HERE
from pymw_packager.layers import needs
from pymw_packager.layers.plan import Plan
from pymw_packager.layers.wanted import Request
from pymw_worker.formats import bundle

from tests.layers.index import Index, came_from, install


def roots(*modules: str) -> set[str]:
    """Return the packages that a task with these imports gets, without their dependencies."""
    wanted = needs.find(Request(HERE, frozenset(modules)))
    return {*wanted.imported, *wanted.optional}


def installed_imports(code: code_bundle.CodeBundle) -> frozenset[str]:
    imports = task_imports.of(code)
    return imports.certain | imports.optional


def test_only_the_imported_part_of_a_namespace_package_is_wanted(index: Index, site: Path) -> None:
    install(site, *(index.add(name, files={f"space/{name}/__init__.py": ""}) for name in ("near", "nearby")))
    assert roots("space.near") == {"near"}


def test_plug_ins_come_along_if_the_program_has_loaded_them(
    index: Index, site: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    extras = ["reader ; extra == 'io'", "idle ; extra == 'io'", "checker ; extra == 'testing'"]
    entry = {"engine-1.0.dist-info/entry_points.txt": "[cubes.backends]\nengine = engine:Engine\n"}
    install(site, index.add("cubes", needs=extras), index.add("engine", files=entry))
    install(site, *map(index.add, ["reader", "idle", "checker", "unrelated"]))
    for name in ("reader", "checker", "engine", "unrelated"):
        monkeypatch.setitem(sys.modules, name, types.ModuleType(name))
    assert roots("cubes") == {"cubes", "reader", "engine"}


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
        wanted = needs.find(Request(HERE, frozenset(["hosting"])))
    finally:
        for name in ("hosting", "hosting.io", "early", "late", "screen", "aside"):
            sys.modules.pop(name, None)
    assert (wanted.imported, wanted.guessed) == (("hosting",), ("early", "late"))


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
    assert installed_imports(code) == {"idna", "iniconfig"}
    monkeypatch.setitem(sys.modules, "own_tables", types.ModuleType("own_tables"))
    assert installed_imports(code) == {"idna", "iniconfig", "h11"}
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
    assert roots("inner") == {"wrapper"}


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
    assert installed_imports(code) == {"idna", "iniconfig"}
    from_a_run = dataclasses.replace(
        code, modules=frozenset(), speaks_of=frozenset(), program=None, function=None
    )
    assert installed_imports(from_a_run) >= {"idna", "iniconfig"}
    sent = bundle.read(environments.completed(code, Plan()).data)
    assert b"Version: 1.0" in sent.module("model-1.0.dist-info/METADATA")


def test_a_package_travels_if_tasks_repeat_a_statement_that_needs_it() -> None:
    text = "def again():\n    import iniconfig\n    iniconfig.register()"
    settings = ((("builtins", "__main__", text, statements.KIND), statements.function_of("__main__", text)),)
    assert installed_imports(code_bundle.pickled(abs, settings=settings)) == {"iniconfig"}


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
    assert installed_imports(code_bundle.pickled(names["task"])) == {"realm.near"}


def test_only_imports_that_always_run_are_certain() -> None:
    text = (
        "def task(plot):\n    import idna\n    try:\n        import h11\n"
        "    except ImportError:\n        pass\n    if plot:\n        import iniconfig\n"
    )
    names: dict[str, types.FunctionType] = {"__name__": "__main__"}  # type: ignore[dict-item]
    exec(text, names)
    assert task_imports.of(code_bundle.pickled(names["task"])) == ({"idna"}, {"h11", "iniconfig"})
