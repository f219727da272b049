"""A task that is stopped on one kind of computer continues on another, again and again."""

import random

import pytest

from tests.support import soak
from tests.wasi.guest.constructs import Constructs
from tests.wasi.guest.starting import EMULATED, HERE

pytestmark = [soak.only_soaking("three more programs are built"), pytest.mark.timeout(3600)]

ROUNDS = 50  # of the program
CHAINS = 10  # over all platforms


def test_a_task_continues_on_one_platform_after_another(constructs: Constructs) -> None:
    expected, took = constructs.in_one_go(ROUNDS)
    # Those that QEMU emulates are slow, and get more time.
    speeds = {
        HERE: 1,
        **{platform: 1 if processor is None else 10 for platform, processor in EMULATED.items()},
    }
    moments = random.Random(4)
    pauses = [
        (platform, speed * moments.uniform(0, took / CHAINS / len(speeds)))
        for _ in range(CHAINS)
        for platform, speed in speeds.items()
    ]
    ending, stops = constructs.in_parts(ROUNDS, pauses)
    assert ending == expected
    assert stops > len(pauses) / 4
