"""Checks after a call whether the task has done something that makes it differ from its program.

    rng = numpy.random.default_rng(1)
    def noisy(x):
        return x + rng.normal()    # each task draws the same number from its copy
    master.map(noisy, range(10))

Holding a generator is harmless, and so is reading a shared array or using a cache. Only the task can tell
whether more has happened. The master chooses what to check (pymw/programs/graph/task_checks.py). The task
reports a finding as a line for findings.py. The master turns most into a warning, so once is enough, and
their checks may be skipped. The findings in PROVEN fail their calls: each job reports them, and no value
leaves unchecked.
"""

import binascii
import gc
import os
import pickle
import sys
import time
import types
import weakref

from pymw_worker.task_api import call_findings, series

try:
    from _thread import _local  # novm
except ImportError:
    from thread import _local  # novm

REPORT = "pymw: the task differs from its program: "  # followed by a finding, a space and a name
# The findings:
COPIED_GENERATOR = "copied-generator"
USED_GENERATOR = "used-generator"  # the same, after an earlier call has drawn from this very copy
SEEDED_GENERATOR = "seeded-generator"
SHARED_ARRAY = "shared-array"
CACHED_VALUE = "cached-value"
OVERWRITTEN_VALUE = "overwritten-value"  # task_changes.py finds it
SPOILED_CALL = "spoiled-call"  # waiting.py finds it
LEFT_SETTING = "left-setting"
REFUSED_SETTING = "refused-setting"  # library_settings/in_force.py finds it
FOREIGN_LOCALE = "foreign-locale"  # library_settings/in_force.py finds it
UNSENT_MODULE = "unsent-module"
LOADED_MODULE = "loaded-module"  # not a difference: a run compares these. The name is "module:checksum".
PROVEN = (COPIED_GENERATOR, USED_GENERATOR, SHARED_ARRAY, SPOILED_CALL)

ARGUMENT = "an argument"  # the name of what is not in a variable
NUMBER = " #"  # stands between the name of a variable with several generators and the position of one

# The names of the settings that library_settings/table.py does not have:
DIRECTORY, ENVIRONMENT, IMPORT_PATH, UMASK = "os.chdir", "os.environ", "sys.path", "os.umask"
SEED, NUMPY_SEED = "random.seed", "numpy.random.seed"

# Checks may take this many seconds, and this share of the time since. Later calls go unchecked until then.
_FREE_SECONDS = 1.0
_SHARE_OF_TIME = 0.1
_MAX_DIGESTED_OBJECTS = 500000  # in one cache


class _Check(object):
    """Looks for evidence of one finding. It begins to look when it is created.

    Attributes:
        name: What it is about, as the program calls it.
    """

    finding = None

    def has_evidence(self):
        """Return whether the task has done what this check is for."""
        raise NotImplementedError

    def excuse_seeding(self):
        """Disregard what the last call may have done by seeding a generator."""


class CopiedGenerator(_Check):
    """Finds out whether a task has drawn from its copy of a random generator."""

    finding = COPIED_GENERATOR

    def __init__(self, name, generator):
        self.name = name
        self._generator = generator
        self._state = self._first_state = pickle.dumps(generator, -1)

    def has_evidence(self):
        before, self._state = self._state, pickle.dumps(self._generator, -1)
        self.finding = COPIED_GENERATOR if before == self._first_state else USED_GENERATOR
        return self._state != before

    def excuse_seeding(self):
        if hasattr(self._generator, "seed"):  # numpy's Generator has none
            self._state = pickle.dumps(self._generator, -1)


class SharedArray(_Check):
    """Finds out whether a task has written to its copy of an array in shared memory."""

    finding = SHARED_ARRAY

    def __init__(self, name, array):
        self.name = name
        self._array = weakref.ref(array)  # it may be large, and the process may outlive the function
        # Some interfaces map the program's own file, and then nothing is lost.
        self._is_copy = not _is_in_file(array)
        self._checksum = self._checksum_now()

    def has_evidence(self):
        before, self._checksum = self._checksum, self._checksum_now()
        return self._checksum not in (None, before)

    def hold(self):
        """Return the array, which must not vanish before a check that is put off."""
        return self._array()

    def _checksum_now(self):
        array = self._array()
        if array is None or not self._is_copy:
            return None
        if not hasattr(array, "__array_interface__"):  # an object of ctypes, such as a RawArray
            return binascii.crc32(array)
        elements = sys.modules["numpy"].asarray(array).ravel("K")
        return binascii.crc32(elements.view("u1"))


