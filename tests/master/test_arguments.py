"""Arguments are packed fast, bring along what they refer to, and say which of them cannot travel."""

from __future__ import annotations

import pickle
import sys
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from pymw.errors import ArgumentError, FunctionError
from pymw.interfaces.multicore import MulticoreInterface
from pymw.programs import code_bundle
from pymw.programs.changes import fingerprint
from pymw_worker.formats import bundle

from tests.master.programs import run, run_files, write


def first(*args, **kwargs):  # type: ignore[no-untyped-def]
    return list(args) + sorted(kwargs.items())


def name_of(box):  # type: ignore[no-untyped-def]
    return box.name()


class Local:
    def name(self) -> str:
        return "local"


@pytest.fixture
def boxes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Any]:
    """A module of the user's that imports another, and an installed one."""
    write(tmp_path, {"boxes.py": "import labels\nclass Box:\n    def name(self): return labels.NAME\n"})
    write(tmp_path, {"labels.py": "NAME = 'a box'\n", "stack/third/deep.py": "class Thing: pass\n"})
    write(tmp_path, {"stack/third/fast.abi3.so": ""})
    record = "third/__init__.py,,\nthird/fast.abi3.so,,\n"
    write(tmp_path, {"stack/third/__init__.py": "", "stack/third-1.0.dist-info/RECORD": record})
    monkeypatch.syspath_prepend(str(tmp_path))
    monkeypatch.syspath_prepend(str(tmp_path / "stack"))
    import boxes  # type: ignore[import-not-found]

    yield boxes
    for name in ("boxes", "labels", "third", "third.deep"):
        sys.modules.pop(name, None)


def slot(folder: Path) -> Path:
    (folder / "slot").mkdir()
    return folder / "slot"


@pytest.mark.parametrize("make", [code_bundle.pickled, code_bundle.from_source])
def test_arguments_arrive_as_they_are(make: Callable[..., code_bundle.CodeBundle], tmp_path: Path) -> None:
    code = make(first)
    call = code.pack((1, "\u00e4", [None, {2.5}]), {"k": b"\x80"})
    assert call.modules == frozenset()
    found = run_files(code.data, code.arguments_file("t", call.pickle), tmp_path)
    assert found == [1, "\u00e4", [None, {2.5}], ("k", b"\x80")]


def test_a_call_of_atoms_is_the_same_as_any_other() -> None:
    for make in (code_bundle.pickled, code_bundle.from_source):
        assert pickle.loads(make(first).pack((1, "a"), {"k": None}).pickle) == ((1, "a"), {"k": None})
        assert pickle.loads(make(first).pack().pickle) == ((), {})


@pytest.mark.parametrize("make", [code_bundle.pickled, code_bundle.from_source])
def test_modules_that_arguments_need_can_be_added_to_a_bundle(
    make: Callable[..., code_bundle.CodeBundle], boxes: Any, tmp_path: Path
) -> None:
    code = make(name_of)
    call = code.pack(([boxes.Box()],))
    assert call.modules == {"boxes"}
    larger = code.with_modules(call.modules)
    assert larger.digest != code.digest
    assert larger.key != code.key
    assert larger.pack((boxes.Box(),)).modules == frozenset()
    assert run(larger, slot(tmp_path), boxes.Box()) == "a box"


def test_adding_modules_keeps_what_the_bundle_has(boxes: Any, tmp_path: Path) -> None:
    write(tmp_path, {"table.csv": "1"})
    code = code_bundle.pickled(name_of, modules=["json"], files=[tmp_path / "table.csv"])
    larger = code.with_modules(["boxes"])
    assert (larger.entry, larger.form, larger.python) == (code.entry, code.form, code.python)
    again = code_bundle.pickled(name_of, modules=["json", "boxes"], files=[tmp_path / "table.csv"])
    assert larger.key == again.key
    assert code.with_modules([]).key == code.key


def test_a_module_that_the_bundle_has_is_not_named(boxes: Any) -> None:
    assert code_bundle.pickled(name_of, modules=["boxes"]).pack((boxes.Box(),)).modules == frozenset()


def test_an_installed_package_is_named_by_its_top_level_name(boxes: Any) -> None:
    import third.deep  # type: ignore[import-not-found]

    code = code_bundle.pickled(name_of)
    assert code.pack((third.deep.Thing(),)).modules == {"third"}
    larger = code.with_modules(["third"])
    assert bundle.read(larger.data).requires == ["third"]
    assert larger.pack((third.deep.Thing(),)).modules == frozenset()


def test_functions_as_arguments_bring_what_they_import(boxes: Any) -> None:
    def uses() -> Any:
        import json

        import boxes
        from third import deep

        return json, deep, boxes

    assert code_bundle.pickled(first).pack((uses,)).modules == {"boxes"}


def test_classes_of_the_program_itself_travel_with_the_arguments(tmp_path: Path) -> None:
    assert run(code_bundle.pickled(name_of), tmp_path, Local()) == "local"


def test_arguments_whose_module_the_bundle_lacks_are_refused(boxes: Any) -> None:
    with pytest.raises(ArgumentError, match="arguments of name_of need boxes, which its code bundle lacks"):
        code_bundle.pickled(name_of).arguments("t", (boxes.Box(),))


class Unwilling:
    def __reduce__(self) -> Any:
        raise ValueError("not\nme")


class Leaving:
    def __reduce__(self) -> Any:
        sys.exit("no")


@pytest.mark.parametrize(
    ("args", "kwargs", "words"),
    [
        ((Leaving(),), {}, "argument 1 of first, of type Leaving, cannot be sent: no; send plain"),
        ((1, threading.Lock()), {}, "argument 2 of first, of type lock, cannot be sent: cannot pickle"),
        ((1,), {"k": [(i for i in [1])]}, "the argument k of first, of type list, cannot be sent"),
        ((Unwilling(),), {}, "argument 1 of first, of type Unwilling, cannot be sent: not me; send plain"),
        (
            (MulticoreInterface(1),),
            {},
            "type MulticoreInterface, .* refers to an object of pymw.interfaces.mul",
        ),
    ],
)
def test_the_argument_that_cannot_be_sent_is_named(
    args: tuple[Any, ...], kwargs: dict[str, Any], words: str
) -> None:
    with pytest.raises(ArgumentError, match=words) as error:
        code_bundle.pickled(first).pack(args, kwargs)
    assert "\n" not in str(error.value)
    assert isinstance(error.value, FunctionError)


def test_deep_trees_of_sets_have_a_key_that_ignores_their_order() -> None:
    def tree(depth: int, elements: list[int]) -> frozenset[Any]:
        found: frozenset[Any] = frozenset()
        for _ in range(depth):  # looking at each level twice would never end
            found = frozenset([found, *elements])
        return found

    assert fingerprint.of_value(tree(100, [8, 0])) == fingerprint.of_value(tree(100, [0, 8]))
    assert fingerprint.of_value(tree(100, [8, 0])) != fingerprint.of_value(tree(99, [0, 8]))
