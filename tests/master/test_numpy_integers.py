"""The packages that a task states decide whether it has numpy, and where its integers are narrow."""

import pymw
import pytest
from pymw.interfaces.numpy_integers import NumpyIntegers
from pymw.tasks.options import Options


@pytest.mark.parametrize(
    ("text", "is_old"),
    [
        ("numpy==1.26.4", True),
        ("numpy >=1.20, <2", True),
        ("dependencies:\n- numpy=1.26", True),
        ('[[package]]\nname = "numpy"\nversion = "1.26.4"', True),
        ("numpy>=1.20", False),
        ("numpy<2.3", False),
        ("msgpack-numpy==1.0\nnumpy", False),
    ],
)
def test_a_stated_version_counts_and_a_command_may_use_it(tmp_path, text, is_old):
    (tmp_path / "stated.txt").write_text(text)
    integers, options = NumpyIntegers(), Options(environment=tmp_path / "stated.txt")
    assert (integers.major_for(options) == 1) == is_old
    command = pymw.command("sort").bundle({})
    assert integers.are_used(command, options) and not integers.are_used(command, Options())


def test_the_option_packages_counts_too():
    assert NumpyIntegers().major_for(Options(packages=["numpy<2"])) == 1