def _is_in_file(array):
    """Return whether an array is a numpy.memmap with a file, or a view of one."""
    while hasattr(array, "__array_interface__"):
        if getattr(array, "filename", None) is not None:
            return True
        array = getattr(array, "base", None)
    return False


class CachedValues(_Check):
    """Finds out whether a task has computed another value than the one that the program has cached."""

    finding = CACHED_VALUE

    def __init__(self, name, function, digests):
        """`digests` is the result of `digests_of_cache` in the program."""
        self.name = name
        self._function = function
        self._digests = digests
        self._misses = 0
        self._compared_keys = set()

    def has_evidence(self):
        misses = self._function.cache_info().misses
        if misses == self._misses:
            return False
        self._misses = misses
        digester = _Digester()
        for key, value in _cache_items(self._function):
            if key in self._compared_keys:
                continue
            self._compared_keys.add(key)
            expected = self._digests.get(digester.of_key(key))
            if expected is not None and expected != digester.of_value(value):
                return True
        return False


class _SeededGenerator(_Check):
    """Finds out whether a task has drawn from a library's own generator, which the program has seeded.

    A call that seeds it needs no warning. The function `seed` cannot be wrapped to notice that, because
    libraries keep references to it, and numba knows it by its identity. So its traces are watched.

    Attributes:
        is_seeded_by_call: Whether the call has done that; `has_evidence` sets it.
    """

    finding = SEEDED_GENERATOR
    is_seeded_by_call = False

    def __init__(self, module_name):
        self.name = module_name
        __import__(module_name)
        self._state = _state_of_generator(module_name)
        seeding = _RandomSeeding if module_name == "random" else _NumpySeeding
        self._seeding = seeding(sys.modules[module_name])

    def has_evidence(self):
        self.is_seeded_by_call = self._seeding.end()
        return not self.is_seeded_by_call and _state_of_generator(self.name) != self._state


class _RandomSeeding(object):
    """Notices `random.seed`, as a descriptor for an attribute that it assigns, and that `gauss` does too."""

    def __init__(self, random):
        self._random = random
        self._has_happened = False
        random.Random.gauss_next = self

    def __set__(self, generator, value):
        vars(generator)["gauss_next"] = value
        if generator is self._random._inst:
            self._has_happened = sys._getframe(1).f_code.co_name != "gauss"
            self.end()

    def end(self):
        """Stop watching, and return whether the generator was seeded."""
        if vars(self._random.Random).get("gauss_next") is self:
            del self._random.Random.gauss_next
        return self._has_happened


class _NumpySeeding(object):
    """Notices `numpy.random.seed`, which drops the SeedSequence that the generator was created with."""

    def __init__(self, random):
        self._bits = getattr(random.mtrand._rand, "_bit_generator", None)  # since numpy 1.17
        if self.end():  # give it a new one, without changing its numbers
            state = self._bits.state
            self._bits.__init__()
            self._bits.state = state

    def end(self):
        """Return whether the generator was seeded."""
        return getattr(self._bits, "_seed_seq", True) is None


def _state_of_generator(module_name):
    module = sys.modules[module_name]
    if module_name == "random":
        return module.getstate()
    return pickle.dumps(module.get_state(), -1)


class LeftSetting(_Check):
    """Finds out whether a call has begun with a setting that an earlier one has made.

    Args:
        may_stay: Whether a new process would make it in the same way. Then only a second change is evidence.
        place: Its place in library_settings/table.py, if it has one.
    """

    finding = LEFT_SETTING

    def __init__(self, name, may_stay, place=None):
        self.name = name
        self._may_stay = may_stay
        self._place = place
        self._before = None
        self._made = []  # has the new value, if the last call has changed it
        self._has_stayed = False

    def begin(self):
        """Note the setting before a call, after the worker has restored what it can."""
        self._before = self._value_now()
        if self._made and self._made[0] == self._before:
            self._has_stayed = True

    def has_evidence(self):
        after = self._value_now()
        self._made = [] if after == self._before else [after]
        return self._has_stayed and (bool(self._made) or not self._may_stay)

    def _value_now(self):
        """Return the setting's value; None for a library's default, which it also has before its import."""
        try:
            return _OF_PROCESS[self.name]() if self._place is None else _unless_default(self._place)
        except Exception:
            return None


