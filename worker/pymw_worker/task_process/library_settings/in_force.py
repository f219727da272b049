"""Writes the program's settings in a task's process, and restores the old values for another function.

    numpy.seterr(divide="raise")
    master.submit(careless)        # calls numpy.seterr(divide="ignore")
    master.submit(careful)         # must raise, even in the same process

So the settings are checked before each call. A task that does not use a library needs neither that library
nor its settings, so these are written only when the library is imported.

Unpickling computes, too: without `jax_enable_x64`, jax cuts an array to 32 bits. So the *early* settings are
written before any variable or argument is loaded. The master chooses them. But a module that a pickle names
is imported under the settings that the program had at that import, and usually under none.
"""

import pickle
import sys

from pymw_worker import text
from pymw_worker.task_api import after_import
from pymw_worker.task_process import call_checks
from pymw_worker.task_process.library_settings import table
from pymw_worker.task_process.library_settings.kinds import MISSING, same
from pymw_worker.task_process.library_settings.place import Place
from pymw_worker.task_process.library_settings.standard_library import Locale
from pymw_worker.task_process.library_settings.watch import SettingWatch

OF_PROCESS = ("os", "sys")  # their settings, the environment and the command line, hold for every import


class _Setting(object):
    """One of the program's settings: its place, its value, and whether tasks are taken to leave it alone."""

    def __init__(self, is_early, place, value, is_left_alone):
        self.is_early = is_early
        self.place = Place(place)
        self.kind = table.KINDS[self.place.kind]
        self.value = self.kind.adapt(value)
        self.is_left_alone = is_left_alone


class LibrarySettings(object):
    """The program's settings, as a function has them.

    Attributes:
        packed: By the name of a module, a pickled list of (place, value, is_left_alone) for its settings.

    Args:
        early: The same for the early ones among them.
        of_imports: Pairs of such settings, and of the packages that the program has imported under them.
            No packages means all, unless a later pair differs.
    """

    def __init__(self, packed, early=(), of_imports=()):
        self._of_imports = of_imports
        self.packed = dict(packed)
        self._early = dict(early)
        self._unpickled = {}  # lists of _Setting, by module and whether they are early

    def put_early(self):
        """Put the early settings in force, to load a variable or the arguments of a call."""
        process.prepare_loading(self)

    def put_all(self):
        """Put these settings in force for a call."""
        process.enter(self)

    def at_import_of(self, module):
        """Return the LibrarySettings under which the program has imported a module; None for these."""
        early = dict([pair for pair in self._early.items() if pair[0] in OF_PROCESS])
        for pairs, packages in self._of_imports:
            if not packages or module.partition(".")[0] in packages:
                early.update(pairs)
        return None if early == self._early else LibrarySettings(early, early)

    def of_module(self, module, are_early):
        """Return the early settings of a module that is loaded, or else all of them."""
        packed = self._early if are_early else self.packed
        if module not in packed:
            return []
        key = module, are_early
        if key not in self._unpickled:
            self._unpickled[key] = []  # unpickling may import the module again
            try:
                entries = pickle.loads(packed[module])
                self._unpickled[key] = [_Setting(are_early, *entry) for entry in entries]
            except Exception:  # they refer to something that this computer lacks
                if not are_early:  # the call tries again
                    _complain(module)
        return self._unpickled[key]

    def places(self):
        """Return the places of the settings that have been needed so far."""
        return [setting.place for settings in self._unpickled.values() for setting in settings]


