"""Compares some of the volunteers' values with those that this computer computes: `spot_check=True`.

There are two kinds of check. A *repetition* makes a call as it was sent, in a new Python, and so finds a
computer that differs. A *fork* of the program makes each function's first call with the program's own
objects, and so finds state that tasks lack. A library's hidden state therefore needs no detector of its own.

checker.py       the thread that checks, and how it ends with its master; start reading here
sampling.py      which values are repeated, and what is kept of them
first_calls.py   which calls get a fork
treatments.py    which options of a task each kind of check implements, refuses or ignores
own_arguments.py keeps the program's objects for the first call of a chunk
judge.py         whose fault a difference is
verdicts.py      when a value agrees, differs, or is partly compared
comparable.py    prepares a value for that comparison
repeating.py     starts the process that repeats a call
program_fork.py  starts a fork
inputs.py        whether a check has seen the right files
report.py        the counts and the messages
reasons.py       why a value stays unchecked

These run in the processes of a check:

process.py       repeats the call
fork_process.py  makes the call in a fork
forking.py       forks without the handlers of libraries
inherited.py     takes the program's open files and shared memory from a fork
protection.py    enters the sandbox, and tries it
chance.py        notices unseeded random numbers
guard.py         the parent of the call's process, which ends all its descendants
hangs.py         tells the guard that a fork hangs
system_calls.py  shows the guard their files, locks and connections
uses.py          records those for inputs.py

In doubt, a value is unchecked, and the summary says why.
Nothing here may change, delay or fail a value, and nothing that a volunteer sends may exempt a function.
The one exception is the failure of a first call, which waits a moment for its note.
"""
