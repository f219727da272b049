"""The modules that a function needs are found: the user's are sent, installed ones are required."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Any

import pymw
import pytest
from pymw.programs import code_bundle

from tests.master.programs import run, run_files, run_program, write
from tests.master.sent_modules import END, call, make, required, sent

pytestmark = pytest.mark.slow


DOUBLE = "def double(x): return 2 * x\nclass Box:\n    def __init__(self, x): self.x = x\n"


@pytest.mark.parametrize(
    "source",
    [
        "import helper\ndef task(): return helper.double(21)",
        "from helper import double\ndef task(): return double(21)",
        "from helper import double as task_of\ntask = lambda: task_of(21)",
        "def task():\n    import helper\n    return helper.double(21)",
        "def task():\n    from helper import double\n    return double(21)",
        "def task():\n    def g():\n        import helper as h\n        return h.double(21)\n    return g()",
        "class C:\n    def m(self):\n        import helper\n        return helper.double(21)\n"
        "def task(): return C().m()",
        "class C:\n    @property\n    def m(self): return (lambda: __import__ and self.f())()\n"
        "    @staticmethod\n    def f():\n        from helper import double\n        return double(21)\n"
        "def task(): return C().m",
        "from helper import Box\nbox = Box(42)\ndef task(): return box.x",
        "import helper\nclass Sub(helper.Box): pass\ndef task(): return Sub(42).x",
        "import functools, helper\ntask = functools.partial(helper.double, 21)",
        "import helper\ndef task(f=helper.double): return f(21)",
        "from helper import double\ntask = (lambda f: lambda: f(21))(double)",
        "from importing import task",
        "def task():\n    try:\n        import helper\n    except ImportError:\n        return 0\n"
        "    return helper.double(21)",
    ],
)
def test_a_module_of_the_user_s_is_found_and_sent(source: str, tmp_path: Path) -> None:
    importing = "import helper\ndef task(): return helper.double(21)\n"
    assert call(tmp_path, source, {"helper.py": DOUBLE, "importing.py": importing}) == 42


SENTINELS = """
import dataclasses, functools, helper
from dataclasses import MISSING
from functools import _initial_missing as INITIAL
from helper import NONE, UNSET, settings
settings.path = "data"
def task(one=MISSING, *others):
    assert one is dataclasses.MISSING and INITIAL is functools._initial_missing
    assert NONE is helper.NONE and UNSET is helper.UNSET
    return settings.path
"""


def test_what_code_compares_by_identity_is_the_same_in_a_task(tmp_path: Path) -> None:
    helper = (
        "class Kind:\n    pass\nNONE, UNSET, settings = object(), Kind(), Kind()\nUNSET.name = '<unset>'\n"
    )
    assert call(tmp_path, SENTINELS, {"helper.py": helper}) == "data"


LOAD = """
import importlib.util, sys
def load(name, lazily=False):
    spec = importlib.util.spec_from_file_location(name, "helper.py")
    if lazily: spec.loader = importlib.util.LazyLoader(spec.loader)
    module = importlib.util.module_from_spec(spec)
    sys.modules[name] = module
    spec.loader.exec_module(module)
    return module
