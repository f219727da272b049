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

A global or attribute that a call defines is a variable too, whose value in the program is ABSENT.

Comparing large contents after each of many short calls takes most of the time. That is the price of a right
value if the function may change them, and the change would be undone. Otherwise the calls of one task may go
unchecked, but the task ends with a comparison. If that finds a change, calls may have read it.
A library may change contents without any sign in the function's code. The comparison at the task's end finds
that too, unless they are very large, and from then on they are compared after each call.
Contents whose changes stay may grow with each call. They are read again only as often as time allows.
If all this takes longer than the calls themselves, the costliest variable is reported. That includes the time
for which program_state.py loads a called object anew for each call, such as a partial with a table.

A call that may read a value which has been overwritten and stays reports that, and the master warns. The
master chooses what to watch (pymw/programs/graph/changed_by_tasks.py). In the place of a pool, changes are
meant to stay, and it is the other processes that differ: pool_state.py then gets the variables.
"""

import os
import time
import types

from pymw_worker.task_process import call_checks, old_copies
from pymw_worker.task_process.contents import ABSENT, ADDED, FILLED, OVERWRITTEN, Contents, kind_of_assignment

# The findings. A variable's name and its milliseconds for each call are followed by the calls so far, the
# milliseconds of all variables, and a name of the process. The master adds up the reports of all processes.
COSTLY_VARIABLE = "costly-variable"  # it is compared or loaded for each call
COSTLY_TASKS = "costly-tasks"  # a variable is compared only once in a task, but the tasks are short
COSTLY_FUNCTION = "costly-function"  # the called object is loaded for each call
COSTLY_REFILL = "costly-refill"  # calls seem to fill a cache, which is emptied again because no test shows it

NOTICEABLE_SECONDS = 1.0  # of watching in all processes, before which the user does not hear of its cost
MANY_CALLS = 10  # fewer ones cost little more than loading the variables

_SMALL = 300  # elements of contents that are compared after every call
_MODERATE = 100000  # elements of contents that are compared after every task with several calls
_SHARE_OF_TIME = 0.03  # for comparing larger ones
_HUGE = 1000000  # elements of a pool's contents that get only that share, whatever the task's code does
_REPORTED_SECONDS = 0.05  # of watching, before which a process does not report its share
_SLOW_CALL = 0.02  # seconds; a quicker call has not loaded anything that deserves a cache

_in_modules = {}  # the _WatchedGroup of each variable of an imported module; all functions share these
_defined_in_modules = {}  # those of them that calls have defined
_series = []  # has an entry for each running task that makes several calls
_unsure = set()  # the objects that have left calls of such a task unchecked, such as TaskChanges


class Plan(object):
    """What the master has decided for one function. Stored bundles have these arguments, in this order.

    Args:
        groups: For each group to watch: its number in the State, its variables to watch, whether its
            large arrays are compared, and whether the task's code only reads it.
        reloaded: The numbers of the groups that are loaded for each call, which is quicker than comparing.
        caches: The names of the variables and attributes that the task's code uses as caches.
        restores: Whether changes of the variables that are sent by value are undone.
        reported: The variables of which the master warns if they were overwritten.
        owners: For each module, class and function in which a call may define names: its module's name, its
            path, and whether the master warns of these names.
        read_names: The names whose earlier values a call may read.
        may_change: Whether the task's code shows any sign of changing an object.
        restores_process: Whether the environment variables and the current directory are restored.
        called: The number of the called object's group, if the State loads it for each call.
        copy_sizes: For each group that may be loaded again: its number, and the bytes of a copy.
    """

    def __init__(
        self,
        groups,
        reloaded,
        caches,
        restores,
        reported,
        owners,
        read_names,
        may_change,
        restores_process,
        called=None,
        copy_sizes=(),
    ):
        self.groups = groups
        self.reloaded = reloaded
        self.caches = frozenset(caches)
        self.restores = restores
        self.reported = frozenset(reported)
        self.owners = owners
        self.read_names = frozenset(read_names)
        self.may_change = may_change
        self.restores_process = restores_process
        self.called = called
        self.copy_sizes = copy_sizes


class _WatchedGroup(object):
    """The values of one group's variables, as they were before a call.

    Attributes:
        group: The group.
        bindings: For each variable: the function that reads it, its name, and its value.
        contents: The Contents of these values; None until they are noted.
        overwritten: The variables that a call has overwritten, and that stay so.
        has_kept_changes: Whether any change of a call has stayed.
        was_undone: Whether any change of a call has been undone, so that others may follow.
        is_due: Whether the contents are compared after the next call, however long that takes.
        unchecked_calls: How many calls have ended since they were last compared.
        last_size: The size of the contents when they were last noted.
        is_only_read: See Plan.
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
        self.was_undone = False
        self.is_due = True
        self.unchecked_calls = 0
        self.last_size = 0
        self.is_only_read = False

    def note(self, state, own_modules, has_time, is_rough):
        """Note the values, and their contents unless these are known, or keep changing and take too long."""
        old_ids = [id(value) for _, _, value in self.bindings]
        readers = map(state.reader_of, self.variables)
        self.bindings = [(read, name, read(name, ABSENT)) for read, name in readers]
        values = [value for _, _, value in self.bindings]
        if list(map(id, values)) != old_ids:
            self.contents = None
        may_wait = self.has_kept_changes and self.last_size > _SMALL and not (has_time or self.is_due)
        if self.contents is None and not may_wait:
            names = map(state.name_in_code, self.variables)
            self.contents = Contents(zip(names, values), own_modules, self.reads_large_arrays, is_rough)
            self.last_size = self.contents.size
            self.unchecked_calls = 0

    def forget(self):
        """Take note that the variables have got the program's values."""
        self.bindings = []
        self.contents = None
        if self.is_only_read:  # the next call may have it as an argument, and change it by that name
            self.is_due = True
        self.overwritten.clear()
        self.has_kept_changes = False


