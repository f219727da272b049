"""Two graphics cards for the processes that a test starts."""

from pathlib import Path

import pytest

from tests.gpu import devices
from tests.support.require import require


@pytest.fixture(scope="session")
def drivers(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    """The variables that lead to the drivers of two cards."""
    are_installed = all((devices.LIBRARIES / name).exists() for name in devices.DRIVERS)
    require(are_installed, "Mesa: apt-get install mesa-opencl-icd mesa-vulkan-drivers")
    return devices.install(tmp_path_factory.mktemp("drivers"))


@pytest.fixture
def cards(drivers: dict[str, str], monkeypatch: pytest.MonkeyPatch) -> Path:
    """Give this computer the two cards; return the folder of their drivers."""
    for name, value in drivers.items():
        monkeypatch.setenv(name, value)
    return Path(drivers["OCL_ICD_VENDORS"])
