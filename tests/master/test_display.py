"""progress=True shows how far all tasks are."""

import io
import os
import re
import time

import pymw
import pytest
from pymw.boinc.protocol.waiting_reasons import Reason, Share
from pymw.dispatching import account, progress_display
from pymw.dispatching.bar_rows import BarRows

from tests.master.inline import Inline
from tests.support.waiting import wait_for

STATE = {"waiting": 2, "running": 3, "submitted": 10, "finished": 4, "failed": 1, "cancelled": 0}


def test_a_bar_follows_the_counts_and_stays_at_the_end() -> None:
    stream, state = io.StringIO(), dict(STATE)
    bar = progress_display.Display(lambda: state, stream)
    state.update(running=0, waiting=0, finished=9)
    bar.stop()
    last = stream.getvalue()
    assert "10/10" in last and "100%" in last and "1 failed" in last


@pytest.mark.parametrize("columns", [1, 12, 30, 80, 300])
def test_rows_fit_the_terminal_and_keep_all_words(monkeypatch: pytest.MonkeyPatch, columns: int) -> None:
    monkeypatch.setattr("pymw.dispatching.bar_rows.USUAL_SIZE", os.terminal_size((columns, 24)))
    words = "50% 5/10, 3 running, 1 failed, 0:00:07, about 7 s left, and a reason that is rather long"
    rows = BarRows(io.StringIO()).of(words, 0.5, label="tasks")
    assert max(map(len, rows)) <= columns
    assert re.sub("[-# ]", "", "".join(rows)) == f"tasks{words}".replace(" ", "")
    assert ("#####-----" in rows[0]) == (columns >= 30)


def test_the_rows_below_a_bar_use_the_whole_width(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pymw.dispatching.bar_rows.USUAL_SIZE", os.terminal_size((40, 24)))
    rows = BarRows(io.StringIO()).of("50% 5/10, 3 running, 1 failed, 0:00:07, about 7 s left", 0.5, "tasks")
    assert rows == ["tasks #####----- 50% 5/10, 3 running, 1", "failed, 0:00:07, about 7 s left"]


def test_a_notebook_has_a_bar_below_its_cell_which_stays_at_the_end() -> None:
    shown = []

    class Handle:
        def update(self, data: dict[str, str], raw: bool) -> None:
            shown.append(data)

    state = dict(STATE)
    shares = [Share(Reason("stopped", "<no> server"), 2), Share(Reason("up", "uploading", fraction=0.25), 3)]

    def display(data: dict[str, str], **options: bool) -> Handle:
        shown.append(data)
        return Handle()

    bar = progress_display.NotebookBar(lambda: state, display, lambda: shares)
    wait_for(lambda: shown)
    assert 'max="10" value="5"' in shown[0]["text/html"] and "&lt;no&gt; server" in shown[0]["text/html"]
    assert 'value="25" style="width: 20em"></progress> 3 tasks: uploading' in shown[0]["text/html"]
    state.update(running=0, waiting=0, finished=9)
    bar.stop()
    assert re.fullmatch(r"10 of 10 tasks, 1 failed, \d+ s", shown[-1]["text/plain"])


def test_without_a_terminal_changes_are_printed_as_lines(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(progress_display, "_LINE_PERIOD", 0.01)
    state = dict(STATE)
    lines = progress_display.start(
        lambda: state, lambda: [Share(account.RUNNING, 3), Share(account.IN_LINE, 2)]
    )
    wait_for(lambda: "5 of 10" in capsys.readouterr().err)
    time.sleep(0.05)  # some periods without a change
    assert capsys.readouterr().err == ""
    state.update(finished=6)
    wait_for(lambda: capsys.readouterr().err == "tasks: 7 of 10 have ended, 3 running, 1 failed\n")
    lines.stop()


def test_a_master_shows_its_tasks_and_ends_the_display(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(progress_display, "_LINE_PERIOD", 0.01)
    with pymw.Master(Inline(hold=True), progress=True) as master:
        future = master.submit(pow, 2, 3)
        wait_for(lambda: "0 of 1" in capsys.readouterr().err)
        future.cancel()
    assert capsys.readouterr().err.count("\n") <= 1
