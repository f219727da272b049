"""Spares the pickles of arrays of Python's strings, such as the text columns of a DataFrame in pandas 2.

The memory of such an array has the addresses of its elements. If these live on and cannot change, then the
same addresses mean the same pickle.
"""

import pickle

_FEW = 200  # elements, which are pickled as quickly


class ObjectArrays(object):
    """Summarizes arrays of objects, and remembers those of the first pickle of a value.

    Args:
        atoms: The types whose instances cannot change.
        checksum_of: Returns a short substitute for some bytes.
    """

    def __init__(self, atoms, checksum_of):
        self._atoms = atoms
        self._checksum_of = checksum_of
        self._known = {}  # by addresses: the checksum, and the elements, which keep these addresses

    def summary_of(self, array, is_first):
        """Return what changes with a numpy.ndarray; None if it must be pickled."""
        if array.dtype.kind != "O" or array.size < _FEW:
            return None
        known = self._known.get(array.tobytes())
        if known is None:
            elements = array.flatten()  # a copy, which no other thread changes
            values = elements.tolist()
            if not self._atoms.issuperset(map(type, values)):
                return None
            known = self._checksum_of(pickle.dumps(values, 4)), elements
            if is_first:
                self._known[elements.tobytes()] = known
        return array.shape, array.flags.writeable, known[0]
