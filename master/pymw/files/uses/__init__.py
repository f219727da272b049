"""Reads a task's source to learn which paths it uses, and for what. None of the program's code runs.

    def convert(path, row):
        print(f"patient_{row['results']}")                  # a label and a key: no use
        text = Path("tables", row["name"]).read_text()      # reads tables/a.csv, given that row
        if looks_odd(text):
            text += open("errata.txt").read()               # may read errata.txt: a guess
        np.save(f"out/{path.stem}_{seed()}", parse(text))   # writes out/a_*

The source is evaluated with the real arguments and variables, but only texts, paths, numbers and conditions
on these are computed. What cannot be computed is a wildcard, and whatever depends on it is in doubt.

**This package is frozen.** It decides what is published, so one person must be able to read all of it. It
gets no further knowledge of Python or of libraries, and changes only where it sends too much or is wrong. If
it misses a file, the task fails or warns with the line to paste, and that is the remedy.

Each module builds only on those below it:

reading.py      the entry: the uses of a function, and of one of its calls
evaluation.py   calls of the program's own functions
loops.py        loops and comprehensions
statements.py   the other statements, and the doubt that branches leave
expressions.py  expressions and conditions
lookups.py      variables, attributes and items
library.py      what the functions of Python and of libraries do with a path
listings.py     what os.listdir, glob and their like return
containers.py   what the task has put into objects, and the elements of lists and dictionaries
operators.py    arithmetic, comparisons and formatted strings
record.py       the uses that have been found
values.py       the values of an evaluation
sources.py      finds the source of a function
"""
