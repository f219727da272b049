"""A size has a unit, or is in bytes; one that is probably meant in MB or GB is refused, or gets a warning."""

import re
from concurrent.futures import ThreadPoolExecutor

import pymw
import pytest


@pytest.mark.parametrize(
    ("typed", "size"),
    [
        ("4000MB", 4 * 10**9),
        ("4.1 gb", 41 * 10**8),
        ("4GiB", 4 << 30),
        ("500M", 500 << 20),
        ("10B", 10),
        (2e9, 2 * 10**9),
    ],
)
def test_a_size_may_have_a_unit(typed, size):
    options = pymw.Options(memory=typed, disk=typed, max_result=typed)
    assert (options.memory, options.disk, options.max_result) == (size, size, size)


@pytest.mark.parametrize("typed", ["4000", "4 cows", "GB", "-1GB", "1,5GB", "0GB", "9" * 400 + "TB"])
def test_another_string_is_refused(typed):
    with pytest.raises((TypeError, ValueError), match='or a size with a unit, such as "4GB"'):
        pymw.Options(memory=typed)


@pytest.mark.parametrize(("name", "size"), [("memory", 4000), ("disk", 10.0), ("memory", "999kB")])
def test_a_small_memory_or_disk_is_refused_unless_it_is_stored(name, size):
    with ThreadPoolExecutor(1) as threads:
        with pytest.raises(ValueError, match="must be 1 MB or more"):
            pymw.Master(threads, **{name: size})
        with pymw.Master(threads, **{name: "1MB"}) as master, pytest.raises(ValueError, match="1 MB or more"):
            master.options(**{name: size})
    assert getattr(pymw.Options.from_kept({name: 4000}).changed(fresh=True), name) == 4000


@pytest.mark.parametrize(("name", "size"), [("max_result", 10), ("max_result", 999_999.0)])
def test_a_small_size_gets_a_warning_whose_spellings_work(name, size):
    with ThreadPoolExecutor(1) as threads:
        with pytest.warns(UserWarning, match=f"{name}={size:.0f} means {size:.0f} bytes") as warned:
            master = pymw.Master(threads, **{name: size})
            master.options(**{name: size})
        assert [each.filename for each in warned] == [__file__] * 2
        with master:  # from here on, a warning is an error
            assert master.options(retries=1).submit(abs, -1).result(60) == 1
            spellings = re.findall('"(.+?)"', str(warned[0].message))
            sizes = {getattr(master.options(**{name: each})._options, name) for each in spellings}
            assert {size, size * 10**6} <= sizes
            master.options(**{name: 10**6})
