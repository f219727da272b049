"""Packs functions for workers: their code, their variables, their modules, and the arguments of their calls.

A task returns the program's value, or PyMW says that it may not. Five rules, each with its place:

1. graph/: function, arguments and the variables that they reach are one graph of objects.
2. changes/: a doubt counts as a change.
3. own_modules/: the program's values win over those that a worker's import of its modules computes.
4. settings/: settings of libraries are read as values.
5. notices.py: what cannot be guaranteed is said.

user_function.py applies them to each call, and code_bundle.py makes the file that workers get; command.py
does both for external programs. They use pickles/, large_data/ and bundles/.
"""
