"""Compares some of the volunteers' values with those that this computer computes: `spot_check=True`.

checker.py    the thread that checks, and how it ends with its master; start reading here
sampling.py   which values are checked, and what is kept of them
verdicts.py   when a value agrees, differs, or cannot be checked
repeating.py  starts the process that repeats a call
process.py    runs in that process
report.py     the counts and the messages

Nothing here may change, delay or fail a value, and nothing that a volunteer sends may exempt a function.
"""
