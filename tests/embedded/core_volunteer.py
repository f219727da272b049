"""A client and its workers, which ask a ServerCore as a test tells them."""

import itertools

from pymw.boinc.protocol.jobs import Output, Workunit
from pymw_server.embedded.http.uploads import Digest
from pymw_server.embedded.scheduling.request import Computer, SchedulerRequest
from pymw_worker.stay.messages import DONE, NOTHING, RUNNING, Ask

from tests.embedded.server_core import INPUTS, KEY, given_in

MB = 1_000_000
NOW = 1000.0


class Volunteer:
    """One client of a project, and the workers of its jobs."""

    def __init__(self, server, processors, lent):
        self.server, self.workers = server, []
        self._computer = Computer("", "", "", processors, 1e9, 8e9, processors=processors, lent_memory=lent)
        self._hostid, self._numbers, self._requests = 0, itertools.count(), itertools.count(-1)

    def submit(self, count, memory, seconds=10, inputs=INPUTS):
        about = {"outputs": (Output("out"),), "memory_bound": memory, "rsc_fpops_est": seconds * 1e9}
        names = [f"wu{next(self._numbers)}" for _ in range(count)]
        self.server.submit([Workunit(name=name, inputs=inputs, **about) for name in names], NOW)

    def fetch(self, now=NOW):
        """Ask for work; return the workers of the new jobs."""
        number = max(0, next(self._requests))
        request = SchedulerRequest(
            *(KEY, self._hostid, number, "7", ("p",), True, 1e6, self._computer.processors, "key"),
            computer=self._computer,
            others={worker.own.name for worker in self.workers},
        )
        self.reply = self.server.answer(request, {}, now)
        self._hostid = int(self.reply.value("hostid") or self._hostid)
        new = [Worker(self.server, given) for given in given_in(self.reply)]
        self.workers += new
        return new

    def staying(self, *kept):
        """Return idle workers that keep these bytes."""
        self.submit(len(kept), 10 * MB)
        workers = self.fetch()
        for worker, nbytes in zip(workers, kept, strict=True):
            assert worker.ask(DONE, kept=nbytes) == NOTHING
        return workers


class Worker:
    def __init__(self, server, own):
        self._server, self.own, self.job = server, own, own

    def ask(self, state="", now=NOW, left=100, **figures):
        ask = Ask(self.own.secret, self.job.name if state else "", state)
        vars(ask).update(is_lasting=True, left=left, **figures)
        digests = {self.job.output: Digest(1, "a", b"a")} if state == DONE else {}
        step, guest = self._server.answer_worker(ask, digests, now)
        self.job = self.job if state == RUNNING else guest
        self.allowance = self._server.allowance
        return step
