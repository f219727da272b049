"""What a task was told about files is compared with the program's computer."""

import errno
import importlib.metadata
import logging
import os
import random
import sys
from pathlib import Path
from types import FunctionType, SimpleNamespace

import pymw
import pytest
from pymw.files.returning import file_report
from pymw.files.returning.differences import Differences, Workers
from pymw.files.returning.in_place import ProgramFolder
from pymw.future import Future, Owner
from pymw.results import call_record
from pymw.results.call_record import CallLog, CallRecord
from pymw.tasks import ending
from pymw.tasks.options import Options
from pymw_worker.files import file_watch

from tests.master.in_place_tasks import SOON, task_of

pytestmark = pytest.mark.slow

FILES = ["study/tables/a.csv", "study/tables/b.csv", "study/tables/deep/c.csv", "study/notes.txt"]
FILES += ["me/.config/lab/settings.ini", "me/.netrc", "me/.cache/matplotlib/fonts.json", "disk/grid.dat"]


@pytest.fixture(scope="module")
def root(tmp_path_factory):
    root = tmp_path_factory.mktemp("laptop")
    for name in FILES:
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text("[lab]")
    return root


@pytest.fixture(autouse=True)
def laptop(root, monkeypatch, caplog):
    monkeypatch.chdir(root / "study")
    monkeypatch.setenv("HOME", str(root / "me"))
    caplog.set_level(logging.WARNING, "pymw")


@pytest.fixture(scope="module")
def generic():
    with pymw.Master("generic", max_workers=1, files=["tables/a.csv"], doubts="warn") as master:
        yield master


def told(lines, caplog):
    """Return the warnings for a volunteer's task that has succeeded with this stderr."""
    task = Future(type("Work", (), {"name": "f", "function": None})(), None, None, Options(), Owner())
    end = call_record.ending_of(CallRecord(ending.VALUE, log=CallLog.of_streams({}, "", lines)), {})
    differences = Differences(Workers(may_be_here=False, on_volunteers=True), ProgramFolder())
    report = file_report.read(end.findings.take() if end.findings else "", end.facts)
    differences.tell(task, end, None, report, differences.lacking(task, report))
    return SimpleNamespace(warnings=caplog.text, stderr=end.stderr)


@pytest.mark.usual
@pytest.mark.parametrize(
    ("search", "lacking"),
    [
        ("glob.glob('tables/*.csv')", "tables/b.csv,"),
        ("os.listdir('tables')", "tables/b.csv, tables/deep/,"),
        ("list(Path().rglob('*.csv'))", "tables/b.csv, tables/deep/c.csv,"),
        ("os.chdir('tables') or glob.glob('*.csv')", "tables/b.csv,"),
        ("os.path.exists('notes.txt')", "notes.txt,"),
        ("os.access('notes.txt', os.R_OK)", "notes.txt,"),
        ("os.path.lexists('notes.txt')", "notes.txt,"),
        ("Path('notes.txt').resolve()", ""),
        ("glob.glob('tables/a*')", ""),
        ("list(Path('tables').glob('*.txt'))", ""),
    ],
)
def test_a_search_that_finds_less_than_the_program_would_is_named(generic, search, lacking, caplog):
    future = generic.submit(task_of(search))
    assert (future.result(SOON), future.stderr) == (None, "")
    if lacking:
        assert f"in vain for {lacking} which" in caplog.text and "files=['tables/a.csv', '" in caplog.text
    else:
        assert caplog.text == ""


def test_a_function_that_the_program_has_imported_from_os_is_watched_too(generic, caplog):
    task = task_of("return listdir('tables'), access('notes.txt', 0)")
    task.__globals__.update(listdir=os.listdir, access=os.access)
    assert generic.submit(task).result(SOON) == (["a.csv"], False)
    assert "in vain for notes.txt, tables/b.csv, tables/deep/, which" in caplog.text


@pytest.mark.parametrize("question", ["os.access('notes.txt', os.R_OK)", "os.path.getsize('notes.txt')"])
def test_questions_are_compared_without_any_option(generic, question, caplog):
    code = task_of(f"import os\ntry: {question}\nexcept OSError: pass").__code__
    of_script = FunctionType(code, vars(sys.modules["__main__"]))
    generic.options(files=False).submit(of_script).result(SOON)
    assert "in vain for notes.txt" in caplog.text


