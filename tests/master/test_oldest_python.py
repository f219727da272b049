"""The oldest Python for a function: predicted from its source, and confirmed by real interpreters."""

from __future__ import annotations

import json
import os
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest
from pymw.programs import code_bundle
from pymw.programs.bundles import oldest_python, python_2
from pymw.programs.code_bundle import CodeBundle
from pymw_worker.formats import bundle

from tests.master.programs import run_files

# Each text defines f, and the oldest Python that gives the value of f() that this one gives.
SOURCES = {
    "def f(): return 7 / 2": "2.5-",
    "def f(): return [n ** 2 for n in range(5) if n % 2 == 0]": "2.5-",
    "def f(): return sum(n for n in range(10 ** 5))": "2.5-",
    "def f():\n    'Größe'\n    return 'a' if all([]) else 'b'": "2.5-",
    "def f():\n    import random\n    random.seed(3)\n    return int(10 * random.random())": "2.5-",
    "def f():\n    from threading import Lock\n    with Lock():\n        return 1": "2.5-",
    "def f():\n    try:\n        return 1 // 0\n    except ArithmeticError as e:\n        return 0": "2.6-",
    "def f():\n    print('two', 'words')\n    return 3": "2.6-",
    "def f(): return 0b101 + 0o17": "2.6-",
    "def f():\n    import json\n    return json.loads('[1, 2]')": "2.6-",
    "def f(): return len({1, 2, 2})": "2.7-",
    "def f(): return {str(n): n for n in range(3)}": "2.7-",
    "def f():\n    from collections import Counter\n    return Counter('aab')['a']": "2.7-",
    "def f(): return round(2.5)": "3.3-",
    "def f(n=1):\n    [n for n in range(5)]\n    return n": "3.3-",
    "def g(n): return n\ndef f(): return [n for n in range(5)]": "2.5-",
    "def f(): return isinstance(2 ** 70, int)": "3.3-",
    "def f(): return len('ä')": "3.3-",
    "def f():\n    n = 1\n    def g():\n        nonlocal n\n        n = 2\n    g()\n    return n": "3.3-",
    "def f():\n    class A:\n        def __bool__(self): return False\n    return bool(A())": "3.3-",
    "def f(*, n=1): return n": "3.3-",
    "def f(n: float = 1): return n": "3.3-",
    "def f():\n    import statistics\n    return statistics.median([1, 2, 3])": "3.4-",
    "def f():\n    import math\n    return math.isclose(1, 2)": "3.5-",
    "def f(): return f'{1}'": "3.6-",
    "def f(): return 1_000": "3.6-",
    "def f():\n    if (n := 3): return n": "3.8-",
    "def f(): return 'abc'.removeprefix('a')": "3.9-",
}

RUN = """
import json, sys
found = []
for text in json.load(open(sys.argv[1])):
    names = {"__name__": "task"}
    try:
        exec(compile(text.encode("utf-8"), "f.py", "exec", 0, True), names)
        found.append(names["f"]())
    except Exception:
        found.append("failed")
json.dump(found, open(sys.argv[2], "w"))
"""


@pytest.mark.parametrize("source", SOURCES)
def test_a_source_determines_the_oldest_python(source: str) -> None:
    assert oldest_python.versions(source, {}) == SOURCES[source]


@pytest.mark.parametrize("version", ["2.7", "3.6", "3.7", "3.8", "3.9", "3.12", "3.13"])
def test_a_python_that_is_old_enough_gives_the_same_value_and_no_other_one_does(
    version: str, find_python: Callable[[str], Path], tmp_path: Path
) -> None:
    texts = {source: python_2.adapted(source, asked) for source, asked in SOURCES.items()}
    here = []
    for text in texts.values():
        names: dict[str, Callable[[], object]] = {}
        exec(compile(text, "f.py", "exec", dont_inherit=True), names)
        here.append(names["f"]())
    (tmp_path / "texts").write_text(
        json.dumps([f"# -*- coding: utf-8 -*-\n{text}" for text in texts.values()])
    )
    command = [str(find_python(version)), "-c", RUN, str(tmp_path / "texts"), str(tmp_path / "found")]
    subprocess.run(
        command, stdout=subprocess.DEVNULL, timeout=60, check=True, env={**os.environ, "LC_ALL": "C"}
    )
    found = json.loads((tmp_path / "found").read_text())
    number = tuple(int(part) for part in version.split("."))
    accepted = [bundle.accepts(asked, number) for asked in SOURCES.values()]
    assert [value == expected for value, expected in zip(found, here, strict=True)] == accepted


@pytest.mark.parametrize(
    ("module", "python"),
    [
        ("def half(n):\n    return n // 2\n", "2.5-"),
        ("from __future__ import division\ndef half(n):\n    return n / 2\n", "2.5-"),
        ("def half(n):\n    return n / 2\n", "3.3-"),
        ("# Größe\ndef half(n):\n    return n // 2\n", "3.3-"),
        ("class A:\n    pass\n", "3.3-"),
        ("def half(n):\n    return f'{n}'\n", "3.6-"),
        ("def half(n):\n    print '%d' % n\n", "3.3-"),
    ],
)
def test_modules_that_are_sent_along_count_as_they_are(module: str, python: str) -> None:
    files = {"helper.py": module.encode(), "table.csv": b"\xff"}
    assert oldest_python.versions("def f(): return 1\n", files) == python


def halve(number):  # type: ignore[no-untyped-def]
    return [number / 2 for _ in range(2)]


def test_a_function_s_source_runs_under_python_2(find_python: Callable[[str], Path], tmp_path: Path) -> None:
    code = code_bundle.from_source(halve)
    assert code.python == "2.5-"
    given = code.arguments("one", (5,))
    assert run_files(code.data, given, tmp_path, find_python("2.7")) == [2.5, 2.5]


def test_what_the_program_asks_for_wins(find_python: Callable[[str], Path]) -> None:
    def newer(number):  # type: ignore[no-untyped-def]
        return round(number)

    assert [code_bundle.from_source(halve, python=asked).python for asked in ("3.6-", "2.7")] == [
        "3.6-",
        "2.7",
    ]
    assert code_bundle.from_source(newer, python="2.7-3.12").python == "2.7-3.12"


def test_the_key_of_a_task_is_that_of_older_runs() -> None:
    def key(code: CodeBundle) -> bytes:
        return code.key

    assert key(code_bundle.from_source(halve)) == key(code_bundle.from_source(halve, python="3.6-"))
    assert key(code_bundle.from_source(halve)) != key(code_bundle.from_source(halve, python="3.7-"))
