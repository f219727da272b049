"""Pickles single objects: what cloudpickle refuses or sends incompletely, and what a pickle needs.

pickling.py has the picklers. The other modules have their reducers: functions that return a *reduction*, the
tuple (callable, arguments, state, ...) that `__reduce__` returns, from which pickle creates the object again.
"""
