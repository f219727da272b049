"""Packages that a lean Python cannot import are found while it is built."""

from pathlib import Path

import pytest
from pymw_packager.errors import UsageError
from pymw_packager.interpreters import package_imports


def write(folder: Path, files: dict[str, str]) -> Path:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return folder


@pytest.mark.parametrize(
    "importing",
    ["import pydoc", "from xml import dom", "import xml.dom.minidom as m", "from sqlite3 import connect"],
)
def test_what_is_imported_in_any_case_must_be_there(importing: str, tmp_path: Path) -> None:
    files = {"tool/__init__.py": "from .parts import first", "tool/parts/__init__.py": ""}
    write(tmp_path, {**files, "tool/parts/first.py": importing})
    with pytest.raises(
        UsageError, match=r"^tool needs [\w.]+, which a lean Python lacks; leave out --lean, or tool"
    ):
        package_imports.require_importable(tmp_path)


def test_what_a_package_can_do_without_does_not_count(tmp_path: Path) -> None:
    write(
        tmp_path,
        {
            "tool/__init__.py": "try:\n    import ssl\nexcept ImportError:\n    pass\nimport tool.used\n",
            "tool/used.py": "def show():\n    import pydoc\n",
            "tool/unused.py": "import sqlite3\n",
            "tool-1.0.dist-info/METADATA": "",
        },
    )
    package_imports.require_importable(tmp_path)
    (note,) = package_imports.notes(tmp_path)
    assert note.startswith("note: parts of tool fail in a lean Python (tool.unused needs sqlite3); if tasks")
