"""Takes the output files of a task, and its report of what it has asked and done.

    implied_outputs.py  turns the places that a call names for writing into outputs, with files=True
    file_report.py      reads the task's report, which pymw_worker/files/file_watch.py writes
    output_files.py     keeps the outputs of each task in a separate folder
    in_place.py         puts outputs into the program's folder, and never loses a file that is there
    withheld.py         recognizes the outputs that a tool would run
    differences.py      compares the report with this computer, and names each difference
    shared_files.py     warns if a call has read a file that another call changes meanwhile
    file_hints.py       adds the line to paste to the error of a task that has lacked a file
    wanted_files.py     tells whether the program itself names a file that a task has asked for
    naming.py           says which files a warning is about

All of it may come from a stranger. A report never causes anything to be sent or removed.
"""
