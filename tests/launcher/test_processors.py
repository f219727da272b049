"""The launcher runs on processors of any age, which QEMU emulates."""

import pytest

from tests.launcher.application import Application
from tests.launcher.embedded import started_from
from tests.reach import roots
from tests.support.soak import only_soaking

pytestmark = only_soaking("unpacks an emulator")


@pytest.mark.parametrize("processor", ["core2duo", "Nehalem", "Westmere", "EPYC", "max"])
def test_it_unpacks_its_python_and_starts_it(processor: str, embedded: Application) -> None:
    emulator = roots.emulator("arm64").with_name("qemu-x86_64-static")
    done = embedded.run(before=[str(emulator), "-cpu", processor])
    assert done.returncode == 0, done.stderr
    assert started_from(embedded, embedded.runtime())
