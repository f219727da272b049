"""A block that asks for other computers says so if no call has reached them."""

import multiprocessing
import multiprocessing.pool
import warnings
from contextlib import contextmanager

import joblib
import pymw
import pytest

from tests.support.soak import more

pytestmark = pytest.mark.moderate

VOLUNTEERS = {"interface": "boinc", "project": "lab"}


def absolutes(**options):
    assert joblib.Parallel(**options)(joblib.delayed(abs)(number) for number in (-1, -2)) == [1, 2]


@contextmanager
def no_warning():
    with warnings.catch_warnings():
        warnings.simplefilter("error", UserWarning)
        yield


@pytest.mark.parametrize(
    "options",
    [{"backend": "multiprocessing", "n_jobs": 2}, {"backend": "threading"}, {"require": "sharedmem"}],
)
@pytest.mark.parametrize("block", [joblib.parallel_config, *more(joblib.parallel_backend)])
def test_a_library_that_chooses_another_backend_gets_a_warning_at_the_block(block, options):
    with pytest.warns(UserWarning, match="has sent no call") as caught, block("pymw", **VOLUNTEERS):
        absolutes(**options)
    assert [each.filename for each in caught if each.category is UserWarning] == [__file__]


def test_a_rehearsal_whose_calls_joblib_makes_itself_gets_the_warning():
    with pytest.warns(UserWarning, match="n_jobs=1"), joblib.parallel_config("pymw", interface="generic"):
        absolutes(n_jobs=1)


@pytest.mark.slow
def test_one_call_is_enough_even_after_an_inner_block_without_any():
    with no_warning(), joblib.parallel_config("pymw", n_jobs=2, interface="generic"):
        with joblib.parallel_config(verbose=0):
            absolutes(backend="threading")
        absolutes()


@pytest.mark.parametrize("options", [{}, {"timeout": 60}, {"interface": "multicore"}, {"interface": 2}])
def test_a_block_for_this_computer_s_cores_is_quiet(options):
    with no_warning(), joblib.parallel_config("pymw", **options), pymw.replace_pools(**options):
        absolutes(backend="threading")


def test_a_block_that_raises_is_quiet():
    for_joblib, for_pools = joblib.parallel_config("pymw", **VOLUNTEERS), pymw.replace_pools(**VOLUNTEERS)
    with no_warning(), pytest.raises(KeyError), for_joblib, for_pools:
        raise KeyError


def test_replace_pools_warns_if_the_library_creates_another_kind_of_pool():
    warns = pytest.warns(UserWarning, match="has sent no call")
    with warns as caught, pymw.replace_pools(project="lab"), multiprocessing.pool.ThreadPool(2) as pool:
        assert pool.map(abs, [-1]) == [1]
    assert [each.filename for each in caught if each.category is UserWarning] == [__file__]


def test_replace_pools_is_quiet_if_a_library_creates_its_pool_for_later():
    with no_warning(), pymw.replace_pools(interface="generic"):
        pool = multiprocessing.Pool(2)
    pool.terminate()
