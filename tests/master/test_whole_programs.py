"""A task returns the program's value, or PyMW says that it may not."""

import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

from tests.bench.soak import rounds
from tests.master import whole_programs
from tests.master.programs import write

pytestmark = pytest.mark.slow

CASES = {"multicore": 40, "Executor": 10, "joblib": 10, "loky": 10, "generic": 3}


def run(folder: Path, *words: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "program.py", *words]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=250, check=False)
    assert done.returncode == 0, done.stderr
    return done


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(rounds(1, 20)))
@pytest.mark.parametrize("interface", CASES)
def test_tasks_of_random_programs_return_what_direct_calls_do(
    tmp_path: Path, interface: str, seed: int
) -> None:
    whole_programs.write(
        tmp_path, seed * len(CASES) + [*CASES].index(interface), CASES[interface] * rounds(1, 3)
    )
    done = run(tmp_path, interface)
    assert (done.stdout, done.stderr) == ("end\n", "")


HEAD = """
import functools, os, sys, warnings, pymw
def check(function, *args):
    found, wanted = master.submit(function, *args).result(60), function(*args)
    assert found == wanted, (function, found, wanted)
def said(call):
    with warnings.catch_warnings(record=True) as found:
        warnings.simplefilter("always")
        call(), call()
    (only,) = found
    return str(only.message)
master = pymw.Master(sys.argv[1], max_workers=1)
is_local = sys.argv[1] == "multicore"
"""
FILES = {
    "sim.py": """
        import argparse, functools, os, pathlib, sys
        parser = argparse.ArgumentParser()
        parser.add_argument("--dt", default="1")
        ARGS, _ = parser.parse_known_args()
        PATHS = {"data": pathlib.Path(__file__).with_name("sim.py"), "text": __file__}
        seen = []
        if ARGS.dt == "1":
            def step(): return "slow"
        else:
            def step(): return "fast"
        def look(): return ARGS.dt, step(), PATHS["data"].samefile(__file__), PATHS["text"] == __file__
        def count():
            seen.append(0)
            return len(seen)
        count.unit = "calls"
        @functools.cache
        def cached(): return count()
        class Plugin: pass
        class Law:
            rate = lambda: 1
        @functools.singledispatch
        def kind(value): return "other"
    """,
    "plugin.py": """
        import json, sim
        class Mine(sim.Plugin): pass
        sim.kind.register(int, lambda value: "int")
        for name in ["patched"]: setattr(json, name, 5)
    """,
    "models/__init__.py": "",
    "models/sir.py": "BETA = 1",
    "models/seir.py": "BETA = 1",
    "login.py": """
        import os
        API_TOKEN = os.environ.get("SERVICE_TOKEN", "")
        HEADERS = ["Bearer " + API_TOKEN]
        KEYBOARD = "us"
        def look(): return API_TOKEN, HEADERS, KEYBOARD
    """,
}
PROGRAMS = {
    "modules": """
        sys.argv += ["--dt", "2"]
        import json, plugin, sim
        check(sim.look)
        check(lambda: ([one.__name__ for one in sim.Plugin.__subclasses__()], sim.kind(1), json.patched))
        if is_local:
            functions = sim.count, sim.cached, lambda: sim.cached()
            assert [master.submit(f).result() for f in functions] == [1, 2, 2]
            sim.cached.cache_clear()
            assert [master.submit(f).result() for f in (sim.cached, sim.count)] == [1, 2]
            for _ in range(2):
                sim.seen = []
                assert master.submit(sim.count).result() == 1
        for change in "pass", "del sim.count.unit", "sim.count.step = 2", "del sim.count.step":
            exec(change)
            check(lambda: dict(vars(sim.count)))
        check(lambda: sim.parser.parse_known_args()[0].dt)
    """,
    "variables and files": """
        import collections, contextvars, dataclasses, pathlib
        def halve():
            global U
            U /= 2
            return U
        for U in 1, 2, 1: assert master.submit(halve).result() == U / 2
        for text in "ab":  # since Python 3.14, the second also needs glob's static methods as they were
            pathlib.Path("p.txt").write_text(text)
            assert master.options(files=["p.txt"]).submit(pathlib.Path("p.txt").read_text).result() == text
        class Model:
            kinds = {}
            def __init_subclass__(cls, kind): Model.kinds[kind] = cls
        class Meta(type):
            def __new__(mcs, name, bases, names, unit): return super().__new__(mcs, name, bases, names)
        class Decay(Model, kind="decay"): pass
        class Length(metaclass=Meta, unit="m"): pass
        unit = contextvars.ContextVar("unit", default="m")
        unit.set("km")
        check(lambda given: (Model.kinds["decay"] is type(given), Length.__name__, unit.get()), Decay())
        tree = (1,)
        for _ in range(40): tree = tree, tree
        check(functools.partial(len, tree))
        Point = collections.namedtuple("Point", "x y")
        def own(fields): return collections.namedtuple("Point", fields)(1, 2)
        assert master.submit(own, "x y").result().x == 1
        other = master.submit(own, "y x")
        assert other.result().x == 2 if is_local else "Point(y, x)" in str(other.exception())
        @dataclasses.dataclass
        class Node:
            size: int = 1  # since Python 3.14, a function that has the class's variables evaluates it
        check(lambda: Node())
        if sys.version_info >= (3, 15):
            exec("lazy import xml.dom.minidom; lazy from statistics import mean; NONE = sentinel('NONE')")
            check(lambda given: (xml.dom.minidom.parseString("<a/>").toxml(), mean([1]), given is NONE), NONE)
        os.environ["PYMW_TEST"] = "2"
        check(os.getenv, "PYMW_TEST")
        if is_local:
            os.mkdir("second")
            futures = []
            for folder in "second", "..", "second":
                os.chdir(folder)
                futures += [(master.submit(os.getcwd), os.getcwd())]
            assert all(future.result() == folder for future, folder in futures)
            assert master.options(files=["../p.txt"]).submit(os.getcwd).result() != os.getcwd()
            with pymw.Executor(1, initializer=os.chdir, initargs=[".."]) as pool:
                assert pool.submit(os.getcwd).result() == os.path.dirname(os.getcwd())
    """,
    "changes that are undone": """
        from unittest import mock
        import math, sim
        with mock.patch("math.tau", 6), mock.patch.object(math, "e", 3):
            check(lambda: (math.tau, math.e))
        class Particle:
            drag = 1
            def mass(self): return 1
        class Heavy(Particle): pass
        def look(): return Heavy.drag, Heavy().mass(), sim.count.__name__, math.tau
        check(look)
        for change in (sim, "count", len), (Heavy, "drag", 2), (Heavy, "mass", lambda self: 2):
            for _ in range(1 + is_local):  # a worker may still have the bundle
                with mock.patch.object(*change):
                    check(look)
                check(look)
    """,
    "lambdas and closures of classes": """
        import sim
        def holder(value):
            def put(new):
                nonlocal value
                value = new
            return lambda: value, put
        class Law:
            get, put = holder(1)
            key = lambda self: 1
            def __hash__(self): return self.key()
        check(lambda *given: given == (Law.get, Law.put, sim.Law.rate), Law.get, Law.put, sim.Law.rate)
        LAWS = {Law()}  # loading it calls key
        def count(): return len(LAWS)
        check(lambda: (Law.put(2), Law.get(), count()))
    """,
    "values that no pickle names": """
        import enum, importlib, time
        class Planet(enum.Enum):
            EARTH = TERRA = 5.9, 6.3
            def __init__(self, mass, radius): self.mass, self.radius = mass, radius
        def size(planet): return planet.mass, Planet.TERRA.radius
        check(size, Planet.EARTH)
        Planet.EARTH.mass = 6
        check(size, Planet.EARTH)
        def rate(name): return importlib.import_module("models." + name).BETA
        for name in "sir", "seir":
            importlib.import_module("models." + name).BETA = 2
            check(rate, name)
        for zone in ("JST-9", "EST5") if is_local else ():
            os.environ["TZ"] = zone
            time.tzset()
            check(time.ctime, 0)
    """,
    "what is said": """
        import itertools, sqlite3
        os.environ["SERVICE_TOKEN"] = "0123456789"
        import login
        login.KEYBOARD = "de"
        if is_local:
            check(login.look)
        else:
            with warnings.catch_warnings(record=True) as found:
                future = master.submit(login.look)
            withheld = {"login.API_TOKEN", "login.HEADERS", "os.environ['SERVICE_TOKEN']"}
            assert {str(one.message).split()[0] for one in found} == withheld
            assert b"0123456789" not in future.bundle.data and future.result()[2] == "de"
        db = sqlite3.connect(":memory:")
        db.execute("PRAGMA case_sensitive_like=ON")
        def ask(): return db.execute("select 'a' like 'A'").fetchone()
        assert "opens db again" in said(lambda: master.submit(ask).result())
        FORMULAS = {"line": "SLOPE * 2"}
        def compute(name): return eval(FORMULAS[name])
        if not is_local:
            assert "that it computes" in said(lambda: master.submit(compute, "line"))
        warnings.simplefilter("error")
        for SLOPE in range(2 * is_local):
            check(compute, "line")
            check(lambda name: getattr(sys.modules[__name__], name), "SLOPE")
        if is_local:
            error = master.submit(lambda text: eval(text), "master.wait()").exception()
            assert "cannot be sent" in str(error)
        check(lambda: (globals()["is_local"], globals().get("is_local", 0), "is_local" in globals()))
        check(lambda: sys.modules[__name__].is_local)
        if is_local:
            params = {"a": 1}
            with warnings.catch_warnings(record=True) as found:
                warnings.simplefilter("always")
                values = master.map(lambda p, _: p["a"], itertools.repeat(params), range(12), buffersize=2)
                params["a"] = 2
                list(values)
            assert "changed argument 1 of a map" in str(found[0].message)
    """,
}


