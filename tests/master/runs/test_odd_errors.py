"""An exception whose own methods raise fails its task, but not the run."""

import pymw

from tests.master.runs.threads import Threads
from tests.master.runs.work import square


class Mute(Exception):
    def __str__(self):
        raise SystemExit(3)


def test_an_exception_that_cannot_be_shown_is_kept_like_any_other(tmp_path):
    class Quiet(Threads):
        def call(self, task):
            end = super().call(task)
            end.message = ""
            return end

        def read(self, data):
            value = super().read(data)
            return Mute() if isinstance(value, ValueError) else value

    for _ in range(2):
        with pymw.Master(Quiet(), run=tmp_path / "run", retries=1) as master:
            bad = master.submit(int, "x")
            assert type(bad.exception(60)) is Mute
            assert master.submit(square, 3).result(60) == 9