def test_generic_names_a_directory_that_only_this_computer_has(generic, root, caplog):
    assert generic.submit(task_of(f"return os.access('{root}/disk', os.W_OK)")).result(SOON)
    assert f"{root}/disk/, which volunteers would lack" in caplog.text


@pytest.mark.usefixtures("yes_to_guesses")
def test_another_permission_than_the_program_has_is_named(generic, tmp_path, monkeypatch, caplog):
    monkeypatch.chdir(tmp_path)
    Path("fit.sh").write_text("#!/bin/sh")  # tasks may execute any script
    Path("a.txt").touch()
    task = task_of("return [os.access(path, os.X_OK) for path in paths]", "paths")
    assert generic.options(files=True).submit(task, ["fit.sh", "a.txt"]).result(SOON) == [True, False]
    assert "os.access for fit.sh than" in caplog.text


def test_a_listing_is_compared_again_for_a_later_task(generic, tmp_path, monkeypatch, caplog):
    monkeypatch.chdir(tmp_path)
    task = task_of("return glob.glob('*.dat')")
    generic.options(files=False).submit(task).result(SOON)
    Path("new.dat").touch()
    generic.options(files=False).submit(task).result(SOON)
    assert "in vain for new.dat" in caplog.text


def test_a_write_that_has_failed_is_named_although_the_task_has_caught_the_error(generic, caplog):
    generic.submit(task_of("try: open('tables/deep/new.csv', 'w')\nexcept OSError: pass")).result(SOON)
    assert "could not write tables/deep/new.csv" in caplog.text and "outputs=['tables/']" in caplog.text


def test_generic_names_the_files_that_only_this_computer_has(generic, root, caplog):
    body = f"""
        import configparser
        configparser.ConfigParser().read(os.path.expanduser('~/.config/lab/settings.ini'))
        Path('~/.cache/matplotlib/fonts.json').expanduser().read_text()
        Path('{root}/disk/grid.dat').read_text()
        Path('{root}/study/tables/a.csv').read_text()
        Path('{root}/disk/out.dat').write_text('')
    """
    generic.submit(task_of(body)).result(SOON)
    assert f"has read {root}/disk/grid.dat, ~/.config/lab/settings.ini, which volunteers" in caplog.text
    assert caplog.text.rstrip().endswith("'~/.config/lab/settings.ini']")
    assert f"wrote or removed {root}/disk/out.dat outside" in caplog.text


def test_generic_names_a_file_of_the_home_without_any_option_and_none_that_is_listed(generic, caplog):
    def settings():
        return (Path.home() / ".config/lab/settings.ini").read_text()

    generic.options(files=["~/.config/lab/settings.ini"]).submit(settings).result(SOON)
    assert caplog.text == ""
    generic.options(files=False).submit(settings).result(SOON)
    assert "has read ~/.config/lab/settings.ini" in caplog.text


def test_a_python_below_the_programs_folder_is_not_taken_for_the_program(tmp_path):
    """So is that of `serve --compute`. importlib.metadata lists the task's folder, as scipy makes it do."""
    prefix = Path(importlib.metadata.__file__).parents[1]
    watch = file_watch.Watch(str(tmp_path), [str(prefix.parent)], None, [str(prefix)])
    for module, patterns in (("importlib.metadata", set()), ("__main__", {"*"})):
        exec(
            "watch.use('listdir', folder, None, None)",
            {"__name__": module, "watch": watch, "folder": str(tmp_path)},
        )
        assert watch._patterns == patterns


def test_nobody_is_advised_to_send_a_project_with_its_keys(tmp_path, monkeypatch, caplog):
    monkeypatch.chdir(tmp_path)
    for name in ("lab/pymw_project.toml", "table.csv"):
        Path(name).parent.mkdir(exist_ok=True)
        Path(name).write_text("1")
    assert "files=['table.csv']" in told(f"{file_watch.LINE}{file_watch.LISTED} 0 *\n", caplog).warnings


def test_generic_names_the_programs_and_packages_that_volunteers_would_not_get(generic, caplog):
    body = """
        import importlib.metadata, iniconfig
        return [*map(importlib.metadata.version, ['iniconfig', 'pluggy']), *map(shutil.which, ['sort', 'nl'])]
    """
    assert all(generic.submit(task_of(body)).result(SOON))
    (message,) = caplog.messages
    assert "for pluggy and nl," in message and "packages=['pluggy'], files=" in message


