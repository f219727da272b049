"""Notes what a call reads on its program's own disks, so that a run can compare it. It needs Python 3.

Only the processes of a run import this. pymw/runs/inputs.py saves and compares what it reports.

watch.py      follows tasks; start reading here
calls.py      puts together what one call depends on
observers.py  hears of Python's functions from task_api/watched_functions.py
uses.py       what one call has done to files, and which of that counts
sites.py      who asks for a file: the program's code, a library, or an import
kept.py       what a process has read for later calls too, as into a cache
arguments.py  the paths among a call's arguments
folders.py    those of them that are folders, and that compiled code has read
program_outputs.py  those of them that the program is writing
scope.py      the folders whose files count
job_report.py how a worker's job tells the program
many_files.py one entry for thousands of files, where that report is too small
states.py     the stamps and digests of files and listings; the master uses it, too
"""
