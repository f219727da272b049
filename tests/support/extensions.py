"""Compiles a module in place, as `cythonize -i` and mypyc do."""

import subprocess
import sysconfig
from importlib.machinery import EXTENSION_SUFFIXES
from pathlib import Path

from tests.support.require import require

_TEXT = """
#include <Python.h>
static PyObject *answer(PyObject *module, PyObject *unused) { return PyLong_FromLong(NUMBER); }
static PyMethodDef methods[] = {{"answer", answer, METH_NOARGS}, {0}};
static PyModuleDef definition = {PyModuleDef_HEAD_INIT, "NAME", 0, 0, methods};
PyMODINIT_FUNC PyInit_NAME(void) { return PyModuleDef_Init(&definition); }
"""


def compile_beside(source: Path, number: int) -> Path:
    """Write a source whose `answer()` is 0, and a compiled module beside it that answers the number."""
    headers = sysconfig.get_path("include")
    require(Path(headers, "Python.h").exists(), "Python's headers (python3-dev)")
    source.parent.mkdir(parents=True, exist_ok=True)
    source.write_text("def answer(): return 0\n")
    name = source.parent.name if source.stem == "__init__" else source.stem
    compiled = source.with_name(source.stem + EXTENSION_SUFFIXES[0])
    text = _TEXT.replace("NAME", name).replace("NUMBER", str(number))
    command = ["cc", "-shared", "-fPIC", f"-I{headers}", "-o", compiled, "-xc", "-"]
    subprocess.run(command, input=text, text=True, check=True)
    return compiled
