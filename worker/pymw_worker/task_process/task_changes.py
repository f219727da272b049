"""Lets each call start from the program's variables, whatever earlier calls in this process have changed.

    total = 0
    def add():
        global total; total += 5
        return total
    master.submit(add)
    total = 0; master.submit(add)      # must return 5, even in the same process

After each call the variables are compared with what they were, and changed ones are loaded again before the
next call. Some changes stay instead, as the manual promises:

* those in imported modules, of which a process has one copy for all functions;
* all changes, once a call has filled a cache. Undoing only the others would break code that assigns several
  variables when it loads a model.

A call that may read a value which has been overwritten and stays reports that, and the master warns. The
master chooses what to watch (pymw/programs/graph/changed_by_tasks.py).

The master sends this file to workers that have another VERSION of it, or none. So it may use only what all
workers have.
"""

import time

from pymw_worker.task_process import call_checks
from pymw_worker.task_process.contents import ABSENT, ADDED, FILLED, OVERWRITTEN, Contents, kind_of_assignment

VERSION = 1

_SMALL = 300  # elements of contents that are compared after every call
_SHARE_OF_TIME = 0.03  # for comparing larger ones

_in_modules = {}  # the _WatchedGroup of each variable of an imported module; all functions share these


class Plan(object):
    """What the master has decided for one function. Stored bundles have these arguments, in this order.

    Args:
        groups: For each group to watch: its number in the State, its variables to watch, and whether it maps
            large arrays.
        reloaded: The numbers of the groups that are loaded for each call, which is quicker than comparing.
        caches: The names of the variables and attributes that the task's code uses as caches.
        restores: Whether changes of the variables that are sent by value are undone.
        reported: The variables of which the master warns if they were overwritten.
        assigns: Whether the task's code assigns any global or attribute.
    """

    def __init__(self, groups, reloaded, caches, restores, reported, assigns):
        self.groups = groups
        self.reloaded = reloaded
        self.caches = frozenset(caches)
        self.restores = restores
        self.reported = frozenset(reported)
        self.assigns = assigns


class _WatchedGroup(object):
    """The values of one group's variables, as they were before a call.

    Attributes:
        group: The group.
        bindings: For each variable: the function that reads it, its name, and its value.
        contents: The Contents of these values; None until they are noted.
        overwritten: The variables that a call has overwritten, and that stay so.
        has_kept_changes: Whether any change of a call has stayed.
        is_due: Whether the contents are compared after the next call, however long that takes.
        is_unsure: Whether a call has gone unchecked since they were last compared.
    """

    def __init__(self, group, variables, is_imported, is_mapped):
        self.group = group
        self.variables = variables
        self.is_imported = is_imported
        self.is_mapped = is_mapped
        self.bindings = []
        self.contents = None
        self.overwritten = set()
        self.has_kept_changes = False
        self.is_due = True
        self.is_unsure = False

    def note(self, state, own_modules):
        """Note the values, and their contents unless these are known."""
        old_ids = [id(value) for _, _, value in self.bindings]
        readers = map(state.reader_of, self.variables)
        self.bindings = [(read, name, read(name, ABSENT)) for read, name in readers]
        values = [value for _, _, value in self.bindings]
        if self.contents is None or list(map(id, values)) != old_ids:
            names = map(state.name_in_code, self.variables)
            self.contents = Contents(zip(names, values), own_modules, not self.is_mapped)
            self.is_unsure = False

    def forget(self):
        """Take note that the variables have got the program's values."""
        self.bindings = []
        self.contents = None
        self.overwritten.clear()
        self.has_kept_changes = False


