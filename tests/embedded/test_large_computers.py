"""The heartbeats of a computer with many processors don't each read all of its jobs."""

import time

import pytest
from pymw_server.embedded.records import processor_time
from pymw_server.embedded.stays import client_queue, exchange
from pymw_worker.stay import messages

from tests.embedded.fake_worker import start_workers
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(("processors", "looks"), [(4, 4), (16, 1)])
def test_one_heartbeat_of_a_round_looks_at_a_large_computer(
    new_client, submit, monkeypatch, processors, looks
):
    monkeypatch.setattr(messages, "SILENCE", 600.0)
    rounds, look_after = [], exchange.Exchange.look_after
    monkeypatch.setattr(exchange.Exchange, "look_after", lambda self, *_, **__: rounds.append(self))
    for number in range(processors):
        submit(f"wu{number}", memory_bound=1e6)
    client = new_client(ncpus=processors)
    workers = start_workers(client)
    for number in range(processors):
        submit(f"guest{number}", memory_bound=1e6)
    assert len(workers) == processors and all(worker.finish().job for worker in workers)
    wait_for(lambda: rounds, "a round")
    seen = []
    for module, name in ((processor_time, "advance"), (client_queue, "clear")):
        real = getattr(module, name)
        monkeypatch.setattr(
            module, name, lambda *given, real=real: seen.append(real.__name__) or real(*given)
        )
    for _ in range(2):
        for worker in workers:
            assert worker.ask(messages.RUNNING).next == messages.NOTHING
        assert seen == ["advance", "clear"] * looks
        seen.clear()
        monkeypatch.setattr(rounds[0]._silence, "look", lambda *_: None)
        look_after(rounds[0], None, time.time())
