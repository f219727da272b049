"""Counts the values in a library's documentation that volunteers can return.

    python benchmarks/library_values.py numpy pandas scipy    # any installed libraries

Runs the examples in the docstrings of each library, and reads every value that they show as if a volunteer
had returned it. The value counts if it looks the same, and has its own type or the one that pickle gives it.
Values that can't be pickled, such
as generators, are left out, and so are modules, functions and classes, which are not results. Docstrings
whose examples download something or talk to a server are skipped.
"""

from __future__ import annotations

import contextlib
import doctest
import importlib
import io
import os
import pickle
import pkgutil
import re
import signal
import socket
import subprocess
import sys
import tempfile
import types
import warnings
from collections import Counter
from collections.abc import Iterator
from typing import Any

from pymw import UntrustedResult
from pymw.results import read_untrusted
from pymw_worker import values

SECONDS = 5  # seconds of processor time for the examples of a docstring
_SKIPPED = re.compile(r"(^|\.)(tests?|testing|conftest|setup|_?distributor_init|__main__)(\.|$)")
_ADDRESS = re.compile(r"( at |address=)0x[0-9a-fA-F]+")
# Closing Python's sockets is not enough: compiled code, such as Arrow's file systems or GDAL, has its own.
_ONLINE = re.compile(
    r"://|download|fetch|urlopen|requests\.|socket|\bs3|gcs|azure|hadoop|hdfs|flight|connect\(|remote_data"
    r"|entrez|expasy|ncbi|qblast|kegg|togows|uniprot|pdblist|from_name|of_site|of_address|\bsamp\b|iers"
    r"|geodatasets|geocode|tutorial\.|get_rdataset|webuse|scipy\.datasets|import datasets"
    r"|clipboard|webbrowser",
    re.IGNORECASE,
)
_NO_RESULTS = (types.ModuleType, types.FunctionType, types.BuiltinFunctionType, types.MethodType, type)


# Names that examples use without an import.
_USUAL = {"np": "numpy", "pd": "pandas", "xr": "xarray", "nx": "networkx", "pa": "pyarrow", "pl": "polars"}


class Count:
    """The outcome for a library's values. reasons: why some were not returned, and how often."""

    def __init__(self) -> None:
        self.values = 0
        self.whole = 0
        self.reasons = Counter[str]()

    def add(self, value: Any) -> None:
        """Read a value as the result of a volunteer."""
        if value is None or isinstance(value, _NO_RESULTS):
            return
        try:
            pickle.loads(pickle.dumps(value))
        except Exception:
            return
        self.values += 1
        reason = why_not_whole(value)
        self.whole += not reason
        if reason:
            self.reasons[reason] += 1


def why_not_whole(value: Any) -> str:
    """Return "" if a value is returned unchanged, otherwise the reason."""
    name = f"{type(value).__module__}.{type(value).__qualname__}"
    try:
        found = read_untrusted(values.dumps(value))
    except UntrustedResult as error:
        return f"{name}: {str(error)[:150]}"
    except Exception as error:
        return f"{name}: {type(error).__name__}: {str(error)[:150]}"
    # pint has a class for each registry of units; pickle itself returns that of the default one.
    if type(found) not in (type(value), type(pickle.loads(pickle.dumps(value)))):
        return f"{name}: came back as {type(found).__module__}.{type(found).__qualname__}"
    return "" if looks(found) == looks(value) else f"{name}: looks different"


def looks(value: Any) -> str:
    """Return a value's text, without addresses in memory."""
    try:
        return _ADDRESS.sub("", repr(value))
    except Exception as error:
        return f"{type(error).__name__}: {error}"


def modules_of(library: str) -> Iterator[types.ModuleType]:
    """Import a library and all parts of it that can be imported."""
    top = importlib.import_module(library)
    yield top
    for found in pkgutil.iter_modules(getattr(top, "__path__", ()), f"{library}."):
        if not _SKIPPED.search(found.name):
            with contextlib.suppress(BaseException):  # pytest's Skipped and SystemExit are not Exceptions
                yield from modules_of(found.name)


def measure(library: str) -> Count:
    """Run the examples of a library."""
    count = Count()
    importlib.import_module(library)
    # Plots are slow, and are not results. Some libraries cannot be imported without them.
    sys.modules.setdefault("matplotlib", None)  # type: ignore[arg-type]
    modules = list(modules_of(library))
    finder = doctest.DocTestFinder(exclude_empty=True)
    runner = doctest.DocTestRunner(verbose=False, optionflags=doctest.ELLIPSIS | doctest.NORMALIZE_WHITESPACE)
    seen = set[str]()
    usual = {name: sys.modules[module] for name, module in _USUAL.items() if module in sys.modules}

    def show(value: Any) -> None:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            count.add(value)

    sys.__displayhook__ = show  # type: ignore[misc]  # what doctest uses
    for module in modules:
        try:
            tests = finder.find(module)
        except Exception:
            continue
        for test in tests:
            if test.docstring in seen or not test.examples:
                continue
            seen.add(test.docstring or "")
            if any(_ONLINE.search(example.source) for example in test.examples):
                continue
            test.globs = usual | test.globs
            signal.setitimer(signal.ITIMER_PROF, SECONDS)
            signal.alarm(10 * SECONDS)  # for examples that wait
            try:
                runner.run(test, out=lambda _: None, clear_globs=False)
            except BaseException:  # includes SystemExit, and the alarm
                continue
            finally:
                signal.setitimer(signal.ITIMER_PROF, 0)
                signal.alarm(0)
    return count


def _late(*_: Any) -> None:
    raise KeyboardInterrupt  # after any other exception doctest continues with the next example


def _no_network(*_: Any, **__: Any) -> Any:
    raise OSError("examples have no network")


def report(library: str) -> None:
    """Print a library's row, and the most frequent reasons below it."""
    signal.signal(signal.SIGPROF, _late)
    signal.signal(signal.SIGALRM, _late)
    socket.getaddrinfo = socket.socket.connect = _no_network  # type: ignore[method-assign]
    output, sys.stdout = sys.stdout, io.StringIO()
    with contextlib.redirect_stderr(io.StringIO()), warnings.catch_warnings():
        warnings.simplefilter("ignore")
        count = measure(library)
    sys.stdout = output
    share = 100 * count.whole / max(count.values, 1)
    print(f"| {library} | {count.values:,} | {share:.1f} % |", flush=True)
    for reason, times in count.reasons.most_common(int(os.environ.get("REASONS", "8"))):
        print(f"    {times:5}  {reason}", flush=True)


def main() -> None:
    """Measure each library in its own process and folder, because examples write files."""
    if len(sys.argv) == 3 and sys.argv[1] == "--here":
        report(sys.argv[2])
        sys.stdout.flush()
        os._exit(0)  # all processes that the examples have started
    print("| library | values | come back whole |\n|---|---|---|", flush=True)
    for library in sys.argv[1:]:
        with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
            variables = os.environ | {"MPLBACKEND": "agg", "PYTHONHASHSEED": "0"}
            command = [sys.executable, os.path.abspath(__file__), "--here", library]  # noqa: PTH100
            subprocess.run(command, cwd=folder, env=variables, check=False, stdin=subprocess.DEVNULL)


if __name__ == "__main__":
    main()