def _unless_default(path):
    from pymw_worker.task_process.library_settings import place, table

    value = table.read(place.Place(path))
    return None if table.is_default(path, value) else value


def _umask():
    mask = os.umask(63)  # there is no other way to read it; this one lets nobody else use a new file
    os.umask(mask)
    return mask


_OF_PROCESS = {
    DIRECTORY: os.getcwd,
    ENVIRONMENT: lambda: dict(getattr(os.environ, "_data", os.environ)),  # decoding them takes long
    IMPORT_PATH: lambda: set(sys.path),  # each call may add the same folder again
    UMASK: _umask,
    SEED: lambda: _state_of_generator("random"),
    NUMPY_SEED: lambda: _state_of_generator("numpy.random"),
}


class _Sharing(_local):
    """The checks that the calls of this thread share: other libraries' workers run tasks in several threads.

    Attributes:
        put_off: For each outstanding check: its array, and the positions of the first and the last call that
            it covers. None unless calls may share checks.
    """

    put_off = None


_sharing = _Sharing()


class _Process(object):
    """The checks of the objects that this process has loaded, and the time that checks have taken."""

    def __init__(self):
        self.checks = {}  # lists, by the name of their variable
        self._began = time.time()
        self._seconds = 0.0

    def watch(self, checks):
        """Make these checks after each call, instead of those for earlier values of their variables."""
        for check in checks:
            self.checks[check.name] = []
        for check in checks:
            self.checks[check.name].append(check)

    def run_or_put_off(self, checks, after_seeding):
        """Make checks now, except slow ones that a later call can make for all."""
        put_off = _sharing.put_off
        if put_off is not None and (put_off or not self.has_time()):
            position = call_findings.position()
            for check in checks:
                if isinstance(check, SharedArray):
                    first = put_off[check][1] if check in put_off else position
                    put_off[check] = check.hold(), first, position
            checks = [check for check in checks if check not in put_off]
            if self.has_time():
                catch_up()
        self.run(checks, after_seeding)

    def has_time(self):
        """Return whether checks have not taken more than their share: calls may be short, arrays large."""
        return self._seconds <= _FREE_SECONDS + _SHARE_OF_TIME * (time.time() - self._began)

    def run(self, checks, after_seeding=False, calls=None):
        """Report the findings of some checks, as `report` does; return the names in these findings."""
        began = time.time()
        names, with_evidence = [], {}
        for check in checks:
            if after_seeding:
                check.excuse_seeding()
            if _has_evidence(check):
                if check.name not in with_evidence:
                    names.append(check.name)
                with_evidence.setdefault(check.name, []).append(check)
        for name in names:
            for finding, reported_name in self._findings(name, with_evidence[name]):
                report(finding, reported_name, calls)
        self._seconds += time.time() - began
        return names

    def _findings(self, name, with_evidence):
        """Return the findings about one variable, each with the name to report.

        A call that leaves most of a variable's generators alone may have its own, as in `RNGS[i].normal()`.
        Only the master knows whether another call has drawn from these, so it is told their positions.
        """
        generators = [check for check in self.checks.get(name, ()) if isinstance(check, CopiedGenerator)]
        drawn = [check for check in with_evidence if check in generators]
        if len(drawn) < len(with_evidence) or 2 * len(drawn) > len(generators):
            return [(with_evidence[0].finding, name)]
        return [(check.finding, "%s%s%d" % (name, NUMBER, generators.index(check))) for check in drawn]


_process = _Process()


def watch(checks):
    """Begin to check the variables or arguments that are being loaded. Their pickle calls this."""
    if [check for check in checks if isinstance(check, SharedArray)]:
        catch_up()  # or each copy that is replaced would stay in memory
    _process.watch(checks)


def begin_sharing():
    """Let the following calls share slow checks: no value leaves while one `is_outstanding`."""
    _sharing.put_off = {}


def is_outstanding():
    """Return whether calls have put off a check, so that their values must not leave yet."""
    return bool(_sharing.put_off)


def catch_up():
    """Make the checks that calls have put off."""
    if _sharing.put_off:
        put_off, _sharing.put_off = _sharing.put_off, {}
        for check, (_, first, last) in put_off.items():
            _process.run([check], calls=None if first is None else (first, last))


def end_sharing():
    """Catch up, and let each further call make its own checks."""
    catch_up()
    _sharing.put_off = None


