"""What a program imports between two maps changes a bundle only by the settings that it makes there."""

import csv
import sys

import numpy as np
import pytest
from pymw.programs import code_bundle
from pymw.programs.notices import Workers
from pymw_worker.task_process.library_settings import table

# The settings are stated, because those of this process depend on earlier tests.
EARLIER = ((("numpy", "seterrcall", "setter"), None),)
LIMIT = ("csv", "field_size_limit", "limit")
MASK = ("numpy.ma.core", "masked_print_option", "_display", "attribute")


def root(number):
    return np.sqrt(number)


def fields(line):
    return next(csv.reader([line]))


def digest_of(function, workers, *later):
    return code_bundle.pickled(function, settings=(*later, *EARLIER), workers=workers).digest


@pytest.mark.parametrize(("place", "other"), [(LIMIT, 10), (MASK, "?")])
def test_defaults_do_not_change_a_volunteer_s_bundle_but_other_values_do(monkeypatch, place, other):
    workers = Workers()
    __import__(place[0])
    with monkeypatch.context() as patch:
        patch.delitem(sys.modules, place[0])
        first = digest_of(root, workers)
    defaults = {each: value for each, value in table.DEFAULTS if each[0] == place[0]}
    assert digest_of(root, workers, *defaults.items()) == first
    assert digest_of(root, workers, *(defaults | {place: other}).items()) != first


def test_a_function_with_other_imports_gets_the_defaults_because_these_imports_may_change_them():
    workers, default = Workers(), (LIMIT, 131072)
    digest_of(root, workers)
    assert digest_of(fields, workers, default) == digest_of(fields, Workers(), default)
    assert digest_of(fields, workers, default) != digest_of(fields, Workers())


def test_local_processes_get_the_defaults_because_they_may_be_forks_with_other_values():
    workers = Workers(is_local=True)
    assert digest_of(root, workers) != digest_of(root, workers, (LIMIT, 131072))
