"""Which settings a program makes, and that they hold where its functions run."""

from __future__ import annotations

import copyreg
import decimal
import functools
import gc
import importlib.util
import json
import logging
import mimetypes
import pickle
import random
import re
import sys
import warnings
import zipfile
import zipimport
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from itertools import count
from pathlib import Path
from types import ModuleType
from typing import Any

import numpy as np
import pandas as pd
import pymw
import pytest
from pymw.programs.graph.traversal import take_snapshot
from pymw.programs.notices import Workers
from pymw.programs.settings import program_text, seeds, values
from pymw.programs.settings.in_text import TextSearch
from pymw.programs.settings.packing import PackedSettings
from pymw_worker.task_process import library_settings as in_tasks
from pymw_worker.task_process.library_settings import table
from pymw_worker.task_process.library_settings.place import Place

from tests.master import busy_thread
from tests.support.soak import rounds

PACKAGE = """
import logging
volume, colours, _mode = 3, {"line": "red"}, "slow"
api_key = "none"

class Options:
    width = 80

options = Options()

def set_volume(value):
    global volume
    volume = value

def get_volume():
    return volume

def use_mode(name):
    _change(name)

def _change(name):
    global _mode
    _mode = name
    colours["line"] = name

def draw():
    colours["drawn"] = True
"""


@pytest.fixture
def package(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Any]:
    """An installed package that has settings of every kind."""
    (tmp_path / "installed" / "painter").mkdir(parents=True)
    (tmp_path / "installed" / "painter" / "__init__.py").write_text(PACKAGE)
    (tmp_path / "installed" / "painter" / "fast.abi3.so").touch()
    about = tmp_path / "installed" / "painter-1.dist-info"
    about.mkdir()
    (about / "METADATA").write_text("Name: painter\nVersion: 1\n")
    (about / "RECORD").write_text("painter/__init__.py,,\npainter/fast.abi3.so,,\n")
    monkeypatch.syspath_prepend(tmp_path / "installed")
    import painter  # type: ignore[import-not-found]

    yield painter
    del sys.modules["painter"]


def places(text: str, monkeypatch: pytest.MonkeyPatch) -> set[tuple[str, ...]]:
    """Where a program with this text makes settings."""
    return set(places_in_order([text], monkeypatch))


def places_in_order(cells: list[str], monkeypatch: pytest.MonkeyPatch) -> tuple[tuple[str, ...], ...]:
    texts = [program_text.Text(cell.encode(), "", "__main__") for cell in cells]
    monkeypatch.setattr(program_text, "texts", lambda: texts)
    monkeypatch.setattr(values.reader, "search", TextSearch())
    return values.reader.search.places()


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("painter.options.width = 5", {("painter", "options", "width", "attribute")}),
        ("painter.colours['line'] = 'blue'", {("painter", "colours", "contents")}),
        ("painter.colours.update(line='blue')", {("painter", "colours", "contents")}),
        ("painter.set_volume(5)", {("painter", "set_volume", "setter")}),
        ("before = painter.set_volume(5)", {("painter", "set_volume", "setter")}),
        (
            "painter.use_mode('fast')",
            {("painter", "_mode", "attribute"), ("painter", "colours", "contents")},
        ),
        ("def later():\n    painter.volume = 3", {("painter", "volume", "attribute")}),
        ("from painter import *\noptions.width = 5", {("painter", "options", "width", "attribute")}),
        ("painter.draw()", set()),  # its work
        ("mine = painter.options\nmine.width = 5", {("painter", "options", "width", "attribute")}),
        ("width = painter.options.width", set()),
        ("mine = {}\nmine['x'] = painter.volume", set()),
        ("import os\nos.environ['X'] = 'y'", set()),
        ("import numpy\nnumpy.random.seed(1)\nnumpy.random.set_state(0)", set()),
        ("import linecache\nlinecache.cache[name] = 1", set()),
        ("import re\nre._cache.clear()", set()),
        ("no python", set()),
    ],
)
def test_the_text_of_a_program_says_which_settings_it_makes(
    package: Any, monkeypatch: pytest.MonkeyPatch, line: str, expected: set[Any]
) -> None:
    assert places(f"import painter\n{line}\n" if "no " not in line else line, monkeypatch) == expected


