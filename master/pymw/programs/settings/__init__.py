"""Rule 4: what the program has set in libraries holds in its tasks.

    numpy.seterr(divide="raise")                       # 1. a setting of a well-known library
    torch.set_default_dtype(torch.float64)             # 2. a setting that the program's text shows
    sqlite3.register_adapter(Point, str)               # 3. a registration
    db = sqlite3.connect("data.db")                    # 4. a handle
    master.submit(query)

Each of the four lines gets to the task in its own way:

1. Such settings are always read. The worker, which sets them again, has their table.
2. effects.py finds the assignments and calls in the text, and in_libraries.py the settings that they make.
3. registrations.py and plug_ins.py find the statements whose effect nothing can read. evidence.py tells real
   registrations from other work, by library_code.py. Tasks run them again, as statements.py prepares them.
4. handles.py finds the statement that opened a handle, which tasks also run again.

in_text.py collects 2 and 3 for the whole program, values.py reads the values of 1 to 3, and packing.py
pickles them for workers. early.py chooses those that unpickling needs, and import_order.py the imports that
get these. seeds.py finds the one setting that tasks do not get, and forked.py those that a library expects in
its own pool. left_by_calls.py finds those that one call may leave for the next, and whole_process.py those
that act even if a task does not import their module. time_zone.py reads the zone, which is a fact of the
bundle. program_text.py and blocks.py help the others to read the program's source.

A new library usually needs nothing, because 2 finds its settings. One that 2 misses goes into the table,
worker/pymw_worker/task_process/library_settings/table.py, whose docstring has the steps.
"""
