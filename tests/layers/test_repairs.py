"""A task gets the public package that it has lacked, and its exception names the option for all else."""

import os
import re
import shutil
import subprocess

import pymw
import pytest
from pymw.dispatching.repairs import additions
from pymw.errors import ModuleMissing

from tests.layers import late_imports
from tests.layers.index import Index, came_from, install
from tests.layers.late_imports import add, convert, correlate, instantiate, notes_of, save, styles
from tests.support.soak import more, only_soaking

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("quick_pip")]

SOON = 120


@pytest.fixture(autouse=True)
def _libraries(index, site, installed_in_site, monkeypatch):
    late_imports.publish(index, site)
    # Otherwise tasks get this package of tests, and with it all that its modules import.
    for function in (add, convert, correlate, instantiate, save, start, styles):
        monkeypatch.setattr(function, "__module__", "__main__")


@pytest.fixture
def master():
    with pymw.Master("generic", environment=True, max_workers=1) as made:
        yield made


def pasted(error, caplog) -> dict:
    """Return the option at the end of an exception's note."""
    (option,) = set(re.findall(r"(?:modules|packages|files)=\[.*\]$", notes_of(error, caplog), re.MULTILINE))
    return eval(f"dict({option})")


def test_a_late_import_costs_no_retry_is_said_once_and_is_remembered(master, caplog, capfd):
    futures = [master.options(timeout=SOON).submit(correlate, number) for number in (1, 2)]
    assert [future.result(SOON) for future in futures] == [-1, -2]
    assert (futures[0].attempts, futures[0].repairs) == (2, 1)
    assert futures[0].log["packages"] == "frames==1.0 ranks==1.0 sorting==1.0"
    (message,) = caplog.messages
    assert message.startswith("correlate needs ranks, which no import statement shows. PyMW adds it")
    with pymw.Master("generic", environment=True) as later:
        again, other = later.submit(correlate, 3), later.submit(instantiate, "builtins.int")
        assert (again.result(SOON), again.attempts) == (-3, 1)
        assert (other.result(SOON), other.log["packages"]) == (0, "frames==1.0")
    assert "correlate also gets ranks, which it has lacked before" in capfd.readouterr().err


def test_a_reworded_import_is_repaired_in_the_chunks_of_a_map_in_a_run(tmp_path):
    for _ in range(2):
        with pymw.Master("generic", environment=True, run=tmp_path / "run") as master:
            assert list(master.map(save, [1, 2], chunksize=2)) == ["1 saved by columns", "2 saved by columns"]
    assert [(task.state, task.attempts) for task in pymw.load_run(tmp_path / "run")] == [("finished", 2)]


def test_the_plug_in_that_an_exception_names_is_added(master, index, site):
    for name, group in (("fancy", "frames.styles"), ("unrelated", "other.styles")):
        entry = f"[{group}]\ngfm = {name}:VERSION\n"
        install(site, index.add(name, files={f"{name}-1.0.dist-info/entry_points.txt": entry}))
    future = master.submit(convert, "gfm")
    assert (future.result(SOON), future.log["packages"]) == ("1.0", "fancy==1.0 frames==1.0")


@pytest.mark.parametrize("environment", [True, None])
def test_a_plug_in_that_a_library_would_miss_without_an_error_gets_a_note(environment, index, site, caplog):
    install(site, index.add("dark", files={"dark-1.0.dist-info/entry_points.txt": "[themes]\ndark = dark\n"}))
    with pymw.Master("generic", environment=environment, max_workers=1) as master:
        master.submit(styles).result(SOON)
        (message,) = caplog.messages
        assert message.endswith("packages=['dark']")
        assert master.options(packages=["dark"]).submit(styles).result(SOON) == ["dark"]
    assert len(caplog.messages) == 1


def test_a_pool_is_repaired():
    with pymw.Pool(1, interface="generic", environment=True) as pool:
        assert pool.map(correlate, [1, 2]) == [-1, -2]


