"""Lets each call start from the program's variables, whatever earlier calls in this process have changed.

    total = 0
    def add():
        global total; total += 5
        return total
    master.submit(add)
    total = 0; master.submit(add)      # must return 5, even in the same process

Nothing predicts what a call changes. After each call the variables are compared with what they were, and
changed ones are loaded again before the next call. Short calls may share one comparison of large contents,
and are repeated if it finds a change (waiting.py). A global or attribute that a call defines is a variable
too, whose value in the program is ABSENT. So is a large called object, such as a partial with a table.

Some changes stay instead, as the manual promises:

* those in imported modules, of which a process has one copy for all functions;
* all changes, once a call has filled a cache. Undoing only the others would break code that assigns several
  variables when it loads a model.

A call that may read a value which has been overwritten and stays reports that, and the master warns. Large
contents of that kind are compared as often as time allows, and when a series of calls ends. The master
chooses what to watch (pymw/programs/graph/changed_by_tasks.py). In the place of a pool, changes are meant to
stay, and it is the other processes that differ: pool_state.py then gets the variables.
"""

import sys
import time
import types

from pymw_worker import old_paths
from pymw_worker.task_api import series
from pymw_worker.task_process import call_checks, contents, old_copies, watched_groups
from pymw_worker.task_process.contents import ABSENT, ADDED, FILLED, OVERWRITTEN
from pymw_worker.task_process.process_state import ProcessState
from pymw_worker.task_process.watched_groups import SMALL, WatchedGroup

MOST_COPIED = 1 << 14  # bytes of a called object that is loaded for each call, instead of being compared

# For contents whose changes stay:
_SHARE_OF_TIME = 0.03  # for comparing large ones
_MODERATE = 100000  # elements of those that are compared again right after their first change
_HUGE = 1000000  # elements of those that get only that share, even at the end of a series

_assignments = [0]  # how often variables have got the program's values, for whichever function

begin_series = end_series = old_paths.mark_series


class Plan(object):
    """What the master has decided for one function. Stored bundles have these arguments, in this order.

    Args:
        groups: For each group to watch: its number in the State, its variables to watch, and whether its
            large arrays are compared.
        mapped: The numbers of those that load quickly, because they only map their large arrays.
        caches: The names of the variables and attributes that the task's code uses as caches.
        restores: Whether changes of the variables that are sent by value are undone.
        reported: The variables of which the master warns if they were overwritten.
        owners: For each module, class and function in which a call may define names: its module's name, its
            path, and whether the master warns of these names.
        read_names: The names whose earlier values a call may read.
        restores_process: Whether the environment variables and the current directory are restored.
        called: If a call could change the called object: the number of its group, the variables to watch
            instead of copying it, or none if it must be copied, and whether it is known to be large.
        copy_sizes: For each group that may be loaded again: its number, and the bytes of a copy.
        guarded_groups: Further `groups`, of imported modules. They are watched only if calls may be dropped,
            whose changes must not stay.
        guarded_owners: The same for `owners`.
    """

    def __init__(
        self,
        groups,
        mapped,
        caches,
        restores,
        reported,
        owners,
        read_names,
        restores_process,
        called,
        copy_sizes,
        guarded_groups,
        guarded_owners,
    ):
        self.groups = groups
        self.mapped = mapped
        self.caches = frozenset(caches)
        self.restores = restores
        self.reported = frozenset(reported)
        self.owners = owners
        self.read_names = frozenset(read_names)
        self.restores_process = restores_process
        self.called = called
        self.copy_sizes = copy_sizes
        self.guarded_groups = guarded_groups
        self.guarded_owners = guarded_owners