class FunctionChecks(object):
    """Makes the checks around each call of one function.

    Attributes:
        caches: The CachedValues of the program's functions.
        seeded: The names of the modules whose generator the program has seeded, such as "numpy.random".
        packages: The packages that the function imports.
        seeds_itself: Whether the function seeds generators, so that their new state is no evidence.
        folders: The folders whose modules are reported after each call, as it may import them by name.
        unsent_modules: The modules that the program has changed, and whose values the task lacks.
        settings: A LeftSetting for each setting that may stay in the process.
    """

    def __init__(
        self,
        caches=(),
        seeded=(),
        packages=(),
        seeds_itself=False,
        folders=(),
        unsent_modules=(),
        settings=(),
    ):
        self.caches = list(caches)
        self.seeded = list(seeded)
        self.packages = packages
        self.seeds_itself = seeds_itself
        self.folders = folders
        self.unsent_modules = list(unsent_modules)
        self.settings = list(settings)

    def before_call(self):
        """Return the checks that begin anew with each call, for `after_call`."""
        if self.folders:
            sys.meta_path.insert(0, _searches)
        checks = []
        seeded = self.seeded if self.seeded and _process.has_time() else ()
        for module_name in seeded:
            package = module_name.split(".")[0]
            if package in sys.modules or package in self.packages:  # otherwise the task has no use for it
                try:
                    checks.append(_SeededGenerator(module_name))
                except Exception:  # the task gets this exception if it imports the module
                    pass
        if self.settings and _process.has_time():
            for check in self.settings:
                check.begin()
                checks.append(check)
        return checks

    def after_call(self, checks_of_call):
        """Report what the call has done, except the findings in PROVEN."""
        if self.folders or self.unsent_modules:
            self._report_imports()
        if checks_of_call or self.caches:
            self._report_changes(checks_of_call)

    def _report_imports(self):
        """Report the program's modules that the call has loaded or looked for."""
        if self.folders:
            if _searches in sys.meta_path:
                sys.meta_path.remove(_searches)
            _report_modules(self.folders)
            _searches.report_unloaded(self.folders)
        for name in self.unsent_modules[:]:
            if name in sys.modules:
                self.unsent_modules.remove(name)
                report(UNSENT_MODULE, name)

    def report_proven(self, variables, changes=None):
        """Report those findings, given the names of the function's variables and their TaskChanges."""
        if not _process.checks:
            return
        _process.run(_process.checks.pop(ARGUMENT, []))
        # The process may still have the variables of other functions, which this one cannot reach.
        of_variables = list(_process.checks.items())
        checks = [check for name, checks in of_variables if name in variables for check in checks]
        if changes is not None:  # it compares large variables anyway, and lets short calls share that
            arrays = [check for check in checks if isinstance(check, SharedArray)]
            unwritten = [check for check in arrays if changes.is_unchanged(check.hold())]
            checks = [check for check in checks if check not in unwritten]
        _process.run_or_put_off(checks, self.seeds_itself)

    def _report_changes(self, checks_of_call):
        """Run the checks, as far as there is time. One that has reported a change is not run again."""
        if not _process.has_time():
            return
        reported = _process.run(checks_of_call)
        by_call = [check.name for check in checks_of_call if getattr(check, "is_seeded_by_call", False)]
        self.seeded = [name for name in self.seeded if name not in reported + by_call]
        self.settings = [check for check in self.settings if check.name not in reported]
        reported = _process.run(self.caches)
        self.caches = [check for check in self.caches if check.name not in reported]


def with_checks(state, checks):
    """Give a program_state.State its FunctionChecks, and return it. The function's pickle calls this."""
    state.checks = checks
    return state


_module_checksums = weakref.WeakKeyDictionary()  # of each module's file, when it was first seen loaded


def _report_modules(folders):
    """Report all modules from these folders: a call does not import again what an earlier one has."""
    for name, module in list(sys.modules.items()):
        is_plain = type(module) is types.ModuleType or "_pymw_guarded" in vars(type(module))  # withheld.py
        path = is_plain and vars(module).get("__file__")
        if not isinstance(path, str) or not path.startswith(folders):
            continue
        if path.startswith(tuple([os.path.join(folder, name.split(".")[0]) for folder in folders])):
            if module not in _module_checksums:
                _module_checksums[module] = checksum_of_file(path)
            report(LOADED_MODULE, "%s:%s" % (name, _module_checksums[module]))


