"""Looking at the code around a lookup changes nothing for that code."""

import inspect
import weakref

from pymw_worker.files import lookup_purpose


class Table:
    pass


def look():
    lookup_purpose.is_remembered()


def test_a_variable_that_is_deleted_after_a_lookup_is_freed():
    def call(_):
        table = Table()
        reference = weakref.ref(table)
        look()
        del table
        return reference()

    assert call(0) is None


def test_the_parameters_that_a_function_has_collected_stay_as_they_are():
    def call(size):
        parameters = locals()
        look()
        return list(parameters)

    assert call(1) == ["size"]


def test_the_variables_that_a_helper_has_collected_remain():
    def call(size):
        parameters = inspect.currentframe().f_locals
        look()
        return parameters["size"]

    assert call(1) == 1