class TaskChanges(object):
    """Watches the variables of one program_state.State."""

    def __init__(self, state, plan):
        self._state = state
        self._plan = plan
        self._restores = plan.restores
        self._unreported = set(plan.reported)
        self._own_modules = frozenset(list(state.homes) + list(state.imported_names))
        self._watched = [self._watched_group(*arguments) for arguments in plan.groups]
        self._by_variable = dict([(name, watched) for watched in self._watched for name in watched.variables])
        self._reloaded = [state.groups[number] for number in plan.reloaded]
        self._stale = set()  # the groups to load before the next call
        self._is_noted = False  # whether the following lists are up to date
        self._bindings = []
        self._mutable = []
        self._namespaces = []  # of modules, classes and functions, to which a task may add names
        self._lengths = []
        self._name_count = 0
        self._running = []  # has an entry for each call in progress: some executors use threads
        self._began = time.time()
        self._seconds = 0.0

    def _watched_group(self, number, variables, is_mapped):
        is_imported = any([variable[0] in self._state.imported_names for variable in variables])
        watched = _WatchedGroup(self._state.groups[number], variables, is_imported, is_mapped)
        if not is_imported:
            return watched
        known = _in_modules.get(variables[0])
        if known is not None and known.variables == variables:
            return known
        for variable in variables:
            if variable in _in_modules:  # another function has it in another group
                watched.overwritten.update(_in_modules[variable].overwritten.intersection([variable]))
            _in_modules[variable] = watched
        return watched

    def note_entry(self):
        """Take note that other functions may have run since the last call."""
        self._is_noted = False

    def note_assignment(self, variables):
        """Take note that variables have got the program's values, perhaps with a call's arguments."""
        for variable in variables:
            if variable in self._by_variable:
                self._by_variable[variable].forget()
                self._is_noted = False
        for group in list(self._stale):
            if group.variables[0] in variables:
                self._stale.remove(group)

    def before_call(self):
        """Undo the last call's changes, and report those that stay."""
        self._running.append(None)
        if len(self._running) > 1:  # the other call needs its changes
            self._restores = False
        elif self._stale or not self._is_noted:
            self._guarded(self._prepare)

    def after_call(self):
        """Find out what the call has changed."""
        if len(self._running) == 1:
            self._guarded(self._compare)
        self._running.pop()

    def _guarded(self, step):
        """Take a step. It must not fail the task, and doubt counts as a change."""
        try:
            step()
        except Exception:
            self._report(self._plan.reported)

    def _prepare(self):
        while self._stale:
            self._state.load(self._stale.pop())
        began = time.time()
        noted = []
        for watched in self._watched:
            try:
                watched.note(self._state, self._own_modules)
            except LookupError:  # this computer cannot import the module
                continue
            noted.append(watched)
            self._report(watched.overwritten)
        self._bindings = [binding for watched in noted for binding in watched.bindings]
        self._mutable = [watched for watched in noted if watched.contents.size]
        if self._plan.assigns and self._restores:
            self._namespaces = list(self._state.homes.values()) + list(map(vars, self._state.named.values()))
            self._lengths = list(map(len, self._namespaces))
            self._name_count = self._count_names()
        self._is_noted = True
        self._seconds += time.time() - began

    def _compare(self):
        changes = {}  # by _WatchedGroup: pairs of a variable and a kind of change
        for read, name, value in self._bindings:
            if read(name, ABSENT) is not value:
                self._add_assignments(changes)
                break
        for watched in self._mutable:
            for kind in self._changes_of_contents(watched):
                changes.setdefault(watched, []).extend([(variable, kind) for variable in watched.variables])
        has_new_names = self._namespaces and list(map(len, self._namespaces)) != self._lengths
        if changes or has_new_names or self._reloaded:
            self._decide(changes)

    def _add_assignments(self, changes):
        for watched in self._watched:
            for variable, (read, name, value) in zip(watched.variables, watched.bindings):
                if read(name, ABSENT) is not value:
                    kind = kind_of_assignment(self._state.name_in_code(variable), value, self._plan.caches)
                    changes.setdefault(watched, []).append((variable, kind))

    def _changes_of_contents(self, watched):
        """Compare the contents; large ones only while that takes little of the time, or calls change them."""
        if watched.contents.size <= _SMALL:
            return watched.contents.changes(self._plan.caches)
        began = time.time()
        if not watched.is_due and self._seconds > _SHARE_OF_TIME * (began - self._began):
            watched.is_unsure = True
            return ()
        kinds = watched.contents.changes(self._plan.caches)
        if watched.is_unsure and OVERWRITTEN in kinds:  # calls may have read the change meanwhile
            self._report(watched.variables)
        watched.is_due = watched.is_unsure = False
        self._seconds += time.time() - began
        return kinds

    def _decide(self, changes):
        """Let each change stay, or be undone before the next call."""
        filled = [watched for watched in changes if FILLED in [kind for _, kind in changes[watched]]]
        has_own_cache = self._has_cached_values() or [each for each in filled if not each.is_imported]
        if has_own_cache or (self._namespaces and self._count_names() > self._name_count):
            self._restores = False
            self._namespaces = self._reloaded = []
        self._stale.update(self._reloaded)
        self._is_noted = False
        for watched in changes:
            watched.contents = None
            if self._restores and not watched.is_imported:
                self._stale.add(watched.group)
                watched.is_due = True
                continue
            for variable, kind in changes[watched]:
                if kind == OVERWRITTEN or (kind == ADDED and not (filled or has_own_cache)):
                    watched.overwritten.add(variable)
            if watched.has_kept_changes:  # as by `counts[word] = counts.get(word, 0) + 1`
                self._report(watched.overwritten)
            watched.has_kept_changes = True
        if not (self._restores or self._plan.reported):  # nothing is left to do
            self._watched = []

    def _has_cached_values(self):
        """Return whether a functools.cache has values: its function does not run again."""
        functions = [obj for obj in self._state.named.values() if hasattr(type(obj), "cache_info")]
        return any([function.cache_info().currsize for function in functions])

    def _count_names(self):
        """Count the globals and attributes. One that a call adds is a cache: the program lacks it."""
        return len([name for namespace in self._namespaces for name in namespace if name[:2] != "__"])

    def _report(self, variables):
        for variable in self._unreported.intersection(variables):
            self._unreported.discard(variable)
            call_checks.report(call_checks.OVERWRITTEN_VALUE, self._state.describe(variable))


def note_assignment(variables):
    """Take note that variables have got the program's values, for whichever function."""
    for variable in variables:
        if variable in _in_modules:
            _in_modules[variable].forget()


def with_plan(state, plan):
    """Let a program_state.State watch its variables, and return it. The function's pickle calls this."""
    state.changes = TaskChanges(state, plan)
    return state
