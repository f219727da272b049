"""However a job's output is divided or cut off, a call gets exactly its own, or none."""

import random

from pymw.interfaces.packing.call_outputs import CallOutputs
from pymw_worker.task_process.call_ends import MARK


def test_a_call_has_its_own_output_if_the_log_shows_where_it_begins():
    for seed in range(200):
        chance, outputs = random.Random(seed), CallOutputs(8)
        printed = ["".join(chance.choices("ab\n\r1", k=chance.randrange(9))) for _ in range(8)]
        text, beginnings = "", [0]
        for position, own in enumerate(printed):
            beginnings.append(len(text + own))
            text += own + MARK % (outputs.token, position) + chance.choice(["\n", "\r\n"])
        cut, step = chance.choice([0, chance.randrange(len(text))]), chance.randrange(1, 90)
        for start in range(cut, len(text), step):
            for stream in ("stdout", "stderr"):
                outputs.add("series", stream, start, text[start : start + step])
        for position, own in enumerate(printed):
            assert outputs.of(position) == ((own, own) if cut <= beginnings[position] else None), seed