def test_a_task_that_succeeds_without_a_package_gets_only_a_note(master, caplog):
    futures = [master.submit(add, number) for number in (1, 2)]
    assert [(future.result(SOON), future.attempts) for future in futures] == [
        ((2, False), 1),
        ((3, False), 1),
    ]
    (message,) = caplog.messages
    assert "add has succeeded without speedup" in message and message.endswith("packages=['speedup']")


def test_metadata_and_programs_that_a_task_has_done_without_are_named(master, tmp_path, monkeypatch, caplog):
    (tmp_path / "lab-tool").touch(0o755)

    def look(name):
        import importlib.metadata
        import shutil

        try:
            return importlib.metadata.version(name)
        except ImportError:
            return shutil.which("lab-tool", path=".")

    monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.environ['PATH']}")
    assert master.submit(look, "SpeedUp").result(SOON) is None
    (message,) = caplog.messages
    assert "look has succeeded without speedup and lab-tool" in message
    assert message.endswith(f"packages=['speedup'], files={[str(tmp_path / 'lab-tool')]}")


@pytest.mark.parametrize("fails", [False, True])
def test_a_library_s_optional_import_matters_only_if_the_task_fails(master, index, site, caplog, fails):
    optional = "try:\n    import speedup\nexcept ImportError:\n    speedup = None\n"
    use = f"def add(number):\n    assert speedup or not {fails}\n    return number + 1\n"
    install(site, index.add("frames", files={"frames/__init__.py": optional + use}))
    future = master.submit(add, 1)
    assert (future.result(SOON), future.attempts) == (2, 1 + fails)
    assert ["PyMW adds it" in message for message in caplog.messages] == [True] * fails


def test_the_package_that_an_error_names_is_added_without_those_that_were_only_tried(master, index, site):
    optional = "try:\n    import speedup\nexcept ImportError:\n    pass\n"
    use = "def add(number):\n    __import__('col' + 'umns')\n    return number + 1\n"
    install(site, index.add("frames", files={"frames/__init__.py": optional + use}))
    future = master.submit(add, 1)
    assert (future.result(SOON), future.attempts) == (2, 2)
    assert "columns" in future.log["packages"] and "speedup" not in future.log["packages"]


WITH_A_MODEL = """
import importlib.util, os, sys

if not importlib.util.find_spec("speedup"):
    print("speedup is not available", file=sys.stderr)

def add(way):
    name = "mini" + "lm"
    if way == "by a compiled library":
        raise RuntimeError(f"Load model from {name}/model.onnx failed: No such file")
    if not os.path.exists(f"{name}/model.onnx"):
        if way == "with a package":
            return __import__("col" + "umns").VERSION
        raise OSError("We couldn't connect to the hub")
"""


@pytest.mark.parametrize("way", ["from a folder", "by a compiled library", "with a package"])
def test_a_missing_file_comes_before_a_package_that_was_only_tried(
    way, master, index, site, tmp_path, monkeypatch, caplog
):
    install(site, index.add("frames", files={"frames/__init__.py": WITH_A_MODEL}))
    (tmp_path / "study/minilm").mkdir(parents=True)
    (tmp_path / "study/minilm/model.onnx").write_text("weights")
    monkeypatch.chdir(tmp_path / "study")
    future = master.submit(add, way)
    if way == "with a package":  # the package is added, and the file that the call has done without is named
        error = future.exception(SOON)
        assert type(error) is pymw.DoubtError and error.value == "1.0" and "minilm" in str(error)
    else:
        note = notes_of(future.exception(SOON), caplog)
        assert future.attempts == 1 and re.search("files=.*minilm", note)
        assert "speedup" not in note + caplog.text


WITH_A_CACHE = """
import importlib.util

def compute():
    if not importlib.util.find_spec("col" + "umns"):
        raise ValueError("no engine is installed")
    return "computed"

def add(name):
    try:
        return open(name).read()
    except FileNotFoundError:
        return compute()
"""


