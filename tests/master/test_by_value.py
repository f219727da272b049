"""Modules of the user's that use PyMW exist on no volunteer's computer: what they define travels by value."""

import importlib
import subprocess
import sys
import textwrap
from pathlib import Path

import cloudpickle
import pytest
from pymw.programs.pickles import pickling

pytestmark = pytest.mark.moderate

SWEEP = """
    import dataclasses, pymw

    @dataclasses.dataclass
    class Point:
        x: int

    class Lost(Exception):
        pass

    def move(point, by):
        if by == 0:
            raise Lost("nowhere")
        return [Point(point.x + by), Point]

    def run(interface):
        with pymw.Master(interface) as master:
            moved, cls = master.submit(move, Point(1), 2).result()
            error = master.submit(move, Point(1), 0).exception()
        assert cls is Point and moved == Point(3), (cls, moved)
        assert type(error) is Lost and str(error) == "nowhere", repr(error)
        print("right")
"""


def test_instances_and_exceptions_come_back_with_their_own_classes(tmp_path: Path) -> None:
    folder = tmp_path / "study"
    folder.mkdir()
    (folder / "__init__.py").touch()
    (folder / "sweep.py").write_text(textwrap.dedent(SWEEP))
    (tmp_path / "main.py").write_text("from study import sweep\n\nsweep.run('generic')\n")
    done = subprocess.run([sys.executable, tmp_path / "main.py"], capture_output=True, text=True, check=False)
    assert done.stdout == "right\n", done.stderr


def test_pickling_changes_nothing_in_a_class() -> None:
    class Plain:
        def method(self) -> None:
            pass

    assert Plain.__annotations__ == {}  # from Python 3.14 on, a class has them when it was asked
    before = dict(vars(Plain))
    pickling.dumps(Plain)
    assert vars(Plain) == before


def test_the_program_s_own_use_of_cloudpickle_notices_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "uses_pymw.py").write_text("import pymw\nclass Point: pass\ndef broken(): return lock\n")
    monkeypatch.syspath_prepend(str(tmp_path))
    module = importlib.import_module("uses_pymw")
    monkeypatch.setitem(sys.modules, "alias", module)
    for value in (module.Point, module.broken, [module.Point(), module]):
        data, _ = pickling.dumps(value)
        assert b"uses_pymw" in data
        assert cloudpickle.list_registry_pickle_by_value() == set()
    module.lock = (one for one in ())  # which cannot be pickled
    with pytest.raises(TypeError, match="pickle"):
        pickling.dumps(module.broken)
    assert cloudpickle.list_registry_pickle_by_value() == set()
    del sys.modules["uses_pymw"]
