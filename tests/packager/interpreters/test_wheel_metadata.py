"""No wheel stays open after its metadata were read: Windows could not remove its folder."""

import psutil
from packaging.markers import default_environment
from packaging.requirements import Requirement
from pymw_packager.interpreters import markers

from tests.packager.interpreters import small_wheels


def test_wheels_are_closed_after_they_were_chosen(tmp_path):
    wheels = [small_wheels.make(tmp_path, "first", needs=("second",)), small_wheels.make(tmp_path, "second")]
    assert markers.choose(wheels, [Requirement("first")], dict(default_environment())) == (wheels, [])
    assert [file.path for file in psutil.Process().open_files() if file.path.startswith(str(tmp_path))] == []