class _Cost(object):
    """Adds up the time for watching a function's variables. Reports it if the calls take less."""

    def __init__(self, state):
        self._state = state
        self._process = "%d-%d" % (os.getpid(), time.time() * 1e6)
        self._seconds_by_cause = {}  # by finding and variable
        self._seconds = 0.0
        self._seconds_in_calls = 0.0
        self._seconds_of_last_call = 0.0
        self._reported_seconds = 0.0
        self._calls = 0
        self._call_began = 0.0
        self._has_said_enough = False

    def add(self, finding, group, began):
        """Count the time since `began` for a group. The first call has to load it in any case."""
        if self._calls:
            self._count(finding, group.variables[0], time.time() - began)

    def _count(self, finding, variable, seconds):
        cause = finding, variable
        self._seconds_by_cause[cause] = self._seconds_by_cause.get(cause, 0.0) + seconds
        self._seconds += seconds

    def was_repeated_and_slow(self):
        """Return whether the last call may have loaded again what an earlier one had loaded."""
        return self._calls > 1 and self._seconds_of_last_call >= _SLOW_CALL and not self._has_said_enough

    def blame_last_call_on(self, variable):
        """Count the last call's own time as the cost of emptying a variable."""
        self._count(COSTLY_REFILL, variable, self._seconds_of_last_call)
        self._seconds_in_calls -= self._seconds_of_last_call
        self._seconds_of_last_call = 0.0

    def begin_call(self):
        """Take note that a call begins."""
        self._call_began = time.time()

    def end_loading(self, group):
        """Take note that the call has so far only loaded its function, which is in this group."""
        self.add(COSTLY_FUNCTION, group, self._call_began)
        self.begin_call()

    def end_call(self):
        """Take note that the call has ended."""
        self._seconds_of_last_call = time.time() - self._call_began
        self._seconds_in_calls += self._seconds_of_last_call
        self._calls += 1

    def report(self):
        """Report the cost so far if it is high. The process may end after any call, but lines are scarce."""
        if self._seconds < _REPORTED_SECONDS or self._has_said_enough:
            return
        if self._seconds <= self._seconds_in_calls:
            return
        self._has_said_enough = self._calls >= MANY_CALLS and self._seconds >= NOTICEABLE_SECONDS
        has_doubled = self._seconds >= 2 * self._reported_seconds
        if self._has_said_enough or has_doubled or self._calls <= MANY_CALLS:
            self._reported_seconds = self._seconds
            finding, variable = max(self._seconds_by_cause, key=self._seconds_by_cause.get)
            milliseconds = 1000 * self._seconds_by_cause[finding, variable] / self._calls
            share = "%d %d %s" % (self._calls, 1000 * self._seconds, self._process)
            call_checks.report(finding, "%s %.2f %s" % (self._state.describe(variable), milliseconds, share))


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
        self._owners = []  # those of the plan that this process has
        self._namespaces = []  # their dictionaries
        self._lengths = []  # of these, before the call
        self._running = []  # has an entry for each call in progress: some executors use threads
        self._process = None  # its directory and environment variables before the call
        self._cached_by_initializer = 0  # values of functools.cache
        self._began = time.time()
        self._seconds = 0.0
        self._cost = _Cost(state)
        self._old_copies = {}  # by group
        for number, size in plan.copy_sizes:
            self._old_copies[state.groups[number]] = old_copies.OldCopies(size)

    def _watched_group(self, number, variables, reads_large_arrays, is_only_read=False):
        is_imported = any([variable[0] in self._state.imported_names for variable in variables])
        watched = _WatchedGroup(self._state.groups[number], variables, is_imported, reads_large_arrays)
        if not is_imported:
            watched.is_only_read = is_only_read
            return watched
        known = _in_modules.get(variables[0])
        if known is not None and known.variables == variables:
            if reads_large_arrays and not known.reads_large_arrays:
                known.reads_large_arrays = True
                known.contents = None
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

    def note_initialization(self):
        """Take note that a pool's initializer has run in the present call. Its changes are the new start."""
        self._guarded(self._start_again)

    def _start_again(self):
        self._watch_new_names()
        for watched in self._watched:
            watched.forget()
        self._cached_by_initializer = self._count_cached_values()
        self._prepare()
        self._lengths = list(map(len, self._namespaces))

    def variables(self):
        """Return the variables that are watched."""
        return [variable for watched in self._watched if watched.bindings for variable in watched.variables]

    def before_call(self):
        """Undo the last call's changes, and report those that stay. Raises if a freed copy is lost."""
        if self._stale and not self._running and old_copies.has_process_to_itself():
            self._replace_large_copies()
        self._running.append(None)
        if len(self._running) > 1:  # the other call needs its changes
            self._restores = False
            return
        if self._stale or not self._is_noted:
            self._guarded(self._prepare)
        if self._namespaces:  # the call's arguments may have defined names
            self._lengths = list(map(len, self._namespaces))
        self._cost.begin_call()

    def free_called_object(self, group):
        """Free the present copy of the called object, if it is large. The State then loads the next one."""
        copies = self._old_copies.get(group)
        is_alone = len(self._running) == 1 and old_copies.has_process_to_itself()
        if copies and is_alone and copies.add_one(group.bound_bytes):
            copies.free(self._state, group, group.variables)
            copies.note_replacement()

    def _replace_large_copies(self):
        """Load the large stale groups, each after its old copy is freed."""
        for group in list(self._stale):
            if group not in self._old_copies or not self._old_copies[group].add_one():
                continue
            began = time.time()
            variables = self._loaded_variables(group)
            if variables:
                group.is_required = True  # no call may run with the emptied variables
                self._bindings = []
                self._old_copies[group].free(self._state, group, variables)
                self._stale.add(group)  # until the loading has succeeded
            self._state.load(group)
            self._stale.discard(group)
            self._old_copies[group].free_replaced()
            self._old_copies[group].note_replacement()
            self._cost.add(COSTLY_VARIABLE, group, began)

    def _loaded_variables(self, group):
        """Return those of a group's variables that had a value before the last call."""
        variables = []
        for watched in self._watched:
            if watched.group is group:
                pairs = zip(watched.variables, watched.bindings)
                variables += [variable for variable, (_, _, value) in pairs if value is not ABSENT]
        return variables

    def note_process(self):
        """Note what a call can change in the process, now that it has its function and the settings."""
        if self._plan.called is not None and len(self._running) == 1:
            self._cost.end_loading(self._state.groups[self._plan.called])
        if self._plan.restores_process and self._restores:
            try:
                self._process = os.getcwd(), dict(os.environ)
            except OSError:  # the directory has been removed
                pass

    def _restore_process(self):
        (folder, variables), self._process = self._process, None
        has_other_zone = os.environ.get("TZ") != variables.get("TZ")
        for name in set(os.environ).difference(variables):
            del os.environ[name]
        os.environ.update([pair for pair in variables.items() if os.environ.get(pair[0]) != pair[1]])
        if has_other_zone and hasattr(time, "tzset"):  # the C library keeps the zone that it has read
            time.tzset()
        try:
            has_moved = os.getcwd() != folder
        except OSError:  # it was in a temporary directory
            has_moved = True
        if has_moved:
            os.chdir(folder)

    def after_call(self):
        """Find out what the call has changed."""
        if len(self._running) == 1:
            self._cost.end_call()
            self._guarded(self._compare)
            self._cost.report()
            if self._process is not None and self._restores:
                self._guarded(self._restore_process)
        self._running.pop()

    def after_series(self):
        """Compare what the last calls of a task have left unchecked."""
        if not self._running:
            self._guarded(self._compare_unchecked)

    def _guarded(self, step):
        """Take a step. It must not fail the task, and doubt counts as a change."""
        try:
            step()
        except Exception:
            self._report(self._plan.reported.union(self._by_variable))

    def _prepare(self):
        while self._stale:
            group = self._stale.pop()
            began = time.time()
            self._state.load(group)
            self._cost.add(COSTLY_VARIABLE, group, began)
        began = time.time()
        self._find_namespaces()
        noted = []
        for watched in self._watched:
            began_group = time.time()
            try:
                watched.note(self._state, self._own_modules, self._has_time(), self._is_of_pool(watched))
            except LookupError:  # this computer cannot import the module
                continue
            self._cost.add(COSTLY_VARIABLE, watched.group, began_group)
            noted.append(watched)
            self._report(watched.overwritten)
        self._bindings = [binding for watched in noted for binding in watched.bindings]
        with_contents = [watched for watched in noted if watched.contents is not None]
        self._mutable = [watched for watched in with_contents if watched.contents.size]
        self._is_noted = len(with_contents) == len(noted)
        self._seconds += time.time() - began

    def _is_of_pool(self, watched):
        """Return whether a group is watched only because a replaced pool would carry its changes on."""
        return self._state.pool is not None and (watched.is_imported or not self._plan.restores)

    def _needs_last_comparison(self, watched):
        """Return whether a group's contents must be compared before the task ends."""
        is_restored = self._restores and not watched.is_imported
        if is_restored and watched.contents.size <= _MODERATE:
            return True
        return self._may_change(watched)

    def _may_change(self, watched):
        """Return whether the task's code shows a sign of changing a group's contents."""
        return self._plan.may_change and not (self._is_of_pool(watched) and watched.contents.size > _HUGE)

    def _find_namespaces(self):
        """Find where calls may define names, and watch those that other functions have defined."""
        self._owners, self._namespaces = [], []
        for module_name, path, is_reported in self._plan.owners:
            try:
                self._namespaces.append(self._state.namespace_of(module_name, path))
            except (LookupError, AttributeError):  # its module cannot be imported here, or it was not sent
                continue
            self._owners.append((module_name, path, is_reported))
            for variable, watched in _defined_in_modules.items():
                if variable[:2] == (module_name, path) and variable not in self._by_variable:
                    self._watch_definition(watched, is_reported)

    def _watch_definition(self, watched, is_reported):
        (variable,) = watched.variables
        self._watched.append(watched)
        self._by_variable[variable] = watched
        if is_reported and variable[2] in self._plan.read_names:
            self._unreported.add(variable)

    def _watch_new_names(self):
        """Watch the names that the call has defined. A dictionary has them at its end."""
        for owner, namespace, length in zip(self._owners, self._namespaces, self._lengths):
            if len(namespace) <= length:
                continue
            module_name, path, is_reported = owner
            for name in list(namespace)[length:]:
                variable = module_name, path, name
                is_of_python = name[:2] == "__" or issubclass(type(namespace[name]), types.ModuleType)
                if is_of_python or variable in self._by_variable:
                    continue
                is_imported = module_name in self._state.imported_names
                watched = _WatchedGroup(self._state.group_to_delete(variable), (variable,), is_imported, True)
                watched.bindings = [(namespace.get, name, ABSENT)]
                self._bindings.extend(watched.bindings)
                self._watch_definition(watched, is_reported)
                if is_imported:
                    _in_modules[variable] = _defined_in_modules[variable] = watched

    def _compare(self):
        changes = {}  # by _WatchedGroup: pairs of a variable and a kind of change
        if self._namespaces and list(map(len, self._namespaces)) != self._lengths:
            self._watch_new_names()
        for read, name, value in self._bindings:
            if read(name, ABSENT) is not value:
                self._add_assignments(changes)
                break
        for watched in self._mutable:
            watched.unchecked_calls += 1
            if not self._may_postpone(watched):
                self._add_changed_contents(watched, changes)
            elif _series and self._needs_last_comparison(watched):
                _unsure.add(self)
        if changes or self._reloaded:
            self._decide(changes)

    def _compare_unchecked(self):
        changes = {}
        for watched in self._mutable:
            is_unchecked = watched.unchecked_calls and watched.contents is not None
            if is_unchecked and self._needs_last_comparison(watched):
                self._add_changed_contents(watched, changes)
        if changes:
            self._decide(changes)

    def _add_assignments(self, changes):
        for watched in self._watched:
            for variable, (read, name, value) in zip(watched.variables, watched.bindings):
                if read(name, ABSENT) is not value:
                    kind = kind_of_assignment(self._state.name_in_code(variable), value, self._plan.caches)
                    changes.setdefault(watched, []).append((variable, kind))

    def _may_postpone(self, watched):
        """Return whether large contents wait for a later comparison, because these have taken their time."""
        if watched.contents.size <= _SMALL or watched.is_due or self._may_need_undoing(watched):
            return False
        if self._may_change(watched) and not _series:  # the task ends with this call
            return False
        return not self._has_time()

    def _may_need_undoing(self, watched):
        """Return whether any call may change a group's contents, and the next one must not see that."""
        if not self._restores:
            return False
        is_at_risk = self._may_change(watched) and not (watched.is_imported or watched.is_only_read)
        return is_at_risk or watched.was_undone

    def _has_time(self):
        return self._seconds <= _SHARE_OF_TIME * (time.time() - self._began)

    def _add_changed_contents(self, watched, changes):
        began = time.time()
        kinds = watched.contents.changes(self._plan.caches)
        for kind in kinds:
            changes.setdefault(watched, []).extend([(variable, kind) for variable in watched.variables])
            if kind != FILLED and watched.unchecked_calls > 1:  # calls may have read the change meanwhile
                self._report(watched.variables)
        watched.is_due = False
        watched.unchecked_calls = 0
        if watched.contents.size > _SMALL:
            self._seconds += time.time() - began
            finding = COSTLY_VARIABLE if self._may_need_undoing(watched) else COSTLY_TASKS
            self._cost.add(finding, watched.group, began)

    def _decide(self, changes):
        """Let each change stay, or be undone before the next call."""
        filled = [watched for watched in changes if FILLED in [kind for _, kind in changes[watched]]]
        has_cached_values = self._count_cached_values() > self._cached_by_initializer
        has_own_cache = has_cached_values or [each for each in filled if not each.is_imported]
        if has_own_cache:
            self._restores = False
            self._reloaded = []
        self._stale.update(self._reloaded)
        self._is_noted = False
        for watched in changes:
            is_undone = self._restores and not watched.is_imported
            if is_undone and self._cost.was_repeated_and_slow():
                self._count_refill(watched, changes[watched])
            watched.contents = None
            if is_undone:
                self._stale.add(watched.group)
                watched.is_due = watched.was_undone = True
                self._state.disown(watched.group)
            else:
                self._keep(watched, changes[watched], bool(filled or has_own_cache))
        if not (self._restores or self._plan.reported or self._owners or self._state.pool):
            self._watched = []  # nothing is left to do

    def _count_refill(self, watched, changes):
        """Count a call that looks like `BOX.model = ensure(getattr(BOX, "model", None))` as a cost.

        It has only put objects into empty attributes or globals, which its code may read before that. How
        long that has taken is unknown, so the master's advice is conditional.
        """
        if [kind for _, kind in changes if kind != ADDED]:
            return
        filled = watched.contents.filled_attributes() if watched.contents is not None else []
        for read, name, old_value in watched.bindings:
            if read(name, ABSENT) is not old_value:
                filled.append((name, read(name, ABSENT)))
        for name, value in filled:
            if name in self._plan.read_names and not issubclass(type(value), (int, float, complex)):
                self._cost.blame_last_call_on(changes[0][0])
                return

    def _keep(self, watched, changes, is_caching):
        """Let a group's changes stay. Beside a cache, an added value counts as a part of that cache."""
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

    def _count_cached_values(self):
        """Return how many values functools.cache has: its function does not run again for these."""
        functions = [obj for obj in self._state.named.values() if hasattr(type(obj), "cache_info")]
        return sum([function.cache_info().currsize for function in functions])

    def _report(self, variables):
        if self._state.pool is not None:
            self._state.pool.note_changes(set(variables) - self._plan.reported)
        for variable in self._unreported.intersection(variables):
            self._unreported.discard(variable)
            call_checks.report(call_checks.OVERWRITTEN_VALUE, self._state.describe(variable))


def note_assignment(variables):
    """Take note that variables have got the program's values, for whichever function."""
    for variable in variables:
        if variable in _in_modules:
            _in_modules[variable].forget()


def begin_series():
    """Take note that a task begins to make several calls."""
    _series.append(None)


def postpone(checker):
    """Let the end of the present series call checker.after_series(); return False if there is no series."""
    if _series:
        _unsure.add(checker)
    return bool(_series)


def end_series():
    """Take note that these calls have ended."""
    _series.pop()
    while _unsure and not _series:
        _unsure.pop().after_series()


def with_plan(state, plan):
    """Let a program_state.State watch its variables, and return it. The function's pickle calls this."""
    state.changes = TaskChanges(state, plan)
    return state
