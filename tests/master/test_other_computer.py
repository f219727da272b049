"""What the program has set for its process, or finds on its computer, holds for volunteers or is a doubt."""

import sqlite3
import subprocess
import sys
import textwrap
from contextlib import closing
from pathlib import Path

import pymw
import pytest
from pymw.runs import run_status
from pymw_worker.formats import missing_list

from tests.master.in_place_tasks import SOON, task_of
from tests.stock.served_project import served
from tests.support import warm_python

__all__ = ["served"]
pytestmark = [pytest.mark.slow, pytest.mark.only_if(sys.platform == "linux", reason="it needs glibc's tools")]


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def run(program, *words):
    head = "import locale, os, sys, time, warnings, pymw\nwarnings.simplefilter('ignore')\n"
    Path("main.py").write_text(head + textwrap.dedent(program), "utf-8")
    done = warm_python.run(
        [sys.executable, "main.py", *map(str, words)], capture_output=True, text=True, timeout=200
    )
    assert done.returncode == 0, done.stderr
    return done


@pytest.fixture(scope="module")
def locales(tmp_path_factory):
    folder = tmp_path_factory.mktemp("locales")
    for encoding in ("UTF-8", "ISO-8859-1"):  # under names that no computer has
        subprocess.run(["localedef", "-i", "de_DE", "-f", encoding, folder / f"de_XX.{encoding}"], check=True)
    return folder


GERMAN = """
    os.environ["LOCPATH"] = sys.argv[1]
    def label(number):
        return time.strftime("%B", time.gmtime(6_000_000)), f"{number:n}"
"""


@pytest.mark.parametrize("interface", ["multicore", "generic"])
def test_the_locale_holds_for_a_task_that_does_not_import_it(locales, interface):
    program = """
    with pymw.Master(sys.argv[2], max_workers=1) as master:
        for name in ("C", "de_XX.UTF-8", "C"):
            locale.setlocale(locale.LC_ALL, name)
            expected = ("March", "3.125") if name == "C" else ("März", "3,125")
            assert [master.submit(label, 3.125).result(), *master.map(label, [3.125] * 3)] == [expected] * 4
    """
    assert run(GERMAN + program, locales, interface).stderr == ""


@pytest.mark.parametrize("interface", ["multicore", "generic"])
def test_the_encoding_of_a_locale_comes_and_goes_with_it(locales, interface):
    program = """
    def encoded():
        return locale.nl_langinfo(locale.MON_3), locale.nl_langinfo(locale.CODESET)
    with pymw.Master(sys.argv[2], max_workers=1) as master:
        before, first = locale.setlocale(locale.LC_ALL), master.submit(encoded).result()
        locale.setlocale(locale.LC_ALL, "de_XX.ISO-8859-1")
        assert master.submit(encoded).result() == ("März", "ISO-8859-1")
        locale.setlocale(locale.LC_ALL, before)
        assert master.submit(encoded).result() == first
    """
    assert "another system" not in run(GERMAN + program, locales, interface).stderr


def test_a_locale_that_the_worker_lacks_and_its_encoding_are_doubts(locales):
    program = """
    locale.setlocale(locale.LC_ALL, "de_XX.ISO-8859-1")
    del os.environ["LOCPATH"]
    with pymw.Master("generic", max_workers=1) as master:
        list(master.map(label, [1, 2]))
    """
    stderr = run(GERMAN + program, locales).stderr
    assert stderr.count("has refused the program's setting locale.setlocale") == 1
    assert stderr.count("makes iso8859-1 the default encoding") == 1


@pytest.mark.parametrize(
    "opening",
    [
        "db = sqlite3.connect('data/wells.db')",
        "db = sqlite3.connect('file:data/wells.db?mode=ro', uri=True)",
        "DATA = pathlib.Path('data'); wells = sqlite3.connect(DATA / 'wells.db'); db = wells.cursor()",
    ],
)
def test_the_file_of_a_global_connection_is_sent(opening):
    Path("data").mkdir()
    Path("data/private.csv").write_text("name")
    with closing(sqlite3.connect("data/wells.db")) as database:
        database.executescript("CREATE TABLE wells (depth); INSERT INTO wells VALUES (40)")
    program = f"""
        import pathlib, sqlite3
        {opening}
        def depth():
            return db.execute("SELECT depth FROM wells").fetchall()
        with pymw.Master("generic", max_workers=1, files=True) as master:
            print(master.submit(depth).result())
    """
    done = run(program)
    assert done.stdout == "[(40,)]\n"
    assert "files: data/ (1 file);" in done.stderr


