"""The SQL statements that an empty call costs the server, when a worker that stays runs it."""

import itertools
import threading

import pytest
from pymw.boinc.protocol.jobs import Input, Workunit
from pymw_server.embedded.records import database
from pymw_server.embedded.scheduling import last_tasks
from pymw_worker import names
from pymw_worker.stay import messages

from tests.embedded.fake_worker import start_workers

MOST = 62  # with BEGIN, COMMIT and a new forecast, and without the statements of triggers


@pytest.fixture
def traced(monkeypatch):
    """The statements that the server's threads execute. Request it before the server."""
    statements, connect = [], database.connect

    def note(statement):
        if threading.current_thread() is not threading.main_thread():
            statements.append(statement)

    def connect_traced(*arguments, **options):
        db = connect(*arguments, **options)
        db.set_trace_callback(note)
        return db

    monkeypatch.setattr(database, "connect", connect_traced)
    monkeypatch.setattr(messages, "SILENCE", 600.0)  # a simulated worker sends no beats
    # Calls within a few milliseconds share a forecast. Count the dearer call, whatever this computer's speed.
    monkeypatch.setattr(last_tasks, "_LONGEST_REUSE", 0.0)
    return statements


def without_triggers(statements):
    """For a trigger, the trace repeats the statement that has fired it, or has a comment."""
    return [text for text, _ in itertools.groupby(each for each in statements if not each.startswith("--"))]


def test_an_empty_call_takes_few_statements_and_reads_nothing_twice(traced, project, new_client):
    bundle = Input(project.stage(b"code", "bundle"), names.BUNDLE, sticky=True)

    def submit(number):
        arguments = Input(project.stage(b"%d" % number, "arguments"), "arguments")
        project.submit([Workunit(name=f"p_{number}", function="f", batch="p", inputs=(bundle, arguments))])

    submit(0)
    (worker,) = start_workers(new_client())
    calls = []
    for number in range(1, 8):
        traced.clear()
        submit(number)
        assert worker.finish().job.name == f"p_{number}_0"
        assert project.finished([f"p_{number - 1}"])
        calls.append(without_triggers(traced))
    # The server's rounds fall into some calls, and the first one is not a guest.
    statements = min(calls[1:], key=len)
    assert len(statements) <= MOST, "\n".join(statements)
    transaction = statements[statements.index("BEGIN IMMEDIATE") : statements.index("COMMIT")]
    assert len(transaction) > MOST / 2, "the trace misses the writer"
    assert len(set(transaction)) == len(transaction), "\n".join(transaction)
