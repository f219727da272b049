"""The option `files=True`: each call gets the files that it names.

    MASK = "mask.png"
    def measure(path):
        return area(imread(path), imread(MASK))
    master.map(measure, glob("photos/*.jpg"))

The function names mask.png, which goes into its code bundle. Each call names one photo, which goes with that
call's job. Only the program decides this: nothing that a worker reports ever sends a file.

strings.py    the strings of a function and of a call
search.py     the files that these strings name
companions.py the files that libraries read together with these
parcels.py    how the files of a call travel

dispatching/named_files.py does these steps for each task.
"""
