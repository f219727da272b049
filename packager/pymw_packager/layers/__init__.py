"""Makes the environment of a task into layers: archives that a computer downloads and unpacks once.

    installed.py, stated.py   what the task wants: found in this Python, or read from a file
    importers.py              which packages the program's libraries have loaded
    conda_meta.py             which of this Python's packages conda has installed
    targets.py                what the project's app versions already have
    planner.py, plan.py       decide for each platform, and tell the user
    making.py, archives.py    get the wheels as `pymw-package --package` does, and pack them
    conda.py                  installs an environment of conda-forge instead
    store.py                  keeps layers in the user's cache

`pymw_worker.layers` is the other end.
"""
