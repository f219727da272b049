"""A process that runs many functions keeps them apart, and not too many of them."""

from __future__ import annotations

import operator
import os
import pickle
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path
from typing import Any

import pytest
from pymw.interfaces.pool import code
from pymw.programs import code_bundle
from pymw_worker.formats import bundle

PYTHON = "{}.{}".format(*sys.version_info[:2])


@pytest.fixture(autouse=True)
def fresh() -> Iterator[None]:
    before = dict(sys.modules)
    yield
    code.leave()
    code._loaded = code._LoadedFunctions()
    assert sys.modules["__main__"] is before["__main__"]
    assert "pymw_sent" not in sys.modules


def load(function: bytes, folder: Path, **modules: str) -> code.Code:
    sources = {f"{name}.py": text.encode() for name, text in modules.items()}
    data = bundle.pack(bundle.PICKLE, "f", PYTHON, function, modules=sources)
    return code.load(bundle.read(data).digest, data, str(folder))


def call(loaded: code.Code, *args: Any) -> Any:
    with loaded.place():
        return loaded.call(args, {})


class Assigned:
    """Pickled as what has been assigned to a module that is sent."""

    def __init__(self, value: int) -> None:
        self.value = value

    def __reduce__(self) -> Any:
        return setattr, (Module(), "K", self.value)


class Module:
    """Pickled as a module that is not here."""

    def __reduce__(self) -> Any:
        return __import__, ("pymw_sent",)


class Sent:
    """Pickled as a function of it, after an assignment."""

    def __init__(self, value: int | None = None) -> None:
        self.before = Assigned(value) if value is not None else None

    def __reduce__(self) -> Any:
        return operator.getitem, ([self.before, _Function()], -1)


class _Function:
    def __reduce__(self) -> Any:
        return getattr, (Module(), "f")


def test_each_function_has_its_version_of_a_module_and_what_was_assigned_to_it(tmp_path: Path) -> None:
    import pickle

    source = "K = 0\ndef f(): return VERSION, K\nVERSION = "
    made = [
        (load(pickle.dumps(Sent(value)), tmp_path, pymw_sent=f"{source}{version}"), (version, value or 0))
        for version in (1, 2)
        for value in (None, 5, 7)
    ]
    for loaded, expected in [*made, *reversed(made), *made[::2]]:
        assert call(loaded) == expected
    modules = {id(loaded.function.__globals__) for loaded, _ in made}
    assert len(modules) == 2, "a version is imported once"


def test_threads_that_get_a_function_together_load_it_once(tmp_path: Path) -> None:
    slow_module = "import time; time.sleep(0.2); f = abs"
    with ThreadPoolExecutor(4) as threads:
        loads = [threads.submit(load, b"cpymw_sent\nf\n.", tmp_path, pymw_sent=slow_module) for _ in range(4)]
        assert len({each.result() for each in loads}) == 1


def test_functions_are_forgotten_by_size(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(code, "_KEPT_BYTES", 3_500_000)

    def made(data: bytes) -> code_bundle.CodeBundle:
        return code_bundle.pickled(lambda: len(data), files={"data": __file__})

    bundles = [made(os.urandom(1_000_000)) for _ in range(5)]
    for one in bundles:
        assert call(code.load(one.digest, one.data, str(tmp_path))) == 1_000_000
        code.load(bundles[0].digest, bundles[0].data)
    assert len(list(tmp_path.iterdir())) == 3
    assert [one.digest in code._loaded.by_digest for one in bundles] == [True, False, False, True, True]
    with pytest.raises(code.Missing):
        code.load(bundles[1].digest, None)
    large = made(os.urandom(5_000_000))
    assert call(code.load(large.digest, large.data)) == 5_000_000
    assert [one.digest in code._loaded.by_digest for one in [large, *bundles]] == [
        True,
        True,
        False,
        False,
        False,
        False,
    ]


def in_thread(function: Any, *args: Any) -> Any:
    with ThreadPoolExecutor(1) as threads:
        return threads.submit(function, *args).result()


LATE_IMPORT = """
def f(meanwhile):
    meanwhile()
    import pymw_sent
    return pymw_sent.f is f
"""


@pytest.mark.parametrize("others", [{}, {"pymw_other": ""}], ids=["without modules", "with others"])
def test_a_task_keeps_its_modules_while_another_thread_runs_another_function(tmp_path, others):
    def run_another():
        assert call(load(pickle.dumps(abs), tmp_path, **others), -1) == 1

    loaded = in_thread(lambda: load(pickle.dumps(Sent()), tmp_path, pymw_sent=LATE_IMPORT))
    assert in_thread(call, loaded, lambda: in_thread(run_another))


SLOW_IMPORT = """
import sys
sys.meanwhile()
from pymw_other import version
def f():
    return version
"""


def test_a_function_loads_its_own_modules_while_another_thread_loads_other_versions(tmp_path, monkeypatch):
    others = []

    def meanwhile():
        others.append(threads.submit(load, pickle.dumps(abs), tmp_path, pymw_other="version = 2"))
        wait(others, timeout=0.2)  # it is right to wait until this function is loaded

    monkeypatch.setattr(sys, "meanwhile", meanwhile, raising=False)
    with ThreadPoolExecutor(1) as threads:
        loaded = load(pickle.dumps(Sent()), tmp_path, pymw_sent=SLOW_IMPORT, pymw_other="version = 1")
    assert call(loaded) == 1
    assert call(others[0].result(), -3) == 3