@pytest.fixture(scope="module")
def sim(tmp_path_factory):
    """Return a program that finds its library only beside itself."""
    folder = tmp_path_factory.mktemp("sim")
    (folder / "model.c").write_text("int model(void) { return 0; }")
    (folder / "sim.c").write_text("int model(void); int main(void) { return model(); }")
    subprocess.run(["cc", "-shared", "-fPIC", "-o", "libmodel.so", "model.c"], cwd=folder, check=True)
    subprocess.run(
        ["cc", "-o", "sim", "sim.c", "-L.", "-lmodel", "-Wl,-rpath,$ORIGIN"], cwd=folder, check=True
    )
    return folder / "sim"


@pytest.fixture(scope="module")
def generic():
    with pymw.Master("generic", max_workers=1) as master:
        yield master


@pytest.mark.parametrize(
    ("body", "words"),
    [
        ("subprocess.run(['./sim'], capture_output=True)", "sim, which lacks the shared library libmodel.so"),
        ("subprocess.run('./sim | cat', shell=True, capture_output=True, text=True)", "libmodel.so"),
        ("subprocess.getoutput('./sim | cat')", "libmodel.so"),
        ("with os.popen('./sim | cat') as output: output.read()", "libmodel.so"),
        ("subprocess.call([Path('sim').resolve()], stderr=subprocess.DEVNULL)", "sim, which seems to lack"),
        ("os.system('cd . && ./sim > /dev/null 2>&1')", "sim, which seems to lack"),
    ],
)
def test_a_missing_shared_library_is_a_doubt(generic, sim, body, words, caplog):
    task = task_of(body)
    generic.options(files=[sim, sim.with_name("libmodel.so")]).submit(task).result(SOON)
    assert "shared library" not in caplog.text
    generic.options(files=[sim]).submit(task).result(SOON)
    assert words in caplog.text


def test_an_unknown_command_is_not_a_missing_library(generic, caplog):
    generic.submit(task_of("os.system('nowhere'); subprocess.call(['sh', '-c', 'nowhere'])")).result(SOON)
    assert caplog.text == ""


@pytest.mark.parametrize(
    ("output", "names"),
    [
        ("./sim: /lib/libc.so.6: version `GLIBC_2.38' not found (required by ./sim)", ["libc.so.6"]),
        ("Error loading shared library libgsl.so.27: No such file or directory", ["libgsl.so.27"]),
        ("dyld[7]: Library not loaded: @rpath/libgsl.27.dylib", ["libgsl.27.dylib"]),
        ("error while loading shared libraries: \x1b[2J: cannot open", []),
    ],
)
def test_the_words_of_other_loaders(output, names):
    assert missing_list.libraries_in(output) == names


@pytest.mark.parametrize(
    ("line", "programs"),
    [
        ("A=1 blastn -db sort | cut -f 1", "blastn cut"),
        ("nice -n 5 timeout 2h blastn query", "nice timeout blastn"),
        ("if true; then 2to3 x", "true 2to3"),
        ("echo $(date) blastn", "echo date"),
        ("bash -c 'blastn query'", "bash blastn"),
    ],
)
def test_the_programs_in_a_line_for_the_shell(line, programs):
    assert missing_list.commands_in(line) == programs.split()


