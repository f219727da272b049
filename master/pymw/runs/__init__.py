"""Runs: a program with `run=` saves its tasks and results in a folder, and continues from there.

run.py         the dispatcher of a run; start reading here
inputs.py      saves what calls have read, and compares it at the next start
promise.py     says when the program may be stopped
left_calls.py  postpones or cancels the calls of loops that the program has left
collecting.py  saves a project's results without the program; collected.py hands them to the next start
"""
