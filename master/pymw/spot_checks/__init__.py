"""Compares some of the volunteers' values with those that this computer computes: `spot_check=True`.

checker.py       the thread that checks, and how it ends with its master; start reading here
sampling.py      which values are checked, and what is kept of them
verdicts.py      when a value agrees, differs, or is partly compared
comparable.py    prepares a value for that comparison
repeating.py     starts the process that repeats a call
inputs.py        whether that call has seen the right files
report.py        the counts and the messages
reasons.py       why a value stays unchecked

These run in the processes of a check:

process.py       makes the call
protection.py    enters the sandbox, and tries it
chance.py        notices unseeded random numbers
guard.py         the parent of that process, which ends all its descendants
system_calls.py  shows the guard their files, locks and connections
uses.py          records those for inputs.py

In doubt, a value is unchecked, and the summary says why.
Nothing here may change, delay or fail a value, and nothing that a volunteer sends may exempt a function.
"""
