"""The values of a group of variables as they were before a call, for task_changes.py."""

from pymw_worker.task_process.contents import ABSENT, OVERWRITTEN, Contents, kind_of_assignment

SMALL = 300  # elements of contents that are compared after every call

# A process has one copy of an imported module, so all functions share these. Both are by variable.
in_modules = {}  # the WatchedGroup
defined_in_modules = {}  # the same for those that calls have defined


class WatchedGroup(object):
    """The values of one group's variables, as they were before a call.

    Attributes:
        group: The group.
        bindings: For each variable: the function that reads it, its name, and its value.
        contents: The Contents of these values; None until they are noted.
        overwritten: The variables that a call has overwritten, and that stay so.
        has_kept_changes: Whether any change of a call has stayed.
        is_due: Whether contents whose changes stay are compared after the next call, however long that takes.
        unchecked_calls: How many calls have ended since such contents were last compared.
        last_size: The size of the contents when they were last noted.
    """

    def __init__(self, group, variables, is_imported, reads_large_arrays):
        self.group = group
        self.variables = variables
        self.is_imported = is_imported
        self.reads_large_arrays = reads_large_arrays
        self.bindings = []
        self.contents = None
        self.overwritten = set()
        self.has_kept_changes = False
        self.is_due = True
        self.unchecked_calls = 0
        self.last_size = 0

    def note(self, state, own_modules, has_time, is_rough):
        """Note the values, and their contents unless these are known, or keep changing and take too long."""
        old_ids = [id(value) for _, _, value in self.bindings]
        readers = map(state.reader_of, self.variables)
        self.bindings = [(read, name, read(name, ABSENT)) for read, name in readers]
        values = [value for _, _, value in self.bindings]
        if list(map(id, values)) != old_ids:
            self.contents = None
        may_wait = self.has_kept_changes and self.last_size > SMALL and not (has_time or self.is_due)
        if self.contents is None and not may_wait:
            names = map(state.name_in_code, self.variables)
            self.contents = Contents(zip(names, values), own_modules, self.reads_large_arrays, is_rough)
            self.last_size = self.contents.size
            self.unchecked_calls = 0

    def forget(self):
        """Take note that the variables have got the program's values."""
        self.bindings = []
        self.contents = None
        self.overwritten.clear()
        self.has_kept_changes = False

    def assignments(self, state, caches):
        """Return a pair of the variable and the kind of change for each that has another value now."""
        changes = []
        for variable, (read, name, value) in zip(self.variables, self.bindings):
            if read(name, ABSENT) is not value:
                changes.append((variable, kind_of_assignment(state.name_in_code(variable), value, caches)))
        return changes

    def changed_contents(self, caches):
        """Return such pairs for the changes inside the values. Doubt counts as a change."""
        try:
            kinds = self.contents.changes(caches)
        except Exception:
            kinds = [OVERWRITTEN]
        return [(variable, kind) for kind in kinds for variable in self.variables]

    def loaded_variables(self):
        """Return the variables that had a value before the last call."""
        pairs = zip(self.variables, self.bindings)
        return [variable for variable, (_, _, value) in pairs if value is not ABSENT]


def of(state, number, variables, reads_large_arrays):
    """Return the WatchedGroup for a group of a program_state.State."""
    is_imported = any([variable[0] in state.imported_names for variable in variables])
    watched = WatchedGroup(state.groups[number], variables, is_imported, reads_large_arrays)
    if not is_imported:
        return watched
    known = in_modules.get(variables[0])
    if known is not None and known.variables == variables:
        if reads_large_arrays and not known.reads_large_arrays:
            known.reads_large_arrays = True
            known.contents = None
        return known
    for variable in variables:
        if variable in in_modules:  # another function has it in another group
            watched.overwritten.update(in_modules[variable].overwritten.intersection([variable]))
        in_modules[variable] = watched
    return watched
