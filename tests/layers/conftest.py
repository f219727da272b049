"""A package index and a cache of layers for one test."""

from pathlib import Path

import pytest

from tests.layers.index import Index, as_only_index


@pytest.fixture
def index(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Index:
    """An empty index that is all that pip knows; the cache of layers is empty, too."""
    return as_only_index(tmp_path, monkeypatch)
