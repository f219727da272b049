"""Files, forks, Ctrl-C and the end of a program: what depends on the operating system.

doubts.py         every warning that a value or a file may be wrong
unread.py         reports the failures that the program never reads
shared_tables.py  reads what other threads may change meanwhile
claims.py         keeps a second computer from the database of a run or a project

Locks, temporary folders, the hashes of files and the user's cache are in pymw_packager, which needs them too.
"""
