"""Reads the settings of libraries in the program, and makes them in its tasks.

    decimal.getcontext().prec = 50
    def root(n):
        return decimal.Decimal(n).sqrt()
    master.submit(root, 2)         # a new process would compute 28 digits

The master reads settings with this package, and the task's process writes them with it. The master has other
threads, so a kind reads a library's table from a copy.

    table.py             the settings of well-known libraries. A NEW LIBRARY'S SETTING GOES THERE.
    place.py             the path that names a setting
    kinds.py             general ways to read and write one: an attribute, a pair of set and get functions
    standard_library.py  the ways for decimal, locale, warnings and others
    loggers.py           the way for logging
    scientific.py        the ways for numpy, pandas, matplotlib and others
    watch.py             tells quickly whether a setting has changed
    in_force.py          writes the settings for loading and for a call, and later restores the old ones

Stored bundles of earlier releases call `Settings(packed).put_all()` and `leave()`.
"""

from pymw_worker.task_process.library_settings import in_force, loggers

Settings = in_force.LibrarySettings
leave = in_force.process.leave
importing = in_force.process.importing
keep_changes = in_force.process.keep_changes
follow_handler = loggers.follow
holds_filters = in_force.process.holds_filters
