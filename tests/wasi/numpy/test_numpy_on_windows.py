"""numpy in the runtime's programs for Windows, which are built beside those of test_numpy.py."""

import pytest

from tests.reach import roots
from tests.support import soak
from tests.wasi.guest import on_windows
from tests.wasi.numpy.conftest import PROGRAMS, Start

pytestmark = [soak.only_soaking("building numpy takes many minutes"), pytest.mark.timeout(3600)]


@pytest.mark.parametrize("platform", roots.WINDOWS)
def test_windows_computes_the_same_bits(start: Start, platform: str) -> None:
    expected = start("bits.py").end()
    assert expected[0] == 0
    with (
        on_windows.windows(platform, ("numpy",)) as program,
        on_windows.home(program, PROGRAMS, ("numpy",)) as home,
    ):
        assert on_windows.start(program, home, "/programs/bits.py").end() == expected
