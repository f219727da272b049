"""Pickles a function for PyMW's worker: without its large data, and without the values of an outer partial.

    POINTS = numpy.load("points.npy")              # 48 MB, which `assign` reads
    for step in range(100):
        sums = pool.map(partial(assign, centres), range(16))
        centres = update(sums)

All these rounds give workers the same small bundle, so a computer downloads POINTS once, and may keep its
process. The partial remains the variable CALLED, and is pickled and loaded by the rules for variables. Only
the bytes of its group take another way: each job's arguments bring them (blob_files.py).
"""

from __future__ import annotations

import pickle
from typing import Any, NamedTuple

from pymw.programs.bundles import partials
from pymw.programs.graph.groups import Group
from pymw.programs.graph.program import Program
from pymw.programs.graph.variables import CALLED
from pymw.programs.large_data import blobs
from pymw.programs.large_data.blobs import Blob, Named
from pymw.programs.large_data.stored_data import Stored
from pymw.programs.notices import Workers
from pymw.programs.settings.early import SettingPickles


class LeanFunction(NamedTuple):
    """A function in the form that is sent.

    Attributes:
        pickle: The bundle's member `function`.
        blobs: Those that this pickle names.
        bound: The instructions that give the function its partial; None if the pickle has all of it.
        whole: For a run, the pickle with the blobs and the partial inside; b"" if `pickle` lacks nothing.
        stored: The large data that the pickle refers to, for processes on this computer.
    """

    pickle: bytes
    blobs: tuple[Blob, ...] = ()
    bound: Named | None = None
    whole: bytes = b""
    stored: tuple[Stored, ...] = ()


def of(program: Program, function: Any, settings: SettingPickles, workers: Workers) -> LeanFunction:
    """Pickle a function as Program.pickle_function does, and leave out what these workers get elsewhere."""
    if not workers.gets_blobs:
        whole, stored = program.pickle_function(function, settings)
        return LeanFunction(whole, stored=stored)
    lean = _lean(program, function, settings)
    workers.latest_blobs = lean.blobs
    if workers.is_stored and (lean.blobs or lean.bound):
        whole, _ = program.pickle_function(function, settings)
        return lean._replace(whole=whole)
    return lean


def _lean(program: Program, function: Any, settings: SettingPickles) -> LeanFunction:
    outer = partials.outer_partial(function)
    of_variables: list[Blob] = []
    bound = None

    def pickle_of(group: Group) -> bytes:
        nonlocal bound
        # A partial that shares an object with a variable must be loaded together with it.
        if outer is not None and group.variables == (CALLED,):
            bound = _binding(group.data)
            # Projects learn run times by the bundle, so partials of different functions must not share one.
            return pickle.dumps([partials.identity_of_function(outer)], 5)
        lean_group = blobs.named(group.data)
        of_variables.extend(lean_group.blobs)
        return lean_group.pickle

    pickled, _ = program.pickle_function(function, settings, pickle_of, is_bound=outer is not None)
    # A group that is still large, such as a list of a million numbers, now becomes a blob itself.
    lean = blobs.named(pickled)
    return LeanFunction(lean.pickle, tuple(dict.fromkeys([*of_variables, *lean.blobs])), bound)


def _binding(group: bytes) -> Named:
    """Return the instructions that load a partial. Every job has them, so they name even small blobs."""
    inner = blobs.named(group, least=blobs.SMALLEST)
    binding = blobs.PROTOCOL + blobs.call_of_reader("bind", inner.pickle) + pickle.POP
    outer = blobs.named(binding, least=blobs.SMALLEST)
    return Named(outer.pickle.removeprefix(blobs.PROTOCOL), (*inner.blobs, *outer.blobs))
