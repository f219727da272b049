"""What the programs in this folder check with. tests/master/test_whole_programs.py runs them."""

import warnings


def checker(master):
    """Return a function that asserts that a task returns what the direct call does."""

    def check(function, *args):
        from_task = master.submit(function, *args).result(60)
        from_program = function(*args)
        assert from_task == from_program, (function, from_task, from_program)

    return check


def only_warning(call):
    """Call a function twice, assert that this gives one warning in all, and return its text."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        call()
        call()
    (warning,) = caught
    return str(warning.message)