@pytest.mark.parametrize(
    ("block", "is_repeated", "is_said"),
    [
        ("if wanted and options.fast:\n {}", True, False),
        ("try:\n import codecs\n {}\nexcept ImportError: pass", True, False),
        ("try: pass\nfinally: {}", True, False),
        ("if len(arguments) > 1:\n {}", True, True),
        ("import sys\nif sys.platform == 'linux':\n {}", True, True),
        ("try:\n import missing\n {}\nexcept ImportError: pass", True, True),
        ("try: import missing\nexcept ImportError: {}", False, True),
        ("while wanted:\n {}", False, True),
        ("match kind:\n case 1: {}", False, True),
    ],
)
def test_a_registration_that_may_not_have_run_gives_a_warning(
    monkeypatch: pytest.MonkeyPatch, block: str, is_repeated: bool, is_said: bool
) -> None:
    monkeypatch.setattr(program_text, "current_line", lambda: float("inf"))
    with warnings.catch_warnings(record=True) as said:
        warnings.simplefilter("always")
        found = places("import codecs\n" + block.format("codecs.register(find)"), monkeypatch)
    assert len(found) == is_repeated
    assert ["codecs.register has run" in str(one.message) for one in said] == [True] * is_said


@pytest.mark.parametrize(
    ("text", "function", "is_said"),
    [
        ("def main():\n if fast: sqlite3.register_adapter(bool, str)", "sqlite3.connect", True),
        ("class A:\n def f(self): sqlite3.register_adapter(bool, str)", "sqlite3.connect", True),
        ("if False: done = [sqlite3.register_adapter(kind, str) for kind in ()]", "sqlite3.connect", True),
        ("if False: sqlite3.register_adapter(bool, str)", "sqlite3.connect", False),
        ("def main(): sqlite3.register_adapter(bool, str)", "json.dumps", False),
        ("def main(): sqlite3.register_adapter(bool, str)", "sqlite3.register_adapter", False),
        ("def main(): atexit.register(print); csv.register_dialect('a')", "atexit, csv", False),
    ],
)
def test_a_registration_that_is_not_repeated_gives_a_warning_if_the_task_may_miss_it(
    monkeypatch: pytest.MonkeyPatch, text: str, function: str, is_said: bool
) -> None:
    monkeypatch.setattr(program_text, "current_line", lambda: float("inf"))
    program = ModuleType("__main__")
    monkeypatch.setitem(sys.modules, "__main__", program)
    text = f"import atexit, csv, json, sqlite3\n{text}\ndef task(): return {function}"
    exec(text, vars(program))
    places(text, monkeypatch)
    with warnings.catch_warnings(record=True) as said:
        warnings.simplefilter("always")
        PackedSettings((), Workers(), take_snapshot(program.task))
    assert ["lack what sqlite3.register_adapter" in str(one.message) for one in said] == [True] * is_said


def test_a_registration_in_a_loop_that_is_running_gives_a_warning(monkeypatch: pytest.MonkeyPatch) -> None:
    text = "import codecs\nfor find in finders:\n before()\n codecs.register(find)\n after()\nend()"
    for line, is_repeated, is_said in ((1, False, False), (3, True, True), (5, True, True), (6, True, False)):
        monkeypatch.setattr(program_text, "current_line", lambda line=line: line)
        with warnings.catch_warnings(record=True) as said:
            warnings.simplefilter("always")
            assert (len(places(text, monkeypatch)), len(said)) == (is_repeated, is_said), line


