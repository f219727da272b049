"""Lets a bundle call the worker's own functions while it is loaded. Their sources never travel."""

from __future__ import annotations

import io
import os
import pickle
from collections.abc import Callable
from typing import Any

from pymw_worker.task_process import foreign_paths


def in_pickle(function: Callable[..., Any], *args: object) -> bytes:
    """Return the instructions of pickle that call a function with plain values, for use in another pickle."""
    stream = io.BytesIO()
    pickler = pickle.Pickler(stream, protocol=3)
    pickler.fast = True  # or its memo would shift the numbers in the other pickle's
    pickler.dump(args)
    load_args = stream.getvalue()[2:].removesuffix(pickle.STOP)
    load_function = pickle.GLOBAL + f"{function.__module__}\n{function.__name__}\n".encode()
    return load_function + load_args + pickle.REDUCE


def in_source(function: Callable[..., Any], *args: object, names: str = "{}") -> str:
    """Return a statement for the same call, which puts its value into the dictionary `names`, as "value".

    The call is inside of one string, or its words would count as names of files that the function needs.
    """
    text = f"from {function.__module__} import {function.__name__}\nvalue = {function.__name__}(*{args!a})"
    return f"exec({text!a}, {names})"


def pickle_with_foreign_paths(function: bytes) -> bytes:
    """Return a function's pickle that first prepares the task for the paths of this system."""
    protocol, rest = function[:2], function[2:]
    return protocol + in_pickle(foreign_paths.accept, os.name) + pickle.POP + rest


def source_with_foreign_paths(function: bytes) -> bytes:
    """Return a function's source with the same, appended so that its lines keep their numbers."""
    return function + f"\n\n{in_source(foreign_paths.accept, os.name)}\n".encode()
