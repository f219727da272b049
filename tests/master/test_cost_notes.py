"""A task that mostly saves checkpoints is told so, once."""

from types import SimpleNamespace

import pymw
import pytest
from pymw.dispatching.task_findings import TaskFindings
from pymw_worker.task_process import call_checks


@pytest.mark.parametrize(
    "cost", ["\x1b[2J 1.00", "checkpoint.save \x1b[2J", f"checkpoint.save {'9' * 5000}.0"]
)
def test_a_volunteer_cannot_write_into_the_note(caplog, cost):
    TaskFindings().take("f", None, f"{call_checks.REPORT}costly-saving {cost}\n")
    assert "\x1b" not in caplog.text and len(caplog.text) < 500


def save_at_each_step(seconds_of_step):
    """Saving takes 0.1 s on a clock that only the task moves."""
    from pymw_worker import checkpoint
    from pymw_worker.task_api import save_timer

    now = [0.0]
    write = checkpoint._write

    def write_slowly(*arguments):
        now[0] += 0.1
        write(*arguments)

    checkpoint.time = save_timer.time = SimpleNamespace(time=lambda: now[0])
    checkpoint._write = write_slowly
    for step in range(30):
        now[0] += seconds_of_step
        checkpoint.save(step)


@pytest.mark.slow
def test_a_task_that_mostly_saves_checkpoints_is_told_once_to_save_less_often(caplog):
    with pymw.Master("generic", max_workers=1) as master:
        master.submit(save_at_each_step, 0.2).result(120)
        assert "checkpoint.every" not in caplog.text
        for _ in range(2):
            master.submit(save_at_each_step, 0.05).result(120)
    assert caplog.text.count("saving checkpoints, which takes 100.00 ms each time") == 1