def test_of_equal_registrations_the_last_one_counts(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(program_text, "current_line", lambda: float("inf"))
    text = "import codecs\ncodecs.register(a)\ncodecs.register(b)\ncodecs.register(a)"
    assert [place[2][-3:] for place in places_in_order([text], monkeypatch)] == ["(b)", "(a)"]


def test_a_cell_of_a_notebook_uses_what_earlier_ones_have_imported(
    package: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    cells = ["import painter as p", "not python", "p.volume = 5"]
    assert places_in_order(cells, monkeypatch) == (("painter", "volume", "attribute"),)


def test_a_setter_is_found_although_a_submodule_has_its_name(
    package: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As dask.delayed, and tqdm after `import tqdm; tqdm = tqdm.tqdm`."""
    monkeypatch.setitem(sys.modules, "painter.set_volume", ModuleType("painter.set_volume"))
    text = "import painter\nfrom painter import set_volume\nset_volume(5)\npainter()\n"
    assert places(text, monkeypatch) == {("painter", "set_volume", "setter")}


def test_settings_are_the_same_object_exactly_as_long_as_none_has_changed() -> None:
    """After random changes, the result is compared with that of reading all settings."""
    chance = random.Random(30)
    changes: list[Any] = [
        lambda n: setattr(decimal.getcontext(), "prec", 20 + n),
        lambda n: np.seterr(over=["ignore", "raise", "warn"][n]),
        lambda n: np.set_printoptions(precision=n),
        lambda n: pd.set_option("display.precision", n),
        lambda n: warnings.simplefilter(["error", "ignore", "always"][n]),  # type: ignore[arg-type]
        lambda n: setattr(json.JSONEncoder, "item_separator", ", " + " " * n),
        lambda n: None,
    ]
    separator = json.JSONEncoder.item_separator
    kept = 0
    with (
        decimal.localcontext(),
        np.errstate(),
        np.printoptions(),
        warnings.catch_warnings(),
        pd.option_context("display.precision", 6),
    ):
        before = values.current()
        for _ in range(rounds(100, 5000)):
            chance.choice(changes)(chance.randrange(3))
            now = values.current()
            plain_reader = values.SettingsReader()
            plain_reader.search = values.reader.search
            plain = plain_reader.current()
            assert now == plain
            assert (now is before) == (plain == before)
            kept += now is before
            before = now
    json.JSONEncoder.item_separator = separator
    assert kept > 10


def test_a_library_s_function_is_a_setting_only_while_it_is_replaced(
    package: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    (place,) = places("import painter\ndef unrelated():\n    painter.draw = None", monkeypatch)
    assert place not in dict(values.current())
    package.draw = functools.wraps(package.draw)(lambda: None)
    assert place in dict(values.current())


def test_modules_may_be_imported_while_settings_are_looked_for(monkeypatch: pytest.MonkeyPatch) -> None:
    """Another thread imports them. It runs during a garbage collection, which any allocation may start."""
    monkeypatch.setattr(sys, "modules", sys.modules.copy())
    numbers = count()

    def import_one(phase: str, _: dict[str, int]) -> None:
        if phase == "start":
            name = f"imported_{next(numbers)}"
            sys.modules[name] = ModuleType(name)

    before = gc.get_threshold()
    gc.callbacks.append(import_one)
    gc.set_threshold(1)
    try:
        assert list(program_text.texts())
    finally:
        gc.set_threshold(*before)
        gc.callbacks.remove(import_one)
    assert next(numbers)


@pytest.mark.parametrize(("owner", "step"), [(seeds, "is_random_seeded"), (values, "_read_all")])
def test_a_library_that_another_thread_imports_during_a_reading_is_watched(package, monkeypatch, owner, step):
    """The import comes after the last step of the text's search, or of reading the values."""
    original = getattr(owner, step)

    def with_import(*arguments):
        found = original(*arguments)
        sys.modules["painter"] = package
        return found

    values.SettingsReader().current()  # the first reading imports modules itself
    del sys.modules["painter"]
    text = program_text.Text(b"import painter\npainter.volume = 11", "", "__main__")
    monkeypatch.setattr(program_text, "texts", lambda: [text] if "painter" in sys.modules else [])
    monkeypatch.setattr(owner, step, with_import)
    reader = values.SettingsReader()
    reader.current()
    package.volume = 11
    assert dict(reader.current())["painter", "volume", "attribute"] == 11


def test_a_library_that_was_half_imported_at_a_reading_is_watched(package, monkeypatch):
    text = program_text.Text(b"import painter\npainter.set_volume(5)", "", "__main__")
    monkeypatch.setattr(program_text, "texts", lambda: [text])
    values.SettingsReader().current()  # the first reading imports modules itself
    reader = values.SettingsReader()
    monkeypatch.setattr(logging, "read_settings", reader.current, raising=False)
    file = Path(package.__file__)
    file.write_text(f"import logging\nlogging.read_settings()\n{PACKAGE}")
    del sys.modules["painter"]
    importlib.import_module("painter").set_volume(5)
    assert dict(reader.current())["painter", "set_volume", "setter"] == 5


def test_settings_are_read_while_another_thread_registers_further_ones(monkeypatch):
    config = sys.modules["pandas._config.config"]
    option = config._registered_options["display.width"]
    mimetypes.init()
    monkeypatch.setitem(mimetypes._db.types_map[True], ".run", "text/x-run")
    for name in "abc":
        monkeypatch.setitem(config._global_config, name, option.defval)
    tables = [
        busy_thread.entries_of(config._registered_options, dict.fromkeys("abc", option)),
        busy_thread.entries_of(mimetypes._db.types_map[True], dict.fromkeys("abc", "text/plain")),
    ]
    with pd.option_context("display.precision", 3), busy_thread.changing(tables):
        options = values.read(Place(("pandas", "", "pandas")))
        types = values.read(Place(("mimetypes", "", "types")))
    assert (options["display.precision"], types[True, ".run"]) == (3, "text/x-run")


def read_failing_getter(package, error):
    """Return the warnings about a setting whose getter raises."""

    def get_volume():
        raise error

    package.get_volume = get_volume
    with warnings.catch_warnings(record=True) as caught, pytest.raises(LookupError):
        warnings.simplefilter("always")
        values.read(Place(("painter", "set_volume", "setter")))
    return [str(warning.message) for warning in caught]


@pytest.mark.parametrize(
    "error",
    [
        RuntimeError("dictionary changed size during iteration"),
        OSError("Too many open files"),
        ValueError("the volume is no number"),
    ],
)
def test_a_setting_that_its_library_cannot_read_is_a_doubt(package, error):
    (message,) = read_failing_getter(package, error)
    assert "painter.set_volume cannot be read" in message
    assert str(error) in message


@pytest.mark.parametrize("kind", [AttributeError, KeyError, NameError, ModuleNotFoundError])
def test_a_setting_that_its_library_lacks_is_no_doubt(package, kind):
    assert read_failing_getter(package, kind("volume")) == []


def test_a_setting_of_a_half_imported_library_is_no_doubt(package, monkeypatch):
    def read_volume():
        return read_failing_getter(sys.modules["painter"], TypeError("the volume is None"))

    monkeypatch.setattr(logging, "read_volume", read_volume, raising=False)
    Path(package.__file__).write_text("import logging\nmessages = logging.read_volume()\n")
    del sys.modules["painter"]
    assert importlib.import_module("painter").messages == []


def test_secrets_in_settings_stay_here_and_are_named() -> None:
    colours = ("painter", "colours", "contents"), {"keyboard": "red", "apiKey": "mine", "key": 3}
    made = colours, (("painter", "api_key", "attribute"), "mine")
    with pytest.warns(UserWarning, match="looks like a secret") as said:
        ((_, data),) = PackedSettings(made, Workers(), take_snapshot(len)).pickles.all
    assert [str(one.message).split()[0] for one in said] == ["painter.colours['apiKey']", "painter.api_key"]
    ((_, sent, _),) = pickle.loads(data)
    assert (sent["keyboard"], sent["key"]) == ("red", 3) and b"mine" not in data


def with_settings(function: Any, *made: tuple[tuple[str, ...], Any]) -> Any:
    """Return a function that is called as a worker does it."""
    settings = in_tasks.Settings(*PackedSettings(made, Workers(), take_snapshot(len)).pickles)
    return lambda *args: settings.put_all() or function(*args)


def test_an_open_executor_does_not_turn_off_the_settings_of_tasks_in_its_process() -> None:
    """A task may open a master itself, and its worker's next task needs its settings."""
    place = ("json", "JSONEncoder", "item_separator", "attribute")
    with ThreadPoolExecutor(1) as threads, pymw.Master(threads):
        assert with_settings(lambda: json.JSONEncoder.item_separator, (place, "; "))() == "; "
        in_tasks.leave()


def test_settings_of_the_last_function_end_when_another_one_comes() -> None:
    place = ("json", "JSONEncoder", "item_separator", "attribute")
    before = json.JSONEncoder.item_separator
    look = with_settings(lambda: json.JSONEncoder.item_separator, (place, "; "))
    assert look() == "; "
    json.JSONEncoder.item_separator = "changed by a task"
    assert look() == "; "
    in_tasks.leave()
    assert json.JSONEncoder.item_separator == before


def test_an_attribute_added_to_a_library_is_set_and_later_removed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(json, "added", 5, raising=False)
    monkeypatch.setattr(json.JSONEncoder, "doubled", lambda self: self.item_separator * 2, raising=False)
    found = places("import json\njson.added = 5\njson.JSONEncoder.doubled = None", monkeypatch)
    assert found == {("json", "added", "attribute"), ("json", "JSONEncoder", "doubled", "attribute")}
    monkeypatch.undo()
    look = with_settings(lambda: json.added, (("json", "added", "attribute"), 5))  # type: ignore[attr-defined]
    assert look() == 5
    in_tasks.leave()
    assert not hasattr(json, "added")


def match_as_text(match: re.Match[str]) -> Any:
    return str, (match.group(),)


def test_tasks_get_the_program_s_reducers_and_keep_those_of_libraries(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setitem(copyreg.dispatch_table, re.Match, match_as_text)
    ((place, made),) = [one for one in values.current() if one[0][0] == "copyreg"]
    assert made == {re.Match: match_as_text}
    monkeypatch.undo()
    in_task = with_settings(lambda: dict(copyreg.dispatch_table), (place, made))()
    assert in_task.keys() == {*copyreg.dispatch_table, re.Match} and len(in_task) > 1
    in_tasks.leave()
    del copyreg.dispatch_table[re.Match]


def test_a_module_gets_its_settings_when_the_task_imports_it(package: Any) -> None:
    del sys.modules["painter"]

    def look(wanted: bool) -> Any:
        if wanted:
            import painter

            return painter.volume
        return "painter" in sys.modules

    called = with_settings(look, (("painter", "volume", "attribute"), 7))
    assert called(False) is False
    assert called(True) == 7
    in_tasks.leave()


def test_modules_in_one_zip_file_get_only_their_own_settings(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """An embedded Python has its standard library in a zip file, whose modules all share one loader."""
    names = ["zipped_before", "zipped_painter", "zipped_inner", "zipped_after"]
    with zipfile.ZipFile(tmp_path / "library.zip", "w") as archive:
        for name in names:
            imports = "import zipped_inner\n" if name == "zipped_painter" else ""
            archive.writestr(f"{name}.py", f"{imports}volume = 3\n")
    monkeypatch.syspath_prepend(tmp_path / "library.zip")

    def look() -> list[Any]:
        assert importlib.util.find_spec("zipped_painter")  # as libraries do that only ask whether it is there
        return [importlib.import_module(name) for name in names]

    try:
        modules = with_settings(look, (("zipped_painter", "volume", "attribute"), 7))()
        assert [module.volume for module in modules] == [3, 7, 3, 3]
    finally:
        in_tasks.leave()
        for name in names:
            sys.modules.pop(name, None)
    assert capsys.readouterr().err == ""
    loaders = {loader for module in modules for loader in (module.__loader__, module.__spec__.loader)}
    assert [type(loader) for loader in loaders] == [zipimport.zipimporter]


def test_a_setting_that_a_computer_refuses_is_named(capsys: pytest.CaptureFixture[str]) -> None:
    assert with_settings(lambda: 5, (("locale", "setlocale", "locale"), ("xx_XX",) * 4))() == 5
    in_tasks.leave()
    assert "locale.setlocale does not hold here" in capsys.readouterr().err


def test_log_messages_of_a_task_have_the_program_s_format(capsys: pytest.CaptureFixture[str]) -> None:
    logger = logging.getLogger("pymw.test_settings")
    handler = logging.StreamHandler(sys.stdout)
    handler.setFormatter(logging.Formatter("{levelname}: {message}", style="{"))
    logger.addHandler(handler)
    logger.setLevel("INFO")
    place = ("logging", "Logger", "logging")
    made = place, table.read(Place(place))
    logger.removeHandler(handler)
    logger.setLevel(logging.NOTSET)
    with_settings(logger.info, made)("hello")
    in_tasks.leave()
    assert capsys.readouterr().out == "INFO: hello\n"
    assert not logger.handlers
