"""A map that is too long to be submitted at once gives the values of a loop, whatever the workers' pace."""

import random
import threading

import pymw
import pytest
from pymw.maps import chunking

from tests.master.inline import Inline, attempt
from tests.support.soak import rounds

pytestmark = [pytest.mark.moderate, pytest.mark.soak]

MOST_TASKS = 20  # in the place of 100,000


class Unsteady(Inline):
    """Ends some tasks as they start, and the others in any order, in another thread."""

    def __init__(self, chance: random.Random) -> None:
        super().__init__()
        self.width = chance.choice([0, 1, 2, 30])
        self._at_once = chance.choice([0, 0.5, 1])
        self._chance = chance
        self._changed = threading.Condition()
        self._thread = threading.Thread(target=self._work, daemon=True)
        self._thread.start()

    def start(self, tasks):
        for task in [task for task in tasks if self.listener.started(task, "here")]:
            self.began.append(task)
            if self._chance.random() < self._at_once:
                self._end(task)
            else:
                with self._changed:
                    self.held.append(task)
                    self._changed.notify()

    def _work(self):
        while True:
            with self._changed:
                self._changed.wait_for(lambda: self.held or self.closed)
                if self.closed:
                    return
                task = self.held.pop(self._chance.randrange(len(self.held)))
            self._end(task)

    def _end(self, task):
        self.listener.ended([(task, attempt(task.work.function, *task.call))])

    def close(self):
        with self._changed:
            self.closed += 1
            self._changed.notify()
        self._thread.join(60)


@pytest.mark.parametrize("seed", range(rounds(30, 300)))
def test_each_call_is_made_once_and_no_value_is_awaited_in_vain(seed, tmp_path, monkeypatch):
    monkeypatch.setattr(chunking, "_TASKS", MOST_TASKS)
    chance = random.Random(seed)
    calls = chance.choice([MOST_TASKS - 1, MOST_TASKS, MOST_TASKS + 1, 10 * MOST_TASKS])
    numbers = chance.choice([range, lambda end: iter(range(end))])(calls)
    run = chance.choice([None, tmp_path / "run"])
    is_ordered = chance.random() < 0.5
    buffersize = chance.choice([None, None, 3])
    interface = Unsteady(chance)
    with pymw.Master(interface, run=run) as master:
        values = master.map(hex, numbers, chunksize=1, ordered=is_ordered, buffersize=buffersize, timeout=60)
        values = list(values) if is_ordered else sorted(values, key=lambda value: int(value, 16))
    assert values == list(map(hex, range(calls)))
    assert len(interface.began) == calls
