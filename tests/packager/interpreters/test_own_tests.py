"""Packages' own tests stay behind, unless the packages import them."""

import ast
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pymw_packager.interpreters import package_imports


def write(folder: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, encoding="utf-8")


def unneeded(folder: Path) -> list[str]:
    return [place.relative_to(folder).as_posix() for place in package_imports.unneeded_tests(folder)]


def test_tests_of_tests_go_with_them(tmp_path: Path) -> None:
    write(tmp_path, {"a/__init__.py": "", "a/tests/test_a.py": "", "a/tests/tests/test_b.py": ""})
    write(
        tmp_path, {"a/b/tests/test_c.py": "from a import tests", "a/tests.py": "", "a/c/tests/data.txt": ""}
    )
    assert unneeded(tmp_path) == ["a/b/tests", "a/tests"]


@pytest.mark.parametrize(
    "text",
    [
        "from .tests import run",
        "from . import tests",
        "from a.tests.helper import run",
        "import a.tests",
        "def test():\n    from a import tests",
    ],
)
def test_what_a_package_imports_stays(text: str, tmp_path: Path) -> None:
    write(tmp_path, {"a/__init__.py": text, "a/tests/test_a.py": "", "a/b/tests/test_b.py": ""})
    write(tmp_path, {"old.py": "print 'from tests'", "a/conftest.py": "import a.b.tests"})
    assert unneeded(tmp_path) == ["a/b/tests"]


_GAPS = st.sampled_from([" ", "\t", " \\\n "])
_IN_BRACKETS = st.sampled_from(["", "\n", " # a: 'b' (c\n", "größe,\r\n", "a as b, "])


@given(
    before=st.sampled_from(["", "\ufeff", "x = 1; ", "if x: ", "try:\n\timport y\nexcept E:\n\t", "\f"]),
    gap=_GAPS,
    statement=st.sampled_from(["import a.tests", "import größe, a . tests", "from .tests import b"])
    | st.lists(_IN_BRACKETS).map(lambda parts: f"from a import ({''.join(parts)}tests)"),
)
def test_the_quick_search_misses_no_import_of_tests(before: str, gap: str, statement: str) -> None:
    source = (before + statement.replace(" ", gap, 1)).encode()
    ast.parse(source)
    assert package_imports._may_import_tests(source)


def test_what_needed_tests_import_stays_too(tmp_path: Path) -> None:
    write(tmp_path, {"a/__init__.py": "from .tests import helper", "a/tests/test_a.py": ""})
    write(tmp_path, {"a/tests/helper.py": "from ..b.tests import more", "a/b/tests/test_b.py": ""})
    write(tmp_path, {"a/tests/tests/test_helper.py": "import c.tests", "c/tests/test_c.py": ""})
    assert unneeded(tmp_path) == ["a/tests/tests", "c/tests"]
