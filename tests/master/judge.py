"""Runs the cases of travelling_things.py. It is copied beside their program, which imports it."""

import io
import multiprocessing
import sys
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from contextlib import redirect_stderr
from typing import NamedTuple

STEPS = range(3)  # only the call with step 0 changes anything


class Case(NamedTuple):
    """One case.

    Attributes:
        arguments: Those of `call`, after its step.
        ask: Gets the step and the call's value, if it is the program that asks the question.
        topic: What a doubt about it contains, if an earlier case may have had the same doubt.
    """

    title: str
    call: Callable
    arguments: list
    ask: Callable | None
    topic: str

    def answers(self, mapped, steps=STEPS):
        """Return the answers of the calls that a map function makes, or its exception."""
        try:
            values = mapped(self.call, steps, *([argument] * len(steps) for argument in self.arguments))
            return [self.ask(1, value) if self.ask else value for value in values]
        except Exception as error:
            return error


def run(cases, interface):
    """Print each case that fails, and then "end"."""
    import pymw  # not above: workers import this module with the script's classes

    def one_by_one(call, *columns):
        return [master.submit(call, *arguments).result() for arguments in zip(*columns, strict=True)]

    def in_one_chunk(call, *columns):
        return master.map(call, *columns, chunksize=len(STEPS))

    options = {"keep_process": True, "trusted": True} if interface == "generic" else {}
    standard_pool = ProcessPoolExecutor(1, multiprocessing.get_context("spawn"))
    master = pymw.Master(interface, max_workers=1, **options)
    with standard_pool, redirect_stderr(io.StringIO()) as doubts, master:
        for number, case in enumerate(cases):
            # No call has changed anything in this process, so that is what a new one would answer.
            wanted = case.answers(map, [1]) * len(STEPS)
            start = doubts.tell()
            found = case.answers(in_one_chunk if number % 2 else one_by_one)
            if found == wanted:
                continue
            text = doubts.getvalue()
            is_explained = isinstance(found, pymw.PyMWError) or text[start:] or case.topic in text
            if not is_explained:
                print(f"{case.title}: silently {found!r}, not {wanted!r}")
            elif interface == "multicore" and case.answers(standard_pool.map) == wanted:
                print(f"{case.title}: {found!r}, although a standard pool returns {wanted!r}")
    print("end")
    sys.stderr.write(doubts.getvalue())
