"""Makes the environment of a task into layers: archives that a computer downloads and unpacks once.

The installed environment is the lock file. Five rules follow from that:

    1. A package is its files.                    distributions.py, added_files.py
    2. Nothing is resolved again.                 choosing.py; resolving.py gets only what is not installed
    3. Public is proved.                          releases.py, public_index.py; ../private_files.py
    4. Complete, or not sent.                     planner.py
    5. A stated file is followed whole.           stated/

The way of a task through them:

    needs.py, stated/     what the task wants (wanted.py), found in this Python or read from a file
    reported.py           whether a package that a task has reported missing may be added
    targets.py            what the project's app versions already have
    choosing.py           for each platform, where each package comes from
    archives.py, xz.py    pack the packages; conda/ and pythons.py make the layer with a Python
    planner.py, plan.py   which platforms get the task, and what the user is told
    store.py, workshop.py keep layers in the user's cache

`pymw_worker.layers` is the other end.
"""