"""


@pytest.mark.parametrize(
    "source",
    [
        "tool = load('tool')\ntask = lambda: tool.double(21)",
        "tool = load('helper.py')\ntask = lambda: tool.double(21)",
        "task = __import__('functools').partial(load('my-tool').double, 21)",
        "box = load('plugins.deep.tool').Box(42)\ntask = lambda: box.x",
        "tool = load('tool', True)\ntask = lambda: tool.double(21)",
        "def task(): return importlib.import_module('helper').double(21)",
        "def task(): return __import__('helper').double(21)",
        "import choice\ntask = lambda: choice.choose('square').f(6) + 6",
    ],
)
def test_modules_that_no_import_statement_names_are_found(source: str, tmp_path: Path) -> None:
    files = {
        "helper.py": DOUBLE,
        "choice.py": "import importlib\ndef choose(name): return importlib.import_module(f'models.{name}')\n",
        "models/__init__.py": "",
        "models/square.py": "import base\ndef f(x): return base.product(x, x)\n",
        "base.py": "def product(x, y): return x * y\n",
    }
    assert call(tmp_path, LOAD + source, files) == 42


PACKAGE = {
    "shapes/__init__.py": "from .plane import area\n",
    "shapes/plane.py": "from . import constants\ndef area(r): return constants.PI * r * r\n",
    "shapes/constants.py": "import numbers_of_mine.integers\nPI = numbers_of_mine.integers.THREE\n",
    "shapes/solid/__init__.py": "",
    "shapes/solid/ball.py": "from .. import plane\nfrom ..constants import PI\n"
    "def volume(r): return 4 * plane.area(r) * r // PI\n",
    "numbers_of_mine/integers.py": "from numbers_of_mine.deep.more import THREE\n",
    "numbers_of_mine/deep/more.py": "THREE = 3\n",
    "numbers_of_mine/unused.py": "import no_such_thing\n",
}


@pytest.mark.parametrize(
    ("source", "value"),
    [
        ("import shapes\ndef task(): return shapes.area(2)", 12),
        ("import shapes.solid.ball\ndef task(): return shapes.solid.ball.volume(1)", 4),
        ("def task():\n    import shapes.solid.ball as b\n    return b.volume(1)", 4),
        ("def task():\n    from shapes.solid import ball\n    return ball.volume(1)", 4),
        ("import numbers_of_mine.integers as n\ndef task(): return n.THREE", 3),
        ("import numbers_of_mine.deep.more\ndef task(): return numbers_of_mine.deep.more.THREE", 3),
    ],
)
def test_packages_bring_what_they_import(source: str, value: int, tmp_path: Path) -> None:
    assert call(tmp_path, source, PACKAGE) == value
    assert not list((tmp_path / "a slot").rglob("unused.py"))


def test_a_program_inside_a_package_brings_the_package(tmp_path: Path) -> None:
    files = {
        "tool/__init__.py": "",
        "tool/helper.py": DOUBLE,
        "tool/other.py": "N = 1\n",
        "tool/program.py": "from .helper import double\n"
        "def task():\n    from . import other\n    return double(21) + other.N\n" + END.replace("ARGS", "()"),
    }
    write(tmp_path, files)
    code, given = run_program(tmp_path, "", "-m", "tool.program")
    (tmp_path / "slot").mkdir()
    assert run_files(code.data, given, tmp_path / "slot") == 43


def test_a_function_of_a_module_that_uses_pymw_itself_travels_by_value(tmp_path: Path) -> None:
    files = {
        "helper.py": DOUBLE,
        "jobs.py": "import pymw\nfrom helper import double\nclass Part:\n"
        "    def get(self): return double(21)\ndef task(): return Part().get()\n",
    }
    code, _ = make(tmp_path, "from jobs import task", files)
    assert sent(code) == {"helper.py"}
    (tmp_path / "slot").mkdir()
    assert run(code, tmp_path / "slot") == 42


@pytest.mark.parametrize("folder", ["site-packages-of-mine", "dist-packages", "site-packages", "lib.d"])
def test_a_folder_of_any_name_on_the_path_is_the_user_s_own(
    folder: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    files = {f"{folder}/{name}": text for name, text in PACKAGE.items()}
    monkeypatch.setenv("PYTHONPATH", ":".join([str(tmp_path / folder), *filter(None, sys.path)]))
    assert call(tmp_path, "import shapes\ndef task(): return shapes.area(2)", files) == 12


def test_a_module_that_may_be_missing_is_sent_if_it_is_there(tmp_path: Path) -> None:
    files = {
        "fast.py": "try:\n    import extra\nexcept ImportError:\n    extra = None\nN = extra and extra.N\n",
        "extra.py": "import nowhere\nN = 2\n",
    }
    code, _ = make(tmp_path, "def task():\n    import fast\n    return fast.N", files)
    assert sent(code) == {"fast.py", "extra.py"}


def failure(folder: Path, source: str, files: dict[str, str]) -> str:
    """The text of the FunctionError of a program."""
    caught = (
        "import pickle\nfrom pymw import errors\nfrom pymw.programs import code_bundle\n"
        "try:\n    code_bundle.pickled(task)\n"
        "    text = ''\nexcept errors.FunctionError as error:\n    text = str(error)\n"
        "with open('result', 'wb') as stream: pickle.dump(text, stream)\n"
    )
    write(folder, files)
    return str(run_program(folder, source + "\n" + caught))


def test_a_class_that_names_no_module_travels_by_value(tmp_path: Path) -> None:
    source = "space = {'__name__': 'nowhere'}\nexec('class C:\\n    x = 42', space)\nc = space['C']()\n"
    assert call(tmp_path, source + "def task(): return c.x") == 42


@pytest.mark.parametrize(
    "source",
    [
        "def task(x=42):\n    if x < 42: import nowhere\n    return x",
        "import half\ndef task(): return half.N",
        "def task():\n    if not __file__: from . import helper\n    return 42",
        "import pymw\ndef f():\n    with pymw.Master() as m: return m\ndef task(): return 42 if f else 0",
        "import pymw\ndef task():\n    try: return 42\n    except pymw.PyMWError: return 0",
        "import pymw\ndef task(m: pymw.Master | None = None): return 42",
        "import pymw\nclass Sim:\n    def step(self): return 42\n    def sweep(self): return pymw.Master()\n"
        "task = Sim().step",
        "from pymw import errors\ndef task(): return 42 if errors.PyMWError('x') else 0",
    ],
)
def test_a_missing_optional_module_does_not_prevent_sending(source: str, tmp_path: Path) -> None:
    files = {
        "half.py": "try:\n    import nowhere\nexcept ImportError: 0\ndef f():\n    import nowhere\nN = 42\n"
    }
    assert call(tmp_path, source, files) == 42


def test_an_object_of_pymw_s_that_cannot_be_pickled_is_named(tmp_path: Path) -> None:
    source = "import pymw\nmaster = pymw.Master()\ndef task(): return master"
    text = failure(tmp_path, source, {})
    assert "it refers to an object of pymw.master.Master, which stays on this computer" in text


def test_source_brings_what_its_modules_import(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    write(
        tmp_path, {"outer.py": "import inner\nN = inner.N\n", "inner.py": "N = 42\n", "alone.py": "M = 1\n"}
    )
    write(
        tmp_path, {"jobs.py": "import outer\ndef task():\n    import alone\n    return outer.N + alone.M\n"}
    )
    monkeypatch.syspath_prepend(str(tmp_path))
    import jobs  # type: ignore[import-not-found]

    code = code_bundle.from_source(jobs.task)
    for name in ("jobs", "outer", "inner", "alone"):
        sys.modules.pop(name, None)
    assert sent(code) == {"outer.py", "inner.py", "alone.py"}
    assert required(code) == []
    (tmp_path / "slot").mkdir()
    assert run(code, tmp_path / "slot") == 43


def test_hidden_files_and_bytecode_stay_here(tmp_path: Path) -> None:
    write(
        tmp_path,
        {"box/__init__.py": "", "box/.git/config": "", "box/__pycache__/a.pyc": "", "box/t.csv": "1"},
    )
    code = code_bundle.from_source(plain, modules=[tmp_path / "box"])
    assert sent(code) == {"box/__init__.py", "box/t.csv"}


def test_unsendable_files_of_a_package_are_skipped(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    names = [
        "aux.py",
        "a:b.txt",
        *["x."] * (sys.platform != "win32"),  # Windows would drop the dot
        "y" * 200,
        "Data.csv",
        "data.csv",
        "sub/t.csv",
        "venv/pyvenv.cfg",
        "venv/v.py",
    ]
    write(tmp_path, {"box/__init__.py": "", **{f"box/{name}": "1" for name in names}})
    (tmp_path / "box" / "loop").symlink_to(tmp_path / "box")
    code = code_bundle.from_source(plain, modules=[tmp_path / "box"])
    assert sent(code) == {"box/__init__.py", "box/Data.csv", "box/sub/t.csv", "box/" + "y" * 200}
    monkeypatch.setattr("pymw.programs.own_modules.module_files.MAX_DATA", 2)
    assert sent(code_bundle.from_source(plain, modules=[tmp_path / "box"])) == {"box/__init__.py"}


def plain():  # type: ignore[no-untyped-def]
    return 1


@pytest.mark.parametrize(
    ("module", "reason"), [("aux", "a device on Windows"), ("model", "only by case"), ("other", "")]
)
def test_an_imported_module_that_cannot_travel_is_named(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, module: str, reason: str
) -> None:
    package = f"box_with_{module}"
    write(tmp_path, {f"{package}/{name}.py": "" for name in ("__init__", "aux", "Model", "model", "other")})
    monkeypatch.syspath_prepend(tmp_path)
    namespace: dict[str, Any] = {"__name__": "__main__"}
    exec(f"def task():\n    from {package} import {module}", namespace)
    code = code_bundle.pickled(namespace["task"])
    if reason:
        with pytest.raises(pymw.FunctionError, match=f"{package}.{module} cannot be sent.*{reason}"):
            code.require_all_modules()
    else:
        code.require_all_modules()
