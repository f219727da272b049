"""Projects and workers that end with the test."""

import itertools

import pytest

from tests.stay.bench import Carrier, ScriptedProject


@pytest.fixture
def project():
    created = ScriptedProject()
    yield created
    created.close()


@pytest.fixture
def carriers(tmp_path, project):
    """Makes jobs that are invited to stay; takes the arguments of Carrier."""
    made, numbers = [], itertools.count()

    def make(*args, project=project, **options):
        made.append(Carrier(tmp_path / f"client {next(numbers)}", project, *args, **options))
        return made[-1]

    yield make
    for carrier in made:
        carrier.close()


@pytest.fixture
def carrier(carriers):
    return carriers()
