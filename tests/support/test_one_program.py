"""PyMW sees only the file of the test that runs."""

from pymw.programs.own_modules import imported


def test_no_other_file_of_tests_counts_as_a_part_of_the_program():
    assert [name for name, _ in imported.own_modules() if ".test_" in name] == [__name__]
