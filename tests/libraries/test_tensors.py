"""Tensors with the real torch. tests/master/test_tensors.py has the quick tests."""

from pathlib import Path

import pytest

from tests.libraries import models

pytestmark = [pytest.mark.slow, models.needs_models]


@pytest.mark.timeout(1800)
def test_tensors_travel_both_ways() -> None:
    options = ["-q", "--noconftest", "--disable-plugin-autoload", "-p", "timeout", "-p", "no:cacheprovider"]
    checks = Path(__file__).with_name("check_tensors.py")
    models.run(Path(__file__).parents[2], "-m", "pytest", *options, checks, OMP_NUM_THREADS="1")
