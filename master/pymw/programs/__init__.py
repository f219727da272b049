"""Packs functions for workers: their code, their variables, their modules, and the arguments of their calls.

A task returns the value that the call would return in the program, or PyMW says that it may not. Five rules
make that hold. Each has its folder, whose `__init__.py` shows a program that needs the rule:

1. graph/: a function, its arguments and the variables that they reach are sent as one graph of objects.
2. changes/: a task gets everything as it is at `submit`, and a doubt counts as a change.
3. own_modules/: the program's values win over those that a worker's import of its modules computes.
4. settings/: the settings of libraries are read as values, and set again in the worker.
5. notices.py and graph/differences.py: what cannot be guaranteed gets a warning.

Start reading at user_function.py, which `submit` calls. It asks bundle_cache.py for the function's *code
bundle*, the file that workers get (code_bundle.py). The cache builds one from a snapshot of the program
(graph/), and uses it again for as long as nothing in the snapshot has changed (changes/). map_bundles.py does
that for `map`, and command.py makes the bundles of external programs. pickles/, large_data/ and bundles/ have
the parts that all of these use.
"""
