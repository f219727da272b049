"""Tasks find the program's modules as the program has them in memory, on each interface."""

import sys
import textwrap
from pathlib import Path

import pytest

from tests.master.programs import write
from tests.support import warm_python

pytestmark = pytest.mark.slow

SETTINGS = """
    import os
    from pathlib import Path

    K = 1
    HERE = str(Path(__file__).parent)
    MAIN = os.getpid()
    TABLE = {"a": [1]}
    NOTHING = None
    class Settings:
        level = 1
    settings = Settings()
    settings.size = 1
    def set_k(value):
        global K
        K = value
    def ask(): return K, TABLE["a"], Settings.level, settings.size, HERE, MAIN, NOTHING
"""
USER = """
    import conf
    from conf import K
    DOUBLE = conf.K * 2
    def ask(): return conf.K, K, DOUBLE
"""
INTERFACES = ["generic", "multicore"]
FILES = {"conf.py": SETTINGS, "pkg/__init__.py": "", "pkg/conf.py": "K = 1", "user.py": USER}


def run(folder: Path, program: str, *arguments: str, **files: str) -> str:
    """Return the output, on each interface, of a program in a folder with these files."""
    write(folder, {name: textwrap.dedent(text) for name, text in {**FILES, **files}.items()})
    printed = set()
    for interface in INTERFACES:
        (folder / "program.py").write_text(textwrap.dedent(program).replace("INTERFACE", interface))
        command = [sys.executable, "program.py", *arguments]
        done = warm_python.run(command, cwd=folder, capture_output=True, text=True, check=False, timeout=120)
        assert done.returncode == 0, (interface, done.stderr)
        printed.add(done.stdout)
    assert len(printed) == 1
    return printed.pop()


ASSIGNS = """
    import functools, os, sys
    IMPORTS
    import pkg.conf, user
    import conf as c
    def ask(): return conf.K, c.K, pkg.conf.K, user.ask(), conf.ask()[:4]
    def computed(): return conf.MAIN != MAIN, conf.NOTHING
    MAIN = os.getpid()

    def assign(k):
        conf.K = pkg.conf.K = conf.Settings.level = conf.settings.size = k
        conf.TABLE["a"][0] = k

    with pymw.Master("INTERFACE") as master:
        for k in (None, 5, 6, 5, 1):
            if k is not None:
                assign(k)
            k = k or 1
            here = (k, k, k, (k, 1, 2), (k, [k], k, k))
            assert ask() == here
            assert master.submit(ask).result() == here, (k, master.submit(ask).result())
            assert list(master.map(lambda _: ask(), range(2))) == [here, here]
            assert master.submit(computed).result() == (False, None)
        conf.set_k(7)
        assert master.submit(conf.ask).result()[0] == 7
        def call(function, *others): return function()
        for given in ((conf.ask,), (lambda: conf.ask(),), (functools.partial(conf.ask), conf.settings)):
            assert master.submit(call, *given).result()[0] == 7
        assert master.submit(lambda settings: settings.level, conf.settings).result() == 1
        conf.Settings.level = 8
        assert master.submit(lambda settings: settings.level, conf.settings).result() == 8
        conf.HERE = "there"
        assert master.submit(conf.ask).result()[4] == "there"
        del conf.HERE, conf.settings
        conf.NOTHING = sys.stdout  # cannot travel
        conf.ask = lambda: conf.K
        assert master.submit(conf.ask).result() == 7
        assert master.submit(lambda: conf.ask()).result() == 7
"""


@pytest.mark.parametrize("imports", ["import pymw, conf", "import conf, pymw"])
def test_assigned_and_computed_variables_of_modules_are_sent(tmp_path: Path, imports: str) -> None:
    run(tmp_path, ASSIGNS.replace("IMPORTS", imports))


@pytest.mark.real_start
def test_what_was_assigned_before_pymw_was_imported_travels(tmp_path: Path) -> None:
    program = """
        import conf
        conf.NOTHING = 5
        import pymw
        with pymw.Master("INTERFACE") as master:
            value = master.submit(conf.ask).result()
            print(value[-1], value[-2] != conf.MAIN)
    """
    assert run(tmp_path, program) == "5 False\n"


RELOADS = """
    import importlib, sys
    from pathlib import Path
    import pymw, mine, other

    def edit(version):
        text = f"def helper(): return {version}\\ndef f(x): return helper()\\n"
        Path("mine.py").write_text("#" * version + "\\n" + text)
    def through(x): return mine.helper()
    def call(function, x): return function(x)

    with pymw.Master("INTERFACE", run=sys.argv[1]) as master:
        for version in (1, 2, 3):
            edit(version)
            for _ in range(2):
                here = mine.f(0)
                assert master.submit(mine.f, 0).result() == here
                assert master.submit(through, 0).result() == here
                assert master.submit(call, mine.f, 0).result() == here
                assert master.submit(other.first, 0).result() == other.first(0)
                assert list(master.map(mine.f, range(3))) == [here] * 3
                importlib.reload(mine)
            assert mine.f(0) == version
"""


def test_tasks_run_the_code_in_memory_whether_or_not_a_file_was_edited_or_reloaded(tmp_path: Path) -> None:
    mine = "def helper(): return 0\ndef f(x): return helper()\n"
    other = "from mine import f\ndef first(x): return f(x)\n"  # keeps the first f
    for _ in range(2):  # the second program finds what the first has kept
        run(tmp_path, RELOADS, str(tmp_path / "run"), **{"mine.py": mine, "other.py": other})


def test_functions_whose_code_was_replaced_travel_as_they_are(tmp_path: Path) -> None:
    program = """
        import functools, pymw, conf
        def ask(): return conf.ask(), conf.Settings().get()
        def new(): return K + 1, MAIN
        def loud(function):
            @functools.wraps(function)
            def inner(): return "loud", function()
            return inner
        conf.Settings.get = lambda self: self.level
        with pymw.Master("INTERFACE") as master:
            assert master.submit(ask).result()[0][0] == 1
            conf.ask.__code__ = new.__code__  # as IPython's %autoreload does
            value, process = master.submit(conf.ask).result()
            assert value == 2 and process == conf.MAIN
            assert master.submit(ask).result()[0][0] == 2
            conf.ask = loud(conf.ask)
            assert master.submit(ask).result()[0][0] == "loud"
    """
    run(tmp_path, program)


@pytest.mark.real_start
def test_a_module_that_fails_has_a_traceback_without_pymw(tmp_path: Path) -> None:
    program = """
        import traceback, pymw
        try:
            import bad
        except ZeroDivisionError:
            print(traceback.format_exc().count("File "))
    """
    assert run(tmp_path, program, **{"bad.py": "1 / 0"}) == "2\n"


@pytest.mark.real_start
def test_importing_a_module_does_nothing_to_the_objects_of_other_libraries(tmp_path: Path) -> None:
    lazy = """
        class Lazy:
            @property
            def __class__(self): print("looked up"); return dict
            def __reduce__(self): print("pickled"); return dict, ()
        settings = Lazy()
    """
    library = tmp_path / "site-packages"
    write(library, {"lazy.py": textwrap.dedent(lazy)})
    program = f"""
        import site; site.getsitepackages = lambda: [{str(library)!r}]
        import sys; sys.path.append({str(library)!r})
        import pymw, app
        app.K = 5
        print(app.K)
    """
    app = "from lazy import settings\nK = 1\n"
    assert run(tmp_path, program, **{"app.py": app}) == "5\n"
