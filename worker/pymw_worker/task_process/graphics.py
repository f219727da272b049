"""Gives the task's process the graphics card that the supervisor has named."""

import os
import sys

from pymw_worker import names, text
from pymw_worker.errors import NoCard
from pymw_worker.gpu import cards, probe
from pymw_worker.system import durable


def find(kind, memory, paths):
    """Return the task's Card if it works, otherwise a NoCard.

    Call it outside the sandbox: the probe enters its own, as Landlock's rule for /proc/self does not hold for
    children.

    Args:
        kind, memory: as in WorkerOptions.gpu.
        paths: the arguments of the task's process.
    """
    if os.environ.get(names.STARTER_VARIABLE):  # for the probe, and for the task's own children
        sys.executable = os.environ[names.STARTER_VARIABLE]
        os.environ["PATH"] = os.path.dirname(sys.executable) + os.pathsep + os.environ.get("PATH", os.defpath)
    try:
        if names.CARD_VARIABLE not in os.environ:
            raise NoCard("it has been given none")
        working = probe.run(kind, [os.environ[names.CARD_VARIABLE]] + paths)
        if not working:
            raise NoCard("the driver has ended its process")
        # A client describes only the best of a vendor's cards, but may use them all (use_all_gpus).
        if 0 < working[0].memory < memory:
            raise NoCard("%s has only %d of %d bytes" % (working[0].name, working[0].memory, memory))
        return working[0]
    except NoCard:
        needed = cards.TITLES.get(kind, kind)
        return NoCard("the task needs a graphics card for %s: %s" % (needed, sys.exc_info()[1]))


def take(card, slot):
    """Make libraries use the card that `find` has returned, and log it. Raises NoCard, OSError."""
    if isinstance(card, NoCard):
        raise card
    os.environ.update(cards.environment(card, os.environ))
    os.environ.setdefault(
        "XDG_RUNTIME_DIR", os.environ.get("TMPDIR", slot)
    )  # Mesa's Vulkan complains without
    durable.write_in_place(os.path.join(slot, names.CARD), text.to_bytes(card.line()))
