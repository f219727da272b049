"""A worker remembers some work from one job to the next. That never changes an answer."""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import Any

from pymw.tasks.task_keys import sign
from pymw_worker.errors import FormatError
from pymw_worker.formats import container, manifest, signatures
from pymw_worker.supervisor import options

from tests.support.soak import rounds
from tests.worker.signing import OTHER, OURS

KINDS = ("bundle", "arguments")


def parsed(parse: Callable[..., Any], data: bytes, kind: str) -> object:
    try:
        head = parse(data, kind, "the data")
    except FormatError as error:
        return str(error)
    return vars(head) | {"members": [member.line() for member in head.members]}


def test_a_head_is_read_alike_whatever_was_read_before() -> None:
    chance = random.Random(122)
    for _ in range(rounds(300, 20_000)):
        kind = chance.choice(KINDS)
        data = container.pack(kind, {"task": chance.choice("ab")}, {"member": b"bytes"})
        container.read(data, kind).facts.clear()
        cut = chance.randrange(len(data))
        variants = [data, data[:cut], data[:cut] + b"x" + data[cut + 1 :], manifest.sealed(data, "a seal")]
        case = chance.choice(variants), chance.choice(KINDS)
        assert parsed(manifest.parse, *case) == parsed(manifest._parse, *case)


def test_a_verified_signature_holds_only_for_its_file_kind_and_key() -> None:
    chance = random.Random(122)
    signed = [sign(container.pack("bundle", {"entry": entry}, {}), OURS) for entry in "fg"]
    boxes = [container.read(data, "bundle") for data in signed]
    name = signatures.key_id(OURS.public)
    for _ in range(rounds(40, 2000)):
        assert signatures.signers(boxes[0], "bundle", {name: OURS.public}) == [name]
        file, seal, kind, key = chance.choices([0, 1], [2, 1], k=4)
        box = container.read(signed[file], "bundle")
        box.signatures = boxes[seal].signatures
        keys = {name: (OURS, OTHER)[key].public}
        expected = [name] if (file, kind, key) == (seal, 0, 0) else []
        assert [signatures.signers(box, KINDS[kind], keys) for _ in range(2)] == [expected, expected]


def test_a_job_has_none_of_the_last_job_s_options() -> None:
    usual = vars(options.parse([]))
    options.parse(["--data", "table=file", "--task", "first", "--trust", OURS.public.hex()])
    assert vars(options.parse([])) == usual
