"""Clients' reports and the ends of batch jobs decide together which computers are too small for a task."""

from pymw_server.embedded.records import memory_kills
from pymw_worker.boinc import exit_codes

from tests.embedded.computers import opened


def test_a_preempted_batch_job_does_not_undo_what_other_computers_have_shown(tmp_path):
    with opened(tmp_path) as bench:
        *killing, small = (bench.client(lent_memory=1e9) for _ in range(3))
        preempted, large = (bench.client(lent_memory=4e9) for _ in range(2))
        bench.submit("a")
        for client in killing:
            client.end(*bench.ask(client), status=exit_codes.OUT_OF_MEMORY)
            bench.ask(client)
        (name,) = bench.ask(preempted)
        bench.db.execute("UPDATE host SET script_heard = ? WHERE id = ?", (bench.now, preempted.hostid))
        memory_kills.note_use(bench.db, preempted.hostid, name, 5e9)
        (result,) = bench.db.execute("SELECT id FROM result WHERE name = ?", (name,)).fetchone()
        memory_kills.take_back(bench.db, result, memory_kills.End.OTHER, bench.now)
        assert not bench.ask(small)
        assert bench.ask(large)