class TaskChanges(object):
    """Watches the variables of one program_state.State."""

    def __init__(self, state, plan):
        self._state = state
        self._plan = plan
        self._restores = plan.restores
        self._unreported = set(plan.reported)
        self._own_modules = frozenset(list(state.homes) + list(state.imported_names))
        # Elsewhere, a comparison would have to read their arrays.
        reloaded = plan.mapped if plan.mapped and not contents.can_see_written_pages() else ()
        self._reloaded = [state.groups[number] for number in reloaded]
        self._watched = []
        for number, variables, reads_large_arrays in plan.groups:
            reads_large_arrays = reads_large_arrays and number not in reloaded
            self._watched.append(watched_groups.of(state, number, variables, reads_large_arrays))
        self._by_variable = dict([(name, watched) for watched in self._watched for name in watched.variables])
        self._called = None  # its WatchedGroup, while it is compared instead of being copied
        self._may_compare_called = bool(plan.called and plan.called[1])
        self._stale = set()  # the groups to load before the next call
        self._is_noted = False  # whether the following lists are up to date
        self._bindings = []
        self._small, self._large, self._large_kept = [], [], []  # the WatchedGroups with contents
        self._unchanged = ()  # the large ones, unless the last call has changed one and counts
        self._wanted_owners = list(plan.owners)
        self._owners = []  # those of them that this process has
        self._namespaces = []  # their dictionaries
        self._names = []  # in these, before the call
        self._lengths = []  # of these
        self._earlier_assignments = 0
        self._running = []  # has an entry for each call in progress: some executors use threads
        self._process = None  # its ProcessState before the call
        self._cached_functions = [obj for obj in state.named.values() if hasattr(type(obj), "cache_info")]
        self._cached_by_initializer = 0  # values of functools.cache
        self._waiting = None  # until there are large contents
        self._only_for_waiting = []  # the WatchedGroups of the plan's guarded groups
        self._module_caches = None  # a ModuleCaches, once calls may wait
        self._began = time.time()
        self._seconds = 0.0  # for contents whose changes stay
        self._old_copies = {}  # by group
        for number, size in plan.copy_sizes:
            self._old_copies[state.groups[number]] = old_copies.OldCopies(size)

    def note_entry(self):
        """Take note that other functions may have run since the last call."""
        self._is_noted = False
        if self._waiting is not None:
            self._waiting.note_entry()

    def note_assignment(self, variables):
        """Take note that variables have got the program's values, perhaps with a call's arguments."""
        for watched in [self._by_variable[each] for each in variables if each in self._by_variable]:
            if watched in self._large:  # its old contents are the evidence for the calls that wait
                self._waiting.confirm_early()
            watched.forget()
            self._is_noted = False
        for group in list(self._stale):
            if group.variables[0] in variables:
                self._stale.remove(group)

    def note_initialization(self):
        """Take note that a pool's initializer has run in the present call. Its changes are the new start."""
        self._guarded(self._start_again)

    def _start_again(self):
        self._watch_new_names()
        for watched in self._watched:
            if watched is not self._called:
                watched.forget()
        self._cached_by_initializer = self._count_cached_values()
        self._prepare()

    def variables(self):
        """Return the variables that are watched."""
        noted = [watched for watched in self._watched if watched.bindings and watched is not self._called]
        return [variable for watched in noted for variable in watched.variables]

    # Before a call.

    def before_call(self):
        """Undo the last call's changes, and report those that stay. Raises if a freed copy is lost."""
        if self._may_compare_called:
            self._choose_for_called_object()
        if self._stale and not self._running and old_copies.has_process_to_itself():
            self._replace_large_copies()
        self._running.append(None)
        self._unchanged = ()
        if len(self._running) > 1:  # the other call needs its changes
            self._restores = self._is_noted = False
        elif self._stale or not self._is_noted:
            self._guarded(self._prepare)
        elif list(map(len, self._namespaces)) != self._lengths:  # the call's arguments have defined names
            self._note_names()

    def _choose_for_called_object(self):
        """Begin to compare the called object if it is large. A job may bring another one than the last."""
        number, variables, is_large = self._plan.called
        group = self._state.groups[number]
        if self._running or not old_copies.has_process_to_itself():  # each thread needs its own copy
            self._copy_called_object()
        elif not (is_large or max(len(group.data), group.bound_bytes) > MOST_COPIED):
            self._may_compare_called = self._called is not None or group.bound_bytes > 0
        elif self._called is None:
            self._called = WatchedGroup(group, variables, False, True)
            self._watched.append(self._called)
            self._by_variable.update(dict.fromkeys(variables, self._called))
            self._is_noted = False

    def _copy_called_object(self):
        """Let the State load the called object for each call from now on: comparing it would be in vain."""
        called, self._called, self._may_compare_called = self._called, None, False
        if called is not None:
            self._watched.remove(called)
            for variable in called.variables:
                del self._by_variable[variable]
            self._is_noted = False

    def keeps_called_object(self, is_carried):
        """Return whether the State's called object is fit for this call. If not, free it if it is large."""
        if is_carried:
            self._copy_called_object()
        elif self._called is None:
            group = self._state.groups[self._plan.called[0]]
            copies = self._old_copies[group]
            is_alone = len(self._running) == 1 and old_copies.has_process_to_itself()
            if is_alone and copies.add_one(group.bound_bytes):
                copies.free(self._state, group, group.variables)
                copies.note_replacement()
        return self._called is not None

    def _replace_large_copies(self):
        """Load the large stale groups, each after its old copy is freed."""
        for group in list(self._stale):
            if group not in self._old_copies or not self._old_copies[group].add_one():
                continue
            of_group = [watched for watched in self._watched if watched.group is group]
            variables = [variable for watched in of_group for variable in watched.loaded_variables()]
            if variables:
                group.is_required = True  # no call may run with the emptied variables
                self._bindings = []
                self._old_copies[group].free(self._state, group, variables)
                self._stale.add(group)  # until the loading has succeeded
            self._state.load(group)
            self._stale.discard(group)
            self._old_copies[group].free_replaced()
            self._old_copies[group].note_replacement()

    def _prepare(self):
        while self._stale:
            self._state.load(self._stale.pop())
        began = time.time()
        self._find_namespaces()
        noted = []
        for watched in self._watched:
            is_rough = self._is_of_pool(watched) or watched in self._only_for_waiting
            try:
                watched.note(self._state, self._own_modules, self._has_time(), is_rough)
            except LookupError:  # this computer cannot import the module
                continue
            noted.append(watched)
            self._report(watched.overwritten)
        self._bindings = [binding for watched in noted for binding in watched.bindings]
        with_contents = [watched for watched in noted if watched.contents is not None]
        self._sort_by_size(with_contents)
        self._is_noted = len(with_contents) == len(noted)
        self._seconds += time.time() - began
        if self._large and self._waiting is None:
            self._allow_waiting()
            self._prepare()

    def _sort_by_size(self, groups):
        self._small = [watched for watched in groups if 0 < watched.contents.size <= SMALL]
        large = [watched for watched in groups if watched.contents.size > SMALL]
        self._large = list(filter(self._is_undone, large))
        self._large_kept = [watched for watched in large if watched not in self._large]

    def _allow_waiting(self):
        """Let calls share a comparison, and watch all that `_start_over` must undo."""
        from pymw_worker.task_process.module_caches import ModuleCaches  # few functions need these
        from pymw_worker.task_process.waiting import Waiting

        modules = [sys.modules.get(name) for name in self._state.imported_names]
        namespaces = list(self._state.homes.values()) + [getattr(each, "__dict__", {}) for each in modules]
        self._waiting = Waiting(self._changes_of_large, self._start_over, self._report_final, namespaces)
        self._module_caches = ModuleCaches(self._state.imported_names)
        if not self._restores:  # only a called object is compared, after each call
            return
        self._wanted_owners.extend(self._plan.guarded_owners)
        for number, variables, reads_large_arrays in self._plan.guarded_groups:
            watched = watched_groups.of(self._state, number, variables, reads_large_arrays)
            self._watched.append(watched)
            self._only_for_waiting.append(watched)
            self._by_variable.update(dict.fromkeys(variables, watched))

    def _is_undone(self, watched):
        return watched is self._called or (self._restores and not watched.is_imported)

    def _is_of_pool(self, watched):
        """Return whether a group is watched only because a replaced pool would carry its changes on."""
        is_kept = watched.is_imported or not (self._plan.restores or watched is self._called)
        return self._state.pool is not None and is_kept

    def _find_namespaces(self):
        """Find where calls may define names, and watch those that other functions have defined."""
        self._owners, self._namespaces = [], []
        for module_name, path, is_reported in self._wanted_owners:
            try:
                self._namespaces.append(self._state.namespace_of(module_name, path))
            except (LookupError, AttributeError):  # its module cannot be imported here, or it was not sent
                continue
            self._owners.append((module_name, path, is_reported))
            for variable, watched in watched_groups.defined_in_modules.items():
                if variable[:2] == (module_name, path) and variable not in self._by_variable:
                    self._watch_definition(watched, is_reported)
        self._note_names()

    def _note_names(self):
        self._names = list(map(set, self._namespaces))
        self._lengths = list(map(len, self._names))

    def _watch_definition(self, watched, is_reported):
        (variable,) = watched.variables
        self._watched.append(watched)
        self._by_variable[variable] = watched
        if is_reported and variable[2] in self._plan.read_names:
            self._unreported.add(variable)

    def note_process(self):
        """Note what a call can change in the process, now that it has its function and the settings.

        Returns the Waiting that must observe the call; None for none.
        """
        self._earlier_assignments = _assignments[0]
        if self._plan.restores_process and self._restores:
            try:
                self._process = ProcessState()
            except OSError:  # the directory has been removed
                pass
        return self._waiting if self._large and self._restores else None

    # After a call.

    def after_call(self):
        """Find out what the call has changed."""
        if len(self._running) == 1:
            self._guarded(self._compare)
            if self._process is not None and self._restores:
                process, self._process = self._process, None
                self._guarded(process.restore)
        self._running.pop()

    def is_unchanged(self, array):
        """Return True if the last call has not written to an array, or will be repeated if it has."""
        all_contents = [watched.contents for watched in self._unchanged if watched.contents is not None]
        return bool([each for each in all_contents if id(array) in each.arrays])

    def after_series(self):
        """Compare the contents whose changes stay, which the last calls have left unchecked."""
        if not self._running:
            self._guarded(self._compare_unchecked)

    def _guarded(self, step):
        """Take a step. It must not fail the task, and doubt counts as a change."""
        try:
            step()
        except Exception:
            self._report(self._plan.reported.union(self.variables()))

    def _compare(self):
        changes = {}  # by WatchedGroup: pairs of a variable and a kind of change
        has_other_names = list(map(len, self._namespaces)) != self._lengths
        for read, name, value in self._bindings:
            has_other_names = has_other_names or read(name, ABSENT) is not value
        if has_other_names:
            self._watch_new_names()
            for watched in self._watched:
                _add(changes, watched, watched.assignments(self._state, self._plan.caches))
        if self._small:
            self._add_changed_contents(self._small, changes)
        if self._large:
            of_large = self._waiting.end_call(self._may_wait(changes))
            if of_large is None:  # `_start_over` follows
                return
            self._unchanged = () if of_large else self._large
            for watched in of_large:
                _add(changes, watched, of_large[watched])
        for watched in self._large_kept:
            self._compare_kept(watched, changes)
        if changes or self._reloaded or (self._large and self._restores and self._has_cached_values()):
            self._decide(changes)

    def _watch_new_names(self):
        """Watch the names that the call has defined."""
        for owner, namespace, names in zip(self._owners, self._namespaces, self._names):
            module_name, path, is_reported = owner
            for name in set(namespace) - names:
                variable = module_name, path, name
                is_of_python = name[:2] == "__" or issubclass(type(namespace[name]), types.ModuleType)
                if not (is_of_python or variable in self._by_variable or self._is_of_other_thread(path)):
                    self._watch_new_name(variable, namespace, is_reported)
        self._note_names()

    def _is_of_other_thread(self, path):
        """Return whether another function's State may have given a class a new attribute during the call."""
        is_shared = path and not old_copies.has_process_to_itself()
        return is_shared and _assignments[0] != self._earlier_assignments

    def _watch_new_name(self, variable, namespace, is_reported):
        module_name, _, name = variable
        is_imported = module_name in self._state.imported_names
        watched = WatchedGroup(self._state.group_to_delete(variable), (variable,), is_imported, True)
        watched.bindings = [(namespace.get, name, ABSENT)]
        self._bindings.extend(watched.bindings)
        self._watch_definition(watched, is_reported)
        if is_imported:
            watched_groups.in_modules[variable] = watched_groups.defined_in_modules[variable] = watched

    def _add_changed_contents(self, groups, changes):
        for watched in groups:
            if watched.contents is not None:
                _add(changes, watched, watched.changed_contents(self._plan.caches))

    def _changes_of_large(self):
        changes = {}
        self._add_changed_contents(self._large, changes)
        if not changes:
            self._module_caches.note()
        return changes

    def _may_wait(self, changes):
        """Return whether later calls could be repeated after these changes: none of them may stay."""
        for watched in changes:
            if watched.is_imported or watched in self._large or _fills_cache(changes[watched]):
                return False
        return self._restores and not self._has_cached_values()

    def _start_over(self):
        """Undo all that the calls since the last comparison may have done with a changed variable."""
        self._copy_called_object()
        for watched in self._watched:
            if not watched.is_imported or self._may_have_changed(watched):
                self._undo(watched)
        for function in self._cached_functions:  # they were empty before these calls
            function.cache_clear()
        self._module_caches.clear_changed()
        _forget_shown_warnings()

    def _may_have_changed(self, watched):
        if watched.contents is None:
            return bool(watched.bindings)
        caches = self._plan.caches
        return bool(watched.assignments(self._state, caches) or watched.changed_contents(caches))

    def _compare_kept(self, watched, changes):
        """Compare large contents whose changes stay, if there is time or their series ends."""
        if watched.contents is None:
            return
        watched.unchecked_calls += 1
        if not (watched.is_due or self._has_time()):
            if watched.contents.size > _HUGE or series.postpone(self):
                return
        self._add_kept_changes(watched, changes)

    def _compare_unchecked(self):
        changes = {}
        for watched in self._large_kept:
            if watched.unchecked_calls and watched.contents is not None and watched.contents.size <= _HUGE:
                self._add_kept_changes(watched, changes)
        if changes:
            self._decide(changes)

    def _has_time(self):
        return self._seconds <= _SHARE_OF_TIME * (time.time() - self._began)

    def _add_kept_changes(self, watched, changes):
        began = time.time()
        found = watched.changed_contents(self._plan.caches)
        _add(changes, watched, found)
        if watched.unchecked_calls > 1:  # calls may have read the change meanwhile
            self._report([variable for variable, kind in found if kind != FILLED])
        watched.is_due = False
        watched.unchecked_calls = 0
        seconds = time.time() - began
        self._seconds += seconds
        series.count_comparison(seconds)

    def _decide(self, changes):
        """Let each change stay, or be undone before the next call."""
        if self._called in changes:  # it never keeps a change, not even a cache
            del changes[self._called]
            self._copy_called_object()
        filled = [watched for watched in changes if _fills_cache(changes[watched])]
        has_own_cache = self._has_cached_values() or [each for each in filled if not each.is_imported]
        if has_own_cache:
            self._restores = False
            self._reloaded = []
        self._stale.update(self._reloaded)
        self._is_noted = False
        for watched in changes:
            if self._is_undone(watched):
                self._undo(watched)
            else:
                self._keep(watched, changes[watched], bool(filled or has_own_cache))
        if not (self._restores or self._plan.reported or self._state.pool or self._called):
            if not [owner for owner in self._owners if owner[2]]:
                self._watched = []  # nothing is left to do

    def _undo(self, watched):
        watched.contents = None
        self._stale.add(watched.group)
        self._state.disown(watched.group)

    def _keep(self, watched, changes, is_caching):
        """Let a group's changes stay. Beside a cache, an added value counts as a part of that cache."""
        watched.contents = None
        for variable, kind in changes:
            if kind == OVERWRITTEN or (kind == ADDED and not is_caching):
                watched.overwritten.add(variable)
        if watched.has_kept_changes:  # as by `counts[word] = counts.get(word, 0) + 1`
            self._report(watched.overwritten)
        elif self._state.pool is not None:  # the next call may be in another process
            self._state.pool.note_changes(watched.overwritten - self._plan.reported)
        if not watched.has_kept_changes:  # only the next call tells a counter from a cache
            watched.is_due = watched.last_size <= _MODERATE
        watched.has_kept_changes = True

    def _has_cached_values(self):
        return bool(self._cached_functions) and self._count_cached_values() > self._cached_by_initializer

    def _count_cached_values(self):
        """Return how many values functools.cache has: its function does not run again for these."""
        return sum([function.cache_info().currsize for function in self._cached_functions])

    def _report_final(self, changes):
        """Fail a call that may have begun with these changes, and that must not be repeated."""
        for watched in changes:
            call_checks.report(call_checks.SPOILED_CALL, self._state.describe(watched.variables[0]))

    def _report(self, variables):
        if self._state.pool is not None:
            self._state.pool.note_changes(set(variables) - self._plan.reported)
        for variable in self._unreported.intersection(variables):
            self._unreported.discard(variable)
            call_checks.report(call_checks.OVERWRITTEN_VALUE, self._state.describe(variable))


def _add(changes, watched, found):
    if found:
        changes.setdefault(watched, []).extend(found)


def _fills_cache(found):
    return FILLED in [kind for _, kind in found]


def _forget_shown_warnings():
    """Let Python show a warning again, because the call that has given it is dropped with its output."""
    import warnings

    filters = warnings.catch_warnings()  # novm: the module takes this for a change of its filters
    filters.__enter__()
    filters.__exit__(None, None, None)


def note_assignment(variables):
    """Take note that variables have got the program's values, for whichever function."""
    _assignments[0] += 1
    for variable in variables:
        if variable in watched_groups.in_modules:
            watched_groups.in_modules[variable].forget()


def with_plan(state, plan):
    """Let a program_state.State watch its variables, and return it. The function's pickle calls this."""
    state.changes = TaskChanges(state, plan)
    return state
