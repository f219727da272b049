"""Tells whether a process has compiled code that could act outside of it, unseen.

    import psycopg2             # its `send` has no audit event, and no system counts it as a write

Nothing shows what such code does. So all of it is reason for doubt, except for Python's own and that of the
packages below. The same holds for a module that has ctypes, with which it can call any function of C.
"""

import os
import sys

# Their compiled code only computes, and writes only to files that Python has opened.
_SILENT = frozenset(
    (
        "numpy pandas bottleneck numexpr cftime gmpy2 kiwisolver contourpy pywt rapidfuzz Levenshtein regex "
        "yaml markupsafe charset_normalizer chardet orjson ujson msgpack simplejson tomli pydantic_core rpds "
        "wrapt cytoolz lz4 zstandard brotli _brotli xxhash cryptography threadpoolctl joblib psutil dateutil "
        "colorama cloudpickle dill ctypes cffi _cffi_backend pymw pymw_worker pymw_packager"
    ).split()
)
# Theirs may also print, or write a file, which only the system's count of writes shows.
_WRITING = frozenset(
    (
        "scipy sklearn skimage statsmodels matplotlib fontTools PIL cv2 Bio astropy erfa shapely pyproj "
        "igraph symengine lxml h5py pyarrow polars _polars_runtime_32 numba llvmlite xgboost lightgbm torch "
        "rdkit torchvision jax jaxlib ml_dtypes safetensors tokenizers"
    ).split()
)
# Parts of these, and of Python, that talk to servers or to a screen.
_ACTING = ("pyarrow._s3fs", "pyarrow._gcsfs", "pyarrow._azurefs", "pyarrow._hdfs", "pyarrow._flight")
_ACTING += ("_tkinter", "_curses", "_dbm", "_gdbm", "winsound", "ossaudiodev")
_CALLERS_OF_C = ("ctypes", "_ctypes", "cffi", "_cffi_backend")
if sys.platform != "linux":  # there, channels.py cannot list the memory that is shared
    _CALLERS_OF_C += ("mmap",)
_MODULE = type(sys)

_cleared = set()  # the names of the modules that have been found harmless


def can_act_unseen(namespaces, are_writes_counted):
    """Return whether an imported module can, or one of the program's, given the dictionaries of these."""
    known = are_writes_counted and _SILENT.union(_WRITING) or _SILENT
    for name, module in list(sys.modules.items()):
        if name not in _cleared:
            if name in _ACTING or _is_doubtful(module, known):
                return True
            _cleared.add(name)
    return any(map(_can_call_c, namespaces))


def _is_doubtful(module, known):
    if not issubclass(type(module), _MODULE):
        return False
    namespace = _MODULE.__getattribute__(module, "__dict__")  # `vars` would load a lazy module
    # Cython also lists some modules of packages under their last names.
    name = getattr(namespace.get("__spec__"), "name", None) or namespace.get("__name__")
    package, path = str(name).partition(".")[0], str(namespace.get("__file__"))
    if package in known or _is_of_python(package, path):
        return False
    return path.endswith((".so", ".pyd")) or _can_call_c(namespace)


def _is_of_python(package, path):
    if hasattr(sys, "stdlib_module_names"):  # novm: since Python 3.10
        return package in sys.stdlib_module_names  # novm
    return os.path.basename(os.path.dirname(path)) in ("lib-dynload", "DLLs")


def _can_call_c(namespace):
    """Return whether a module's dictionary has ctypes or cffi, or one of their classes or objects."""
    for value in list(namespace.values()):
        kind = type(value)
        if kind is _MODULE:
            origin = vars(value).get("__name__")
        else:
            origin = getattr(value if kind is type else kind, "__module__", None)
        if str(origin).partition(".")[0] in _CALLERS_OF_C:
            return True
    return False
