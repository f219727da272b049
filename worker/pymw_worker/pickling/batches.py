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


def write_items(container, write, save):
    """Write the opcodes that fill an empty list or dictionary. `save` writes an item, a key or a value."""
    if type(container) is dict:
        entries = list(container.items())
        add_one, add_several = pickle.SETITEM, pickle.SETITEMS
        end = len(entries) + 1  # an empty batch follows a full last one
    else:
        entries = list(zip(container))
        add_one, add_several = pickle.APPEND, pickle.APPENDS
        end = len(entries)
    if len(entries) == 1:
        _save_entries(entries, save)
        write(add_one)
    elif entries:
        for start in range(0, end, _SIZE):
            write(pickle.MARK)
            _save_entries(entries[start : start + _SIZE], save)
            write(add_several)


def _save_entries(entries, save):
    for entry in entries:
        for value in entry:
            save(value)
