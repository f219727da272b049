"""Gives a failed task the public package that it has lacked, or says which option would send what it lacked.

    series.corr(other, method="spearman")       # pandas imports scipy only now, on the volunteer's computer

    reports.py     reads the names that a task reports as missing; they come from a stranger
    causes.py      finds out what these names are on this computer
    additions.py   decides which packages a function gets, and remembers them
    symptoms.py    tells whether the same error has returned after an addition
    local_objects.py   recognizes a need for another process of this computer, which no package mends
    notes.py       words what the user is told
    repairer.py    holds the task meanwhile, and lets the dispatcher try it again

A report can lead to one action only: a package that is proved to be public is added
(docs/owners/security.md). Everything else is text that stays on this computer.
"""