@pytest.mark.parametrize("missed", ["~/.config/lab/settings.ini", "~/lab/settings.ini"])
def test_an_optional_file_that_a_volunteer_s_home_lacks_is_named(missed, caplog):
    assert "in vain for ~/.config/lab/settings.ini" in told(f"{file_watch.MISSED}{missed}\n", caplog).warnings


def test_a_path_is_in_the_home_also_after_a_library_has_resolved_the_link_to_that(tmp_path):
    slot, link = tmp_path.resolve() / "slot", tmp_path / "short"
    (slot / "scratch").mkdir(parents=True)
    link.symlink_to(slot / "scratch")
    watch = file_watch.Watch(f"{slot}/task", ["/study"], str(link), [str(slot), str(link)])
    watch.use("stat", f"{slot}/scratch/huggingface/hub/model", None, errno.ENOENT)
    assert watch._still_missed() == ["~/huggingface/hub/model"]


def test_a_volunteer_cannot_have_a_secret_suggested(caplog):
    warnings = told(f"{file_watch.MISSED}~/.netrc\n", caplog).warnings
    assert "~/.netrc" in warnings and "files=" not in warnings


@pytest.mark.parametrize(
    ("missed", "is_named"),
    [
        ("~/.cache/huggingface/token", False),
        ("~/huggingface/stored_tokens", False),  # a volunteer's home stands for the cache, too
        ("~/.huggingface/token", False),
        ("~/.kaggle/kaggle.json", False),
        ("~/.cache/huggingface/added_tokens.json", True),
        ("~/.cache/lab/secrets.yaml", True),
        ("~/.env", True),
        ("~/study/token", True),
        (".env", True),
        (".lab/token", True),
    ],
)
def test_only_a_librarys_login_in_the_home_is_no_doubt(tmp_path, monkeypatch, caplog, missed, is_named):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    path = Path(missed.replace("~/huggingface", "~/.cache/huggingface")).expanduser()
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text("word")
    warnings = told(f"{file_watch.MISSED}{missed}\n", caplog).warnings
    assert ("in vain" in warnings) == is_named
    assert "files=" not in warnings or "added_tokens" in missed


def test_a_rehearsal_names_the_programs_own_token_but_not_a_librarys(tmp_path, monkeypatch, caplog):
    monkeypatch.setenv("HOME", str(tmp_path))
    for folder in (".cache/huggingface", ".lab"):
        (tmp_path / folder).mkdir(parents=True)
        (tmp_path / folder / "token").write_text("word")

    def log_in():
        return [(Path.home() / name / "token").read_text() for name in (".cache/huggingface", ".lab")]

    with pymw.Master("generic", max_workers=1) as master:
        assert master.submit(log_in).result(SOON) == ["word", "word"]
    assert "has read ~/.lab/token, which" in caplog.text and "files=" not in caplog.text


def test_no_line_to_paste_names_a_file_with_a_secret_in_it(tmp_path, monkeypatch, caplog):
    monkeypatch.chdir(tmp_path)
    Path("config.yaml").write_text("password: hunter2")
    warnings = told(f"{file_watch.MISSED}config.yaml\n", caplog).warnings
    assert "config.yaml" in warnings and "secret" in warnings and "files=" not in warnings


def test_any_report_gives_only_printable_warnings_and_changes_nothing(root, caplog):
    chance = random.Random(73)
    kinds = ["anew", "appended", "changed", "removed", "unsent", "listed", "read-outside", "written-outside"]
    kinds += ["allowed", "denied"]
    starts = [file_watch.MISSED, *(f"{file_watch.LINE}{kind} 0 " for kind in kinds)]
    pieces = ["tables", "/", "/", "..", "*", "**", "[", "~", ".", "a.csv", "\0", "\x1b", "\\", "é", "x" * 300]
    before = sorted(root.rglob("*"))
    for _ in range(300):
        paths = ["".join(chance.choices(pieces, k=chance.randint(0, 5))) for _ in range(4)]
        assert told("".join(f"{chance.choice(starts)}{path}\n" for path in paths), caplog).stderr == ""
    assert caplog.messages and all(message.isprintable() for message in caplog.messages)
    assert sorted(root.rglob("*")) == before and Path("tables/a.csv").exists()