class _Searches(object):
    """Notes the modules that calls look for, as a finder that finds nothing.

    sys.modules lacks those that do not exist yet, and those that runpy has run.
    """

    def __init__(self):
        self._checksums = {}  # by name; None until the module is reported

    def find_spec(self, name, path=None, target=None):
        self._checksums.setdefault(name, None)

    def report_unloaded(self, folders):
        """Report the modules that may be in these folders. One that is missing has an empty checksum."""
        for name, checksum in list(self._checksums.items()):
            if name in sys.modules:
                del self._checksums[name]
            elif checksum is None:
                stems = [os.path.join(folder, *name.split(".")) for folder in folders]
                endings = os.sep + "__init__.py", ".py"
                files = [stem + end for stem in stems for end in endings if os.path.isfile(stem + end)]
                self._checksums[name] = checksum_of_file(files[0]) if files else ""
        for pair in list(self._checksums.items()):
            report(LOADED_MODULE, "%s:%s" % pair)


_searches = _Searches()


def checksum_of_file(path):
    """Return what changes with a file's contents; "" if it cannot be read."""
    import hashlib

    try:
        stream = open(path, "rb")
        try:
            return hashlib.sha256(stream.read()).hexdigest()[:16]
        finally:
            stream.close()
    except EnvironmentError:
        return ""


def _has_evidence(check):
    try:
        return check.has_evidence()
    except Exception:  # a check must not fail its task, and doubt counts as evidence
        return True


def report(finding, name, calls=None):
    """Tell the master of a finding about a variable. `calls` are the first and last that share its check."""
    line = "%s%s %s\n" % (REPORT, finding, name)
    findings = sys.modules.get("pymw_worker.task_process.findings")
    if findings is not None:
        if calls is not None:  # these may be dropped, or reported after earlier ones
            series.hold(lambda: findings.of_files([call_findings.in_calls(calls[0], calls[1], line)]))
        elif finding in PROVEN:
            findings.of_call([line])
        else:
            findings.of_process([line])
        return
    try:  # a process that the task has started lacks that module
        os.write(2, line.encode("utf-8", "backslashreplace"))
    except EnvironmentError:
        pass


def digests_of_cache(function):
    """Return the digests of a functools.lru_cache's values by those of their keys. Raises if it cannot."""
    digester = _Digester()
    return dict([(digester.of_key(key), digester.of_value(value)) for key, value in _cache_items(function)])


def _cache_items(function):
    """Return the keys and values in a functools.lru_cache, which shows them only to the garbage collector."""
    referents = gc.get_referents(function)
    dictionaries = [obj for obj in referents if type(obj) is dict and obj is not vars(function)]
    cache = dictionaries[-1]
    info = function.cache_info()
    if info.maxsize is None:
        items = list(cache.items())
    else:  # the dictionary has the links of a list. The referents have each link's key, and then its value.
        key_ids = set(map(id, cache))
        remaining = iter(referents)
        items = [(obj, next(remaining)) for obj in remaining if id(obj) in key_ids]  # novm
    if len(items) != info.currsize:
        raise LookupError("this Python keeps its caches in another way")
    return items


class _Digester(object):
    """Computes checksums that are equal for equal values in different processes."""

    def __init__(self):
        self._checksum = 0
        self._objects_left = _MAX_DIGESTED_OBJECTS

    def of_key(self, key):
        """Return the checksum of a cache's key."""
        outer_checksum = self._checksum
        self._checksum = 0
        pickler = pickle.Pickler(self, 4)
        pickler.fast = True  # without a memo, it does not matter which equal objects are the same one
        pickler.persistent_id = self._substitute
        pickler.dump(key)
        checksum, self._checksum = self._checksum, outer_checksum
        return checksum

    def of_value(self, value):
        """Return a checksum that is too short to reveal the value: volunteers get it."""
        return self.of_key(value) & 0xFFFF

    def write(self, data):
        """Take a part of a pickle."""
        self._checksum = binascii.crc32(data, self._checksum)

    def _substitute(self, obj):
        """Return a string for an object whose own pickle would differ between processes; None for others."""
        self._objects_left -= 1
        if self._objects_left < 0:
            raise OverflowError("the cache is too large to compare")
        if isinstance(obj, (type, types.FunctionType)):
            return obj.__qualname__  # novm
        if type(obj) in (set, frozenset):
            return repr(sorted(map(self.of_key, obj)))
        return None
