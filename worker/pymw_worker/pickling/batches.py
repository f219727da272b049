"""Writes the items of a list or a dictionary in batches, as the pickler in C does under Python 3.6 to 3.14.

A quorum compares bytes, so all Pythons must end a long container alike. Python 2 and Python 3.15 write a last
batch of one item without a MARK, and never an empty batch.
"""

import pickle

_SIZE = 1000  # items, as in _pickle.c


def may_end_differently(container):
    """Return whether some Pythons write other batches for this list or dictionary."""
    rest = len(container) % _SIZE
    return len(container) >= _SIZE and (rest == 1 or (rest == 0 and type(container) is dict))


def write_items(container, write, save_all):
    """Write the opcodes that fill an empty list or dictionary. `save_all` writes a list of values in turn."""
    if type(container) is dict:
        values = [value for entry in container.items() for value in entry]
        step = 2 * _SIZE
        add_one, add_several = pickle.SETITEM, pickle.SETITEMS
        end = len(values) + 1  # an empty batch follows a full last one
    else:
        values = list(container)
        step = _SIZE
        add_one, add_several = pickle.APPEND, pickle.APPENDS
        end = len(values)
    if len(container) == 1:
        save_all(values)
        write(add_one)
    elif values:
        for start in range(0, end, step):
            write(pickle.MARK)
            save_all(values[start : start + step])
            write(add_several)
