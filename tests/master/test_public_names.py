"""What `import pymw` gives: its names are documented, in order, and light to import."""

import ast
import inspect
import subprocess
import sys
from pathlib import Path

import pymw
import pytest
from pymw import errors

INIT = ast.parse(Path(str(pymw.__file__)).read_text("utf-8"))
IMPORTS = [node for node in INIT.body if isinstance(node, ast.ImportFrom)]
NAMES = [(node.module or "", alias.asname) for node in IMPORTS for alias in node.names]


def test_names_are_exported_on_purpose() -> None:
    assert all(alias.asname == alias.name for node in IMPORTS for alias in node.names)
    assert pymw.__all__ == sorted(pymw.__all__) == ["interfaces", "pymw"]


@pytest.mark.parametrize("name", [name for module, name in NAMES if module.startswith("pymw.")])
def test_each_name_has_a_docstring(name: str) -> None:
    assert inspect.getdoc(getattr(pymw, name))


def test_every_exception_is_exported_and_shown_in_the_tree() -> None:
    public = [value for name, value in vars(errors).items() if not name.startswith("_")]
    classes = [value for value in public if isinstance(value, type)]
    assert len(classes) > 15
    tree = errors.__doc__ or ""
    assert [cls.__name__ for cls in classes if cls.__name__ not in tree] == []
    assert [cls.__name__ for cls in classes if not hasattr(pymw, cls.__name__)] == []


def test_engines_and_servers_are_not_imported_before_they_are_needed() -> None:
    heavy = ("loky", "mpi4py", "numpy", "rich", "sqlite3", "starlette", "uvicorn", "cryptography", "asyncio")
    code = f"import sys, pymw; print([name for name in {heavy!r} if name in sys.modules])"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout == "[]\n"


def test_a_worker_process_imports_nothing_that_only_a_master_needs() -> None:
    heavy = ("pymw.master", "pymw.files.data_files", "pymw_packager.private_files", "platformdirs")
    code = f"import sys, pymw.interfaces.pool.process; print(sorted(sys.modules.keys() & {heavy!r}))"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout == "[]\n"


def test_a_map_on_own_cores_imports_nothing_that_only_files_or_volunteers_need() -> None:
    heavy = {"pymw.files.named_files", "pymw.files.publishing", "pymw_worker.supervisor.supervise"}
    code = f"""import sys, pymw
with pymw.PyMW_Master(1) as master:
    assert list(master.map(abs, [-1])) == [1]
print(sorted(sys.modules.keys() & {heavy!r}))"""
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout == "[]\n"
