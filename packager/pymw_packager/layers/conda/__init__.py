"""Makes a conda environment into one layer, which takes the place of the task's Python.

    request.py    what is asked of conda-forge
    records.py    what conda has installed here
    solving.py    chooses the archives for a platform
    layer.py      lays out their files, as conda would on that platform

Nothing is installed on this computer, so it needs neither that platform's tools nor symbolic links.
"""