class _Process(object):
    """The state of this process's libraries.

    Attributes:
        settings: The LibrarySettings that are in force, at least the early ones; None for none.
    """

    def __init__(self):
        self.settings = None
        self._has_all = False  # whether a call has begun with them
        self._watches = []  # pairs of a SettingWatch and a _Setting, for those that tasks may change
        self._early_watches = []
        self._replaced = {}  # by place: the value that the process had before
        self._kept = set()  # places where the process keeps the value that its initializer has set
        self._finder = _Finder(self)

    def prepare_loading(self, settings):
        """Write the early settings: all at first, later those that a task has changed."""
        self._change_to(settings)
        self._undo_changes(self._early_watches)

    def enter(self, settings):
        """Write settings for a call: all for the first one, later those that a task has changed."""
        if settings is not self.settings:
            self._change_to(settings)
        if self._has_all:
            self._undo_changes(self._watches)
            return
        self._has_all = True
        self._write_loaded(settings, False)

    def importing(self, module, find, *arguments):
        """Return find(*arguments), which may import a module, under the settings of the program's import."""
        settings, had_all = self.settings, self._has_all
        earlier = settings and module not in sys.modules and settings.at_import_of(module)
        if not earlier:
            return find(*arguments)
        self.leave()
        try:
            self.prepare_loading(earlier)
            return find(*arguments)
        finally:
            self.leave()
            if had_all:
                self.enter(settings)
            else:
                self.prepare_loading(settings)

    def _change_to(self, settings):
        """Replace another function's settings by the early ones of these."""
        present = self.settings  # another thread of a Dask worker may leave them at any time
        if present is not None and (present is settings or present.packed == settings.packed):
            return
        self.leave()
        self.settings = settings
        if [module for module in settings.packed if module not in sys.modules]:
            sys.meta_path.insert(0, self._finder)
        self._write_loaded(settings, True)

    def _write_loaded(self, settings, are_early):
        for module in settings.packed:
            if module in sys.modules:
                self._write_module(settings, module, are_early)

    def write_imported(self, settings, module):
        """Write the settings of a module that has just been imported."""
        self._write_module(settings, module, True)
        if self._has_all:
            self._write_module(settings, module, False)

    def _write_module(self, settings, module, are_early):
        watches = self._early_watches if are_early else self._watches
        for setting in settings.of_module(module, are_early):
            if setting.place in self._kept:
                continue
            has_written = self._write(setting)
            if has_written and setting.kind.is_watched and not setting.is_left_alone:
                watches.append((SettingWatch(setting.place), setting))

    def _undo_changes(self, watches):
        for watch, setting in watches:
            if not watch.is_unchanged():
                self._write(setting)
                watch.take_snapshot()

    def _write(self, setting):
        """Write a setting unless it has that value already; return False if the library refuses it."""
        try:
            old_value = setting.kind.read_replaced(setting.place, setting.value)
            if old_value is MISSING or not same(old_value, setting.value):
                self._replaced.setdefault(setting.place, old_value)
                table.write(setting.place, setting.value)
                _report_foreign_locale(setting)
        except Exception:
            if not setting.is_early:  # the call tries again, when more of the library may be loaded
                _complain(setting.kind.describe(setting.place))
            return False
        return True

    def leave(self):
        """Restore the values that the settings in force have replaced."""
        if self._finder in sys.meta_path:
            sys.meta_path.remove(self._finder)
        self.settings = None
        self._has_all = False
        self._watches = []
        self._early_watches = []
        while self._replaced:
            place, value = self._replaced.popitem()
            try:
                table.write(place, value)
            except Exception:  # the task may have removed or broken the module
                pass

    def keep_changes(self, initializer):
        """Call an Executor's initializer, and keep the settings that it changes for all later functions.

        The program's settings must be in force.
        """
        places = list(table.PLACES)
        if self.settings is not None:
            places += self.settings.places()
        watches = [SettingWatch(place) for place in places if place != table.ENVIRONMENT]
        initializer()
        for watch in watches:
            if _was_set(watch):
                self._kept.add(watch.place)
                self._replaced.pop(watch.place, None)
        self._replaced.pop(table.ENVIRONMENT, None)
        self.leave()

    def holds_filters(self):
        """Return whether each call gets the program's filters of warnings, whatever the last one has left."""
        return self._has_all and table.WARNING_FILTERS not in self._kept


def _was_set(watch):
    """Return whether a setting was made since the snapshot, perhaps in a library that was imported since."""
    if watch.is_readable():
        return not watch.is_unchanged()
    watch.take_snapshot()
    return watch.is_readable() and not table.is_default(watch.place, table.read(watch.place))


class _Finder(object):
    """A finder on sys.meta_path that writes the settings of a module when the task imports it."""

    def __init__(self, process):
        self._process = process

    def find_spec(self, name, path=None, target=None):
        """Return the spec that the finders after this one find."""
        settings = self._process.settings
        if settings is None or name not in settings.packed:
            return None

        def write(module):
            if self._process.settings is settings:
                self._process.write_imported(settings, module)

        return after_import.find_spec(self, name, path, target, write)


def _report_foreign_locale(setting):
    kind = table.KINDS[setting.place.kind]
    system = isinstance(kind, Locale) and kind.foreign_system(setting.value)
    if system:
        call_checks.report(call_checks.FOREIGN_LOCALE, system)


def _complain(name):
    """Report that a setting is lost, and print the exception that is being handled."""
    reason = text.reason(sys.exc_info()[1])
    call_checks.report(call_checks.REFUSED_SETTING, name)
    try:
        sys.stderr.write("pymw worker: the program's setting %s does not hold here: %s\n" % (name, reason))
    except Exception:  # the task has closed or replaced it
        pass


process = _Process()
