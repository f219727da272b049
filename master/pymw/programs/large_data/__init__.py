"""Keeps a large array once for all tasks, instead of once for each.

    table = numpy.load("genotypes.npy")            # 2 GB
    for marker in markers:
        master.submit(associate, table, marker)

On this computer, all processes map one copy:
    mapped_data.py       pickles an array as a reference to its copy, and loads that in a task
    stored_data.py       makes the copies, and makes a new one when the program has changed its array
    data_file.py         the files that hold them
    array_memory.py      where the elements of an array are
    written_pages.py     asks Linux whether an array was written to, which is faster than comparing it
Volunteers download it once, whether it is in a variable, a closure, a partial or an argument:
    blobs.py             takes it out of a pickle, and names it by its contents
    lean_function.py     does that for a function, and takes the values of a partial out of its bundle
    blob_files.py        puts the blobs of a job into data files; interfaces/boinc/blobs.py stages these

pickles/tensors.py lets torch's tensors take the same ways.
shared_memory.py recognizes the arrays that the program itself shares with other processes.
"""