@pytest.mark.parametrize("interface", ["multicore", "generic"])
@pytest.mark.parametrize("name", PROGRAMS)
def test_each_rule_holds_in_a_program(tmp_path: Path, name: str, interface: str) -> None:
    write(tmp_path, {file: textwrap.dedent(text) for file, text in FILES.items()})
    write(tmp_path, {"program.py": HEAD + textwrap.dedent(PROGRAMS[name])})
    run(tmp_path, interface)


IN_A_RUN = """
import sys, pymw, sim
from scipy.spatial import KDTree
def task(tree):
    with open(sys.argv[1], "a") as file: file.write(".")
    return sim.read(), tree.n
with pymw.Executor(1, None, int, (sys.argv[2],), run="./run", outputs=sys.argv[3:]) as master:
    print(master.submit(task, KDTree([[n, -n] for n in range(50)])).result())
"""


def test_a_run_repeats_a_task_exactly_if_its_value_may_differ(tmp_path: Path) -> None:
    module = "import json\nDT = json.load(open({!r}))\ndef read():{}\n    return DT\n"
    log, settings = tmp_path / "log", tmp_path / "dt.json"
    write(tmp_path, {"program.py": IN_A_RUN, "log": ""})

    def is_computed(dt: int, *words: str, more: str = "") -> bool:
        write(tmp_path, {"sim.py": module.format(str(settings), more), "dt.json": str(dt)})
        before = log.read_text()
        assert run(tmp_path, str(log), *words).stdout == f"({dt}, 50)\n"
        return log.read_text() != before

    assert is_computed(1, "1")
    assert not is_computed(1, "1", more='  # a comment\n    "A docstring."')
    assert is_computed(2, "1") and is_computed(2, "2") and is_computed(2, "2", "*.csv")
    write(tmp_path, {"program.py": "import json\njson.JSONEncoder.item_separator = '='" + IN_A_RUN})
    assert "json.JSONEncoder.item_separator, sys.argv has changed" in run(tmp_path, str(log), "2").stderr
