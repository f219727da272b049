"""Counts the values in a library's documentation that volunteers can return.

    python -m benchmarks.library_values numpy pandas scipy    # any installed libraries
    EVERY=5 python -m benchmarks.library_values sympy         # only each fifth docstring

Runs the examples in the docstrings of each library, and reads every value that they show as if a volunteer
had returned it. It is whole if its state is the one that pickle.loads gives it, or else that of the value
itself (some constructors evaluate); StateComparison names what it leaves out. Values that can't be pickled,
such as generators, are not counted, nor are modules, functions and classes, which are not results. Docstrings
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
from pymw.interfaces.volunteer_check import StateComparison
from pymw.results import read_untrusted
from pymw_worker.errors import Unreturnable
from pymw_worker.pickling import values

SECONDS = 5  # seconds of processor time for the examples of a docstring
EVERY = int(os.environ.get("EVERY", "1"))
_SKIPPED = re.compile(r"(^|\.)(tests?|testing|conftest|setup|_?distributor_init|__main__)(\.|$)")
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
    """The outcome for a library's values. reasons: why some are refused or differ, and how often."""

    def __init__(self) -> None:
        self.outcomes = Counter[str]()
        self.reasons = Counter[str]()

    def add(self, value: Any) -> None:
        """Read a value as the result of a volunteer."""
        if value is None or isinstance(value, _NO_RESULTS):
            return
        try:
            real = pickle.loads(pickle.dumps(value, pickle.HIGHEST_PROTOCOL))
        except Exception:
            return
        outcome, reason = outcome_of(value, real)
        self.outcomes[outcome] += 1
        if reason:
            self.reasons[
                f"{outcome} {type(value).__module__}.{type(value).__qualname__}: {reason[:200]}"
            ] += 1


def outcome_of(value: Any, real: Any) -> tuple[str, str]:
    """Return "whole", "refused" or "differs", and the reason. real: what pickle makes of the value."""
    try:
        found = read_untrusted(values.dumps(value))
        where = StateComparison().where(found, real)
        if where is None or StateComparison().where(found, value) is None:
            return "whole", ""
        return "differs", where
    except (UntrustedResult, Unreturnable) as error:
        return "refused", str(error)
    except Exception as error:
        return "differs", repr(error)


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
            if len(seen) % EVERY or any(_ONLINE.search(example.source) for example in test.examples):
                continue
            test.globs = usual | test.globs
            signal.setitimer(signal.ITIMER_PROF, SECONDS, SECONDS)  # again: a bare `except:` may swallow it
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
    counts = [count.outcomes.total(), *(count.outcomes[name] for name in ("whole", "refused", "differs"))]
    print(f"| {library} | {' | '.join(f'{each:,}' for each in counts)} |", flush=True)
    differences_first = sorted(count.reasons.most_common(), key=lambda pair: pair[0][:7] != "differs")
    for reason, times in differences_first[: int(os.environ.get("REASONS", "8"))]:
        print(f"    {times:5}  {reason}", flush=True)


def main() -> None:
    """Measure each library in its own process and folder, because examples write files."""
    if len(sys.argv) == 3 and sys.argv[1] == "--here":
        report(sys.argv[2])
        sys.stdout.flush()
        os._exit(0)  # all processes that the examples have started
    print("| library | values | whole | refused | differ |\n|---|---|---|---|---|", flush=True)
    for library in sys.argv[1:]:
        with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
            variables = os.environ | {"MPLBACKEND": "agg", "PYTHONHASHSEED": "0"}
            command = [sys.executable, os.path.abspath(__file__), "--here", library]  # noqa: PTH100
            subprocess.run(command, cwd=folder, env=variables, check=False, stdin=subprocess.DEVNULL)


if __name__ == "__main__":
    main()
