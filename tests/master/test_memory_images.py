"""Tables that are compared often are compared by their memory. bytecode_checks.py does so in each Python."""

import gc
import pickle
from types import SimpleNamespace

import numpy as np
import pandas as pd
import pytest
from pymw_worker.task_process import memory_images, object_arrays
from pymw_worker.task_process.contents import Contents

from tests.master.bytecode_checks import compared_often, problems_with_random_images


def test_the_rows_of_an_unchanged_table_are_no_longer_listed(monkeypatch):
    rows = [{"id": n, "tags": None} for n in range(5000)]
    listed, get_referents = [], gc.get_referents
    # How well real images last depends on what else lies in this process's memory.
    monkeypatch.setattr(memory_images, "of", lambda _: SimpleNamespace(is_current=lambda: True))
    elements = compared_often(rows)
    monkeypatch.setattr(gc, "get_referents", lambda *objects: listed.append(0) or get_referents(*objects))
    assert elements.are_same() and not listed


def test_an_image_shows_a_change():
    row = {"id": 1}
    image = memory_images.of([row])
    assert image.is_current()
    row["id"] = 1.0
    assert not image.is_current()


@pytest.mark.parametrize("seed", [1, 2])
def test_an_image_shows_each_change_that_a_list_of_the_elements_shows(seed):
    assert list(problems_with_random_images(seed)) == []


def test_images_that_do_not_last_become_rare(monkeypatch):
    made = []
    monkeypatch.setattr(memory_images, "of", made.append)
    elements = compared_often([])
    assert all(elements.are_same() for _ in range(1000))
    assert 0 < len(made) < 10


def test_other_bytes_with_the_same_elements_are_no_change():
    rows = [[n] for n in range(1000)]
    elements = compared_often(rows)
    for row in rows:
        row.extend(range(1000))  # this frees the storage that the image has
        del row[1:]
    assert all(elements.are_same() for _ in range(20))
    rows[500][0] = None
    assert not elements.are_same()


def test_only_classes_with_a_known_layout_get_an_image():
    assert all(map(memory_images.can_show, (list, set, dict)))
    for base in list, dict, pickle.Pickler, Exception:
        assert not memory_images.can_show(type("Derived", (base,), {}))


@pytest.mark.parametrize(
    ("statement", "is_change"),
    [
        ("table.iloc[1]", False),
        ("table[table.x > 1]", False),
        ("table.loc[1, 'day'] = table.day[0]", True),
        ("table.attrs['_cache'] = 1", True),
    ],
)
def test_what_pandas_caches_while_a_table_is_read_is_no_change(statement, is_change):
    days = pd.date_range("2000-01-01", periods=3)
    table = pickle.loads(pickle.dumps(pd.DataFrame({"x": [1, 2, 3], "day": days, "span": days - days[0]})))
    contents = Contents([("table", table)], (), True)
    exec(statement, {"table": table})
    assert bool(contents.changes(())) == is_change


def test_an_array_of_strings_is_pickled_again_only_if_it_has_other_objects(monkeypatch):
    names, lists = np.array([f"star {n}" for n in range(300)], object), np.empty(300, object)
    lists[0] = []
    contents = Contents([("names", names), ("lists", lists)], (), True)
    with monkeypatch.context() as patches:
        patches.setattr(object_arrays, "pickle", None)
        assert not contents.changes(())
    names[5] = f"star {len('equal')}"
    assert not contents.changes(())
    lists[0].append(1)
    assert contents.changes(())
    lists[0].clear()
    names[5] = "moon"
    assert contents.changes(())
