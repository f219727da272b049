"""Pickles a task's value so that equal values have equal bytes. values.py is the entry."""
