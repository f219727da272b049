"""A served project with an application for computers without a Python, and its join script."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.embedded import command
from tests.embedded.conftest import Lab, opened
from tests.support.packages import Packages


@pytest.fixture(scope="module")
def lab(packages: Packages, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    version = packages.get("x86_64-pc-linux-gnu")
    with opened(tmp_path_factory.mktemp("join"), packages, version=version) as served:
        yield served


@pytest.fixture(scope="module")
def join_script(lab: Lab) -> bytes:
    return script_of(lab.project.folder)


def script_of(project: Path) -> bytes:
    """Return what `pymw project join-script` prints. The first time, it packs BOINC's client."""
    return command.run("join-script", project, seconds=500).encode()
