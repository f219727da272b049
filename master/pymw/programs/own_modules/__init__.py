"""Rule 3: the program's own modules travel with its tasks, and the program's values win over an import's.

    import config                  # config.py says: STEPS = 10
    config.STEPS = 1000
    master.submit(lambda: config.STEPS)

A volunteer has no config.py, so it is sent. Importing it there gives 10, so the value 1000 is sent, too.

Which modules are the program's own:
    module_origin.py    whether a module belongs to the user, an installed package, Python or PyMW
    own_files.py        a quick estimate of the same, for the import hook
    by_value.py         the modules that no worker can import, such as __main__
What is sent of them:
    source_imports.py   finds the imports in source text and in code objects
    shipped_modules.py  follows these imports, and decides what to send and what to require
    unloaded.py         the modules that only a task imports, which lead to the program's values
    module_files.py     reads the files of a module or package
What a worker's import makes of them, so that graph/ can send the difference:
    import_hook.py      notices when the program imports one
    read_by_import.py   notes the data files that such an import opens
    imported.py         keeps a snapshot of the module as it was then

code_files.py adds the lines of these modules to the tracebacks that come back. open_files.py prepares the
files to which both the program and its workers write. import_precisions.py notes the precision under which
any package is imported.
"""