def test_a_missing_file_that_the_task_has_caught_hides_no_package(master, index, site):
    install(site, index.add("frames", files={"frames/__init__.py": WITH_A_CACHE}))
    assert master.submit(add, "cache").result(SOON) == "computed"


WITH_A_BUG = """
try:
    import speedup
except ImportError:
    speedup = None

def add(number):
    if number == "fast":
        return speedup.VERSION
    if isinstance(number, str):
        raise KeyError(number, object())
    return 1 / number
"""


@pytest.mark.parametrize(("first", "second"), [("one", "another"), *more((0, 0))])
def test_a_package_that_does_not_help_is_neither_kept_nor_tried_again(
    first, second, master, index, site, caplog
):
    install(site, index.add("frames", files={"frames/__init__.py": WITH_A_BUG}))
    future = master.submit(add, first)
    assert isinstance(future.exception(SOON), ZeroDivisionError | KeyError) and future.attempts == 2
    assert "add has the same error with speedup, so PyMW no longer adds it" in caplog.messages
    with pymw.Master("generic", environment=True, max_workers=1) as later:
        for each in (master, later):
            again = each.submit(add, second)
            assert pasted(again.exception(SOON), caplog) == {"packages": ["speedup"]}
            assert (again.attempts, again.log["packages"]) == (1, "frames==1.0")
        assert later.submit(add, "fast").result(SOON) == "1.0", "another error still gets it"


def test_a_bug_in_one_call_does_not_cost_the_other_calls_of_its_chunk_their_package(master, index, site):
    install(site, index.add("frames", files={"frames/__init__.py": WITH_A_BUG}))
    for arguments in ([0, 0, 0], [0, "fast", 0]):
        values = list(master.map(add, arguments, chunksize=3, errors="return"))
    assert values[1] == "1.0"


def test_packages_that_only_help_together_are_all_kept(master, index, site):
    source = (
        "def add(number):\n    try:\n        import speedup, columns\n        return number\n"
        "    except ImportError:\n        pass\n    raise ValueError('install the extras')\n"
    )
    install(site, index.add("frames", files={"frames/__init__.py": source}))
    future = master.submit(add, 1)
    assert (future.result(SOON), future.attempts) == (1, 3)
    with pymw.Master("generic", environment=True, max_workers=1) as later:
        again = later.submit(add, 2)
        assert (again.result(SOON), again.attempts) == (2, 1)


@pytest.mark.parametrize("name", ["wheel", *more("idna")])
def test_a_healthy_task_is_not_advised_to_add_what_pip_or_pymw_has_brought(master, index, site, caplog, name):
    source = {"frames/__init__.py": late_imports.FRAMES.replace("speedup", name)}
    install(site, index.add("frames", files=source, needs=[f"{name} ; extra == 'all'"]), index.add(name))
    install(site, index.add("pymw", files={"pymw_stand_in.py": ""}, needs=["idna"]))
    assert master.submit(add, 1).result(SOON) == (2, False)
    assert caplog.messages == []


def test_a_healthy_task_is_not_advised_to_add_a_developer_s_tool(master, index, site, caplog):
    source = {"frames/__init__.py": late_imports.FRAMES}
    install(site, index.add("frames", files=source, needs=["speedup ; extra == 'docs'"]))
    assert master.submit(add, 1).result(SOON) == (2, False)
    assert caplog.messages == []


@pytest.mark.parametrize("package", ["", *more("lab_folder.")])
def test_the_note_sends_one_of_the_program_s_modules(package, tmp_path, monkeypatch, caplog):
    file = tmp_path / "project" / package.strip(".") / "lab_models.py"
    file.parent.mkdir(parents=True)
    file.write_text("def ricker():\n    return 'grown'\n")
    monkeypatch.syspath_prepend(tmp_path / "project")
    target = f"{package}lab_models.ricker"
    with pymw.Master("generic", environment=True) as master:
        (error,) = master.map(instantiate, [target], chunksize=2, errors="return")
        assert isinstance(error, RuntimeError)
        assert master.options(**pasted(error, caplog)).submit(instantiate, target).result(SOON) == "grown"


