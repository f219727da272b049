"""The graphics cards of volunteers' computers, as their clients describe them (BOINC's lib/coproc.cpp)."""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Iterator
from itertools import islice
from typing import NamedTuple

from pymw.boinc.protocol import markup
from pymw.boinc.protocol.jobs import Workunit
from pymw.boinc.protocol.markup import Fields
from pymw_worker.gpu.cards import AMD, APPLE, CUDA, INTEL, NVIDIA, OPENCL, WEBGPU

ANY = "*"  # the column `card` of a result that waits for any card; it is "" for processors
_TYPES = {"coproc_cuda": NVIDIA, "coproc_ati": AMD, "coproc_intel_gpu": INTEL, "coproc_apple_gpu": APPLE}
_MAX_TYPES, _MAX_CARDS = 8, 64  # a client's own limits
_HOSTS = "SELECT id, cards FROM host WHERE cards != '' AND last_rpc > ?"


class Cards(NamedTuple):
    """A computer's cards of one type, which its client treats as equal.

    Attributes:
        type: the client's name for them.
        name, driver, memory (bytes; 0 if unknown): of the best one.
        kinds: the values of the option gpu that they serve.
        seconds, instances: the work that the client asks for.
    """

    type: str
    number: int
    name: str
    driver: str
    memory: float
    kinds: str
    seconds: float = 0.0
    instances: float = 0.0

    @property
    def want_work(self) -> bool:
        """Whether the client asks for work for them; it does not for excluded cards."""
        return self.seconds > 0 or self.instances > 0

    def fit(self, workunit: Workunit) -> bool:
        """Return whether these cards can run a workunit."""
        return workunit.gpu in self.kinds.split() and self.memory >= workunit.gpu_memory


def read(coprocs: str) -> tuple[Cards, ...]:
    """Read the content of a request's <coprocs>."""
    by_type = dict[str, Cards]()
    for tag, content in islice(markup.elements(coprocs), _MAX_TYPES):
        fields = Fields(content)
        opencl = Fields(fields.get("coproc_opencl", ""))
        type_ = _TYPES.get(tag) or fields.text("type")
        has_cuda = fields.integer("have_cuda") > 0
        # Clients don't look for WebGPU. Drivers for the others bring it, or the volunteer declares the card.
        has_webgpu = bool(opencl) or has_cuda or type_ in (APPLE, WEBGPU)
        supports = {OPENCL: bool(opencl), WEBGPU: has_webgpu, CUDA: has_cuda}
        kinds = [kind for kind, is_supported in supports.items() if is_supported]
        cards = Cards(
            type_,
            fields.integer("count", 0, 0, _MAX_CARDS),
            _model(fields, opencl) or type_,
            opencl.text("opencl_driver_version", 100) or fields.text("drvVersion", 100),
            opencl.number("global_mem_size") or fields.number("totalGlobalMem"),
            " ".join(kinds),
            fields.number("req_secs"),
            fields.number("req_instances"),
        )
        # A client lists each of a small vendor's equal cards, but uses only the first (rsc_index).
        if kinds and cards.number and type_ not in ("", ANY) and type_.isascii() and "<" not in type_:
            by_type.setdefault(type_, cards)
    return tuple(by_type.values())


def _model(fields: Fields, opencl: Fields) -> str:
    """Return the name of a card's model, whichever element has it; "" if none does."""
    return opencl.text("name", 100) or fields.text("name", 100) or fields.text("model", 100)


def to_text(all_cards: tuple[Cards, ...]) -> str:
    """Serialize a computer's cards for the table `host`, without the work that it asks for."""
    return json.dumps([cards[:-2] for cards in all_cards]) if all_cards else ""


def from_text(text: str) -> list[Cards]:
    """Read what `to_text` has written."""
    return [Cards(*values) for values in json.loads(text or "[]")]


def fitting_hosts(db: sqlite3.Connection, workunit: Workunit, since: float) -> Iterator[int]:
    """Yield the ids of the computers that were seen since this time and have a card for a workunit."""
    for host, text in db.execute(_HOSTS, (since,)):
        if any(cards.fit(workunit) for cards in from_text(text)):
            yield host
