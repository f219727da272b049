"""Methods as executables, with the instance among the arguments or without."""

from __future__ import annotations

import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from pymw import interfaces, pymw
from pymw.original.scheduler import as_function

from tests.master.original.conftest import Make
from tests.master.programs import write

pytestmark = pytest.mark.slow


class Plugin:
    def __init__(self, name: str) -> None:
        self.name = name

    def nodes(self, number: int = 1) -> str:
        return self.name * number

    def meet(self, other: Plugin) -> str:
        return self.name + other.name


def called(executable: Callable[..., Any], *args: Any) -> Any:
    function, args = as_function(executable, args)
    return function(*args)


def test_both_forms_are_the_same_call() -> None:
    one, two = Plugin("a"), Plugin("b")
    assert called(one.nodes) == called(one.nodes, one) == "a"
    assert called(one.nodes, 2) == called(one.nodes, one, 2) == called(Plugin.nodes, one, 2) == "aa"
    assert called(one.nodes, two, 2) == "bb"  # as the original did, which knew no bound methods
    assert called(one.meet, two) == called(one.meet, one, two) == "ab"
    assert called(one.meet, one) == "aa"


def test_methods_of_the_program_run(make_master: Make) -> None:
    plugin = Plugin("a")
    master = make_master(interfaces.GenericInterface(2))
    tasks = [master.submit_task(plugin.nodes, given) for given in [(plugin,), (plugin, 2), (3,), None]]
    assert [master.get_result(task)[1] for task in tasks] == ["a", "aa", "aaa", "a"]
    assert tasks[0].input_data == (plugin,)


PACKAGE = {
    "miners/__init__.py": "",
    "miners/node.py": "class Node(object):\n    def __init__(self, title):\n        self.title = title\n",
    "miners/infobox.py": """
from miners.node import Node

class InfoboxPlugin(object):
    def __init__(self, node):
        self.node = node

    def get_nodes(self):
        return [Node(self.node.title + end) for end in "12"] + [open("my.cnf").read()]
""",
    "my.cnf": "host = db",
}


@pytest.mark.parametrize("version", [None, "2.7"])
def test_a_method_of_a_package_runs_under_any_python(
    make_master: Make, find_python: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, version: str | None
) -> None:
    write(tmp_path, PACKAGE)
    monkeypatch.syspath_prepend(tmp_path)
    from miners.infobox import InfoboxPlugin  # type: ignore[import-not-found]
    from miners.node import Node  # type: ignore[import-not-found]

    python = str(find_python(version)) if version else sys.executable
    master = make_master(interfaces.GenericInterface(1, python_loc=python))
    plugin = InfoboxPlugin(Node("x"))
    task = master.submit_task(plugin.get_nodes, (plugin,), modules=("miners",), data_files=("my.cnf",))
    first, second, text = master.get_result(task)[1]
    assert (type(first), first.title, second.title, text) == (Node, "x1", "x2", "host = db")


def halve(number):  # type: ignore[no-untyped-def]
    return number / 2


def test_a_function_that_needs_the_program_s_python_says_why(make_master: Make, find_python: Any) -> None:
    master = make_master(interfaces.GenericInterface(1, python_loc=str(find_python("2.7"))))
    assert master.get_result(master.submit_task(halve, (5,)))[1] == 2.5
    task = master.submit_task(lambda: 5)
    with pytest.raises(
        pymw.TaskException, match=r"is Python 2\.7; its source cannot be sent .* a lambda has no source"
    ):
        master.get_result(task)


def test_portable_functions_run_under_python_2(find_python: Any) -> None:
    interface = interfaces.GenericInterface(1, python_loc=str(find_python("2.7")))
    with pymw.PyMW_Master(interface, portable=True) as master:
        future = master.submit(halve, 5)
        assert future.result(60) == 2.5 and future.log["python"].startswith("2.7")