class TestOnVolunteers:
    def test_another_tool_of_the_same_name_is_a_doubt_and_the_advice_sends_ours(self, served):
        Path("bin").mkdir()
        Path("bin/uname").write_text("#!/bin/sh\necho 2.0\n")
        Path("bin/uname").chmod(0o755)
        program = """
            import subprocess
            os.environ["PATH"] = os.path.abspath("bin") + os.pathsep + os.environ["PATH"]
            def unsent():
                return subprocess.getoutput("uname | cat")
            def wrapped():
                subprocess.run(["timeout", "600", "bash", "-c", "for i in 1; do uname; done"])
            def sent():
                return unsent()
            with pymw.Master("boinc", project=sys.argv[1]) as master:
                master.submit(pymw.command("uname -s"))
                master.submit(wrapped)
                futures = master.submit(unsent), master.options(files=["bin/uname"]).submit(sent)
                print(*(future.result() for future in futures))
        """
        done = run(program, served.home.folder)
        assert done.stdout == "Linux 2.0\n"
        doubts = sorted(line for line in done.stderr.splitlines() if "has used a worker's own" in line)
        assert [line.split()[0] for line in doubts] == ["uname", "unsent", "wrapped"]
        assert doubts[1].endswith(f"set files={[str(Path('bin/uname').absolute())]}")

    def test_a_missing_tool_is_named_although_the_error_is_never_read(self, served):
        Path("bin").mkdir()
        Path("bin/solver").touch(0o755)
        program = """
            import subprocess
            os.environ["PATH"] += os.pathsep + os.path.abspath("bin")
            def solve():
                return subprocess.check_output(["solver"])
            with pymw.Master("boinc", project=sys.argv[1]) as master:
                master.submit(solve)
        """
        _, note = run(program, served.home.folder).stderr.split("solve has failed. ")
        assert "bin/solver" in note

    def test_the_variables_that_the_program_sets_are_doubts(self, served):
        Path("config.py").write_text("import os\nos.environ['SIM_CONFIG'] = 'a'\nSTART = 0")
        Path("repeated.py").write_text("import os\nos.environ['SIM_REPEATED'] = 'a'")
        program = """
            import config, repeated
            for name in ("SIM_LOOP", "MKL_THREADING_LAYER", "NUMBA_CACHE_DIR"):
                os.environ[name] = "GNU"
            os.environ["TZ"] = "JST-9"
            time.tzset()
            os.environ.setdefault("SIM_MODE", "fast")
            os.environ.update({"OMP_NUM_THREADS": "1", "SIM_GRID": "fine"}, SIM_UNIT="m")
            if False:
                os.environ["SIM_DEBUG"] = os.environ["HOME"]
            with pymw.Master("boinc", project=sys.argv[1]) as master:
                master.submit(time.ctime, config.START).result()
        """
        _, *doubts = run(program, served.home.folder).stderr.split("has set the environment variable ")
        names = [doubt.partition(",")[0] for doubt in doubts]
        assert names == ["SIM_CONFIG", "SIM_GRID", "SIM_LOOP", "SIM_MODE", "SIM_UNIT", "TZ"]

    def test_a_run_saves_a_doubt_for_all_calls_that_share_a_job(self, served):
        Path("a.csv").write_text("1")
        program = """
            import glob
            with pymw.Master("boinc", project=sys.argv[1], run="./saved", doubts="warn") as master:
                assert not any(master.map(lambda _: glob.glob("*.csv"), range(40)))
        """
        assert run(program, served.home.folder).stderr.count("looked in vain for a.csv") == 1
        assert [doubt["count"] for doubt in run_status.status(Path("saved"))["doubts"]] == [40]

    def test_each_call_raises_that_needs_what_volunteers_lack(self, served):
        Path("a.csv").write_text("1")
        program = """
            import argparse, glob
            os.environ["SIM_STEPS"] = "500"
            def parse(_):
                return argparse.ArgumentParser().parse_known_args()[1]
            def honest(_):
                return bool(sys.argv[0]), os.environ.get("SIM_UNSET"), "HOME" in os.environ
            with pymw.Master("boinc", project=sys.argv[1]) as master:
                calls = {"sys.argv": parse, "a.csv": lambda _: glob.glob("*.csv")}
                calls["SIM_STEPS"] = lambda _: os.getenv("SIM_" + "steps".upper(), 10)
                maps = {word: master.map(call, range(9), errors="return") for word, call in calls.items()}
                assert list(master.map(honest, [1])) == [(True, None, True)]
                for word, errors in maps.items():
                    errors = list(errors)
                    assert all(type(each) is pymw.DoubtError and word in str(each) for each in errors), errors
        """
        run(program, served.home.folder)
