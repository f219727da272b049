"""What all tests with real parts share."""

from collections.abc import Iterator

import pytest
from pymw_packager import client_process

BOOT_SECONDS = 300


@pytest.fixture(scope="module", autouse=True)
def time_to_boot() -> Iterator[None]:
    """Allow for the boot of Wine's Windows and its services, which is part of each start of a client."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(client_process, "START_SECONDS", client_process.START_SECONDS + BOOT_SECONDS)
        yield
