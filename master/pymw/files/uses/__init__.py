"""Reads a task's source to learn which paths it uses, and for what. None of the program's code runs.

    def convert(path, row):
        print(f"patient_{row['results']}")                  # a label and a key: no use
        text = Path("tables", row["name"]).read_text()      # reads tables/a.csv, given that row
        np.save(f"out/{path.stem}_{seed()}", parse(text))   # writes out/a_*

The source is evaluated with the real arguments and variables, but only texts and paths are computed. Both
sides of each branch count. What cannot be computed is a wildcard.

reading.py      the entry: the uses of a function, and of one of its calls
evaluation.py   statements, expressions, and calls of the program's own functions
library.py      what the functions of Python and of libraries do with a path
values.py       the values of an evaluation
sources.py      finds the source of a function
"""
