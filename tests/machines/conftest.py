"""The set-ups that several machines share."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.embedded.server import reserved_port
from tests.machines import scientist
from tests.machines.projects import Projects


@pytest.fixture(scope="session")
def projects(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Projects]:
    with reserved_port() as port:
        yield Projects(tmp_path_factory.mktemp("projects"), port)


@pytest.fixture(scope="session")
def environment_disk(wheel: Path, find_python, tmp_path_factory: pytest.TempPathFactory) -> Path:
    python = find_python(scientist.VERSION)
    return scientist.environment_disk(wheel, tmp_path_factory.mktemp("environment"), python)
