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

`pymw_worker.layers` is the other end. A layer of packages has the folders `lib` and `bin` (`Scripts` on
Windows), and one with a Python is laid out like the Python of an app version.

Two kinds of packages don't work in a layer, and must be built into the app version: on 32-bit systems, those
that need python3.dll or Linux's C++ library; and those that look for their data below `sys.prefix`, if they
run in a subprocess or together with conda's packages.

A stock server sends no tidying tasks, so its volunteers keep unpacked layers until their next task. If a
layer's archive is damaged on such a computer, the volunteer must reset the project.
"""
