"""A function that travels as source finds there what its names mean here."""

from __future__ import annotations

import math
import sys
from math import tau
from pathlib import Path

import pytest
from pymw.errors import FunctionError
from pymw.programs import code_bundle, syntax
from pymw_worker.formats import bundle

from tests.master.programs import run_files, run_program, write
from tests.master.sent_modules import sent

FILES = {
    "a/__init__.py": "",
    "a/b/__init__.py": "",
    "a/b/c.py": "K = 3\ndef f(): return 4\n",
    "space/deep/mod.py": "N = 1\n",
}
NAMES = """
import concurrent.futures, functools, os.path, xml.dom.minidom
import a.b.c, space.deep.mod
import a.b as ab, xml.etree.ElementTree as tree
from a import b
from a.b.c import K, f as four
from collections import OrderedDict
from math import *
from math import sqrt as root
from os import getcwd, sep

def task():
    with concurrent.futures.ThreadPoolExecutor(1) as executor:
        one = executor.submit(abs, -1).result()
    return [
        one, xml.dom.minidom.parseString("<a/>").documentElement.tagName, tree.fromstring("<b/>").tag,
        a.b.c.f() + space.deep.mod.N, K + four() + b.c.K + ab.c.K, round(pi * root(4), 2),
        os.path.basename(getcwd() + sep + "x"), OrderedDict(a=1)["a"],
    ]
"""
DECORATED = """
import functools

def more(function):
    @functools.wraps(function)
    def inner(*args): return function(*args) + 1
    return inner

@functools.lru_cache(maxsize=None)
def fib(n): return n if n < 2 else fib(n - 1) + fib(n - 2)

@more
def task(): return fib(20)
"""


@pytest.mark.parametrize(
    ("source", "dep_funcs", "value"),
    [(NAMES, "", [1, "a", "b", 5, 13, 6.28, "x", 1]), (DECORATED, "more, fib", 6766)],
)
def test_names_resolve_in_a_task_as_in_the_program(
    source: str, dep_funcs: str, value: object, tmp_path: Path
) -> None:
    write(tmp_path, FILES)
    source += (
        "\nimport pickle\nfrom pymw.programs import code_bundle\n"
        f"code = code_bundle.from_source(task, dep_funcs=[{dep_funcs}], python='3.6-')\n"
        "with open('result', 'wb') as stream: pickle.dump((code, code.arguments('t')), stream)\n"
    )
    code, given = run_program(tmp_path, source)
    assert bundle.read(code.data).requires == []
    (tmp_path / "slot").mkdir()
    assert run_files(code.data, given, tmp_path / "slot") == value
    assert sent(code) == (set(FILES) if source.startswith(NAMES) else set())


def whole_turn():
    return math.cos(tau)


def test_a_repeated_refusal_parses_nothing_and_ends_with_its_cause(monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(sys.modules[__name__], "tau", 6.0)
        for _ in range(2):
            with pytest.raises(FunctionError, match="uses the name tau"):
                code_bundle.from_source(whole_turn)
            patch.setattr(syntax, "parse", pytest.fail)
    assert b"from math import tau as tau" in bundle.read(code_bundle.from_source(whole_turn).data).function()
