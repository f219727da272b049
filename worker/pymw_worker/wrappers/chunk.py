"""Runs the stored jobs of PyMW 1.0.0 and earlier that have several calls; their pickles name `Chunk`."""

import sys

from pymw_worker.wrappers import calls


class Chunk(object):
    """Wraps a function so that one task calls it several times."""

    def __init__(self, function):
        self.function = function
        self.__name__ = getattr(function, "__name__", type(function).__name__)

    def __call__(self, arguments):
        """Call the function with each tuple of arguments of a list, until it raises.

        Returns (list of values, None or the pair of exception and "", 0.0).
        """
        values, failed = [], None
        for each in arguments:
            try:
                values.append(calls.fixed(self.function(*each)))
            except Exception:
                failed = sys.exc_info()[1], ""
                break
        return values, failed, 0.0