def test_the_note_sends_a_private_package_with_its_private_dependency(master, site, tmp_path, caplog):
    own = Index(tmp_path / "own")
    install(
        site, own.add("inhouse", files={"inhouse/__init__.py": "one = int"}, needs=["base"]), own.add("base")
    )
    future = master.submit(instantiate, "inhouse.one")
    option = pasted(future.exception(SOON), caplog)
    assert (future.attempts, option) == (1, {"packages": ["inhouse", "base"]})
    assert master.options(**option).submit(instantiate, "inhouse.one").result(SOON) == 0


def test_a_remembered_package_stays_here_once_it_is_the_user_s_own(master, site, caplog):
    assert master.submit(correlate, 1).result(SOON) == -1
    came_from(site, "sorting", url="file:///projects/sorting", dir_info={})
    with pymw.Master("generic", environment=True) as later:
        future = later.submit(correlate, 1)
        assert isinstance(future.exception(SOON), ModuleMissing) and future.attempts == 1
        assert future.log["packages"] == "frames==1.0"
        assert "packages=['ranks'" in notes_of(future.exception(), caplog)


def start(program):
    folders = os.environ["PATH"].split(os.pathsep)
    os.environ["PATH"] = os.pathsep.join(folder for folder in folders if "only_here" not in folder)
    return subprocess.run([program], check=True, capture_output=True, text=True).stdout


def test_the_note_sends_a_program_that_no_package_has_installed(tmp_path, monkeypatch, caplog):
    (tmp_path / "only_here").mkdir()
    (tmp_path / "only_here" / "lab-align").write_text("#!/bin/sh\necho aligned\n")
    (tmp_path / "only_here" / "lab-align").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path / "only_here"), prepend=os.pathsep)
    with pymw.Master("generic", max_workers=1) as master:
        error = master.submit(start, "lab-align").exception(SOON)
        assert isinstance(error, FileNotFoundError)
        assert master.options(**pasted(error, caplog)).submit(start, "lab-align").result(SOON) == "aligned\n"


class TestOtherCases:
    pytestmark = only_soaking("make test-all has another case of each kind")

    def test_a_package_beyond_the_limit_gets_a_note(self, master, monkeypatch, caplog):
        monkeypatch.setattr(additions, "MAX_BYTES", 10)
        error = master.submit(correlate, 1).exception(SOON)
        assert isinstance(error, ModuleMissing) and "it adds at most" in notes_of(error, caplog)
        assert pasted(error, caplog) == {"packages": ["ranks"]}

    def test_a_stated_file_is_followed_as_it_is(self, tmp_path, caplog):
        (tmp_path / "needs.txt").write_text("frames\n")
        with pymw.Master("generic", environment=tmp_path / "needs.txt") as master:
            error = master.submit(correlate, 1).exception(SOON)
        assert "needs.txt does not list it" in notes_of(error, caplog)

    def test_the_retries_are_left_for_other_failures(self, master):
        future = master.options(retries=1).submit(correlate, "text")
        assert isinstance(future.exception(SOON), TypeError)
        assert (future.attempts, future.repairs) == (3, 1)

    def test_a_program_that_pip_has_installed_is_added(self, master, index, site):
        wheel = index.add(
            "aligner", files={"aligner-1.0.data/scripts/lab-align": "#!/bin/sh\necho aligned\n"}
        )
        install(site, wheel)
        shutil.move(site / "aligner-1.0.data/scripts", site / "bin")
        record = site / "aligner-1.0.dist-info/RECORD"
        record.write_text(record.read_text().replace("aligner-1.0.data/scripts/", "../../bin/"))
        assert master.submit(start, "lab-align").result(SOON) == "aligned\n"
