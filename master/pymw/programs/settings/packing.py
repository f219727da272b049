"""Pickles the program's settings for workers, without those that the workers must not or cannot get.

    openai.api_key = "sk-..."      # a setting like any other, but no volunteer may see it
    logging.basicConfig(level="INFO")
    master = pymw.Master("boinc")
    master.submit(task)

Each setting that is left out gets a warning, because tasks may then differ from the program.
"""

from __future__ import annotations

import re
import sys
from typing import Any

from pymw_packager import process_environment
from pymw_worker.task_process.library_settings import table
from pymw_worker.task_process.library_settings.kinds import MISSING
from pymw_worker.task_process.library_settings.place import Place
from pymw_worker.task_process.library_settings.standard_library import Locale

from pymw.programs import notices
from pymw.programs.graph import call_arguments, changed_by_tasks
from pymw.programs.graph.snapshot import Snapshot
from pymw.programs.notices import Workers
from pymw.programs.own_modules.module_origin import top_of
from pymw.programs.own_modules.source_imports import Import
from pymw.programs.pickles import pickling
from pymw.programs.settings import (
    early,
    forked,
    import_order,
    in_libraries,
    statements,
    values,
    whole_process,
)
from pymw.programs.settings.statements import Repeated
from pymw.programs.settings.values import Settings

_READERS_OF_ARGV = ("argv", "parse_args", "parse_known_args")
SET_BY_WORKER = re.compile(r"_|HOME|PATH|LANG|TMP|TEMP|TMPDIR|(PYMW|PYTHON|XDG_|LC_|CUDA_)\w*|\w*_THREADS")
_Entry = tuple[tuple[str, ...], Any, bool]  # a place, its value, and whether tasks leave it alone


class PackedSettings:
    """Settings as the workers of one function get them.

    Attributes:
        settings: Those that concern the function.
        pickles: The arguments of library_settings.Settings.
        imports: The imports that loading them causes, by package.
        failure_note: Names the program's registrations that tasks lack; "" if there are none.
    """

    def __init__(self, settings: Settings, workers: Workers, snapshot: Snapshot) -> None:
        self._workers = workers
        self._as_text = snapshot.as_text
        self._as_if_unloaded = _defaults_loaded_later(settings, workers, snapshot)
        # The function's classes are only named in these pickles: a copy would replace their methods.
        self._class_ids = {
            id(value) for value in snapshot.definitions.by_name.values() if isinstance(value, type)
        }
        self.settings = settings
        # Only a function that reads sys.argv gets it, so that a run can continue with another command line.
        if snapshot.code.names.isdisjoint(_READERS_OF_ARGV):
            self.settings = tuple((place, value) for place, value in settings if place != table.ARGV)
        self._forked = dict(forked.variables_of_libraries(snapshot, workers.forked_by))
        self.settings = (
            *(pair for pair in self.settings if pair[0] not in self._forked),
            *self._forked.items(),
        )
        self.imports: dict[str, list[Import]] = {}
        self._libraries = libraries_to_reset(snapshot, workers)
        self._may_set = _may_make_settings(snapshot)
        self._imported = _imported_by_task(settings, snapshot)
        entries = self._entries()
        early_pickles = self._pickle_early(entries)
        of_imports = import_order.settings_of_imports(dict(early_pickles))
        self.pickles = early.SettingPickles(self._pickle_by_module(entries), early_pickles, of_imports)
        unrepeated = _check_unrepeated(workers, snapshot)
        self.failure_note = _note_on(unrepeated) if unrepeated and not workers.is_program else ""
        _warn_of_whole_process(workers, snapshot, self._imported)
        if not workers.is_local:
            _warn_of_environment(workers, snapshot)

    def _entries(self) -> list[_Entry]:
        entries = []
        of_loaded = [pair for pair in self.settings if pair[0] not in self._as_if_unloaded]
        for path, value in (*of_loaded, *self._defaults_of_unloaded()):
            place = Place(path)
            sent_value = self._permitted_part(place, value)
            if sent_value is not MISSING:
                sent_value = self._checked(place, sent_value)
            if sent_value is not MISSING:
                entries.append((tuple(path), sent_value, self._is_left_alone(place, value)))
        return entries

    def _pickle_by_module(self, entries: list[_Entry]) -> list[tuple[str, bytes]]:
        by_module: dict[str, list[_Entry]] = {}
        for entry in entries:
            by_module.setdefault(Place(entry[0]).module, []).append(entry)
        return [(module, self._dumps(module, of_module)) for module, of_module in by_module.items()]

    def _pickle_early(self, entries: list[_Entry]) -> list[tuple[str, bytes]]:
        early_entries = []
        for path, value, is_left_alone in entries:
            # A process has such a value already, unless it is one that a fork would have inherited.
            early_value = MISSING if is_left_alone else early.part_of(Place(path), value)
            if early_value is not MISSING:
                early_entries.append((path, early_value, is_left_alone))
        return self._pickle_by_module(early_entries)

    def _defaults_of_unloaded(self) -> Settings:
        """Return the settings of the libraries that only the task imports. Files may set those of plots."""
        libraries = self._libraries - {"matplotlib"}
        return tuple(
            (path, default)
            for path, default in table.DEFAULTS
            if (path[0] not in sys.modules or path in self._as_if_unloaded) and top_of(path[0]) in libraries
        )

    def _is_left_alone(self, place: Place, value: Any) -> bool:
        """Return whether a worker need not check a setting before each call, which takes microseconds."""
        if place in self._forked:  # the library's initializer or its tasks may assign it, as in a fork
            return True
        may_change = self._may_set and top_of(place.module) in self._libraries
        return values.is_default(place, value) and not may_change

    def _permitted_part(self, place: Place, value: Any) -> Any:
        """Return the part of a setting that these workers get; MISSING for none."""
        if place == table.ENVIRONMENT:
            return self._changed_environment(value) or MISSING
        if place == table.ARGV:
            return self._command_line(value)
        if place == values.REDUCERS and not value:
            return MISSING
        if place.kind == "locale" and not table.is_default(place, value):
            return Locale().with_origin(value)
        if table.has(place):
            return value
        return self._without_secrets(place, value)

    def _changed_environment(self, environment: dict[str, str]) -> dict[str, str | None]:
        changed = {}
        # These workers have the variables of their batch job, and not those of the master's start.
        assigned = whole_process.assigned_variables(self._imported) if self._workers.shares_disk else []
        for variable in (*self._workers.changed_variables(environment), *assigned):
            if self._may_send(variable, f"os.environ[{variable!r}]"):
                changed[variable] = environment.get(variable)
        return changed

    def _command_line(self, argv: list[str]) -> Any:
        if not self._workers.gets_environment:
            self._workers.warn(
                "volunteers do not get sys.argv: read it in the program, and pass on its values"
            )
            return MISSING
        if self._workers.is_rehearsal:
            self._workers.warn_of_volunteers(
                "the function may read sys.argv, which volunteers do not get: read it in the program, and "
                "pass on its values"
            )
        return argv if self._may_send(" ".join(argv[1:]), "sys.argv") else MISSING

    def _without_secrets(self, place: Place, value: Any) -> Any:
        name = statements.describe(place)
        if place.kind == statements.KIND:
            return value if self._may_send(Repeated.at(place).sent_text(), name) else MISSING
        if isinstance(value, str | bytes):
            return value if self._may_send(place.name, name) else MISSING
        if type(value) is not dict:
            return value
        permitted = dict(value)
        for key, entry in value.items():
            if type(entry) is str and not self._may_send(str(key), f"{name}[{key!r}]"):
                permitted[key] = object()  # the task's own module keeps its value
        return permitted

    def _may_send(self, label: str, name: str) -> bool:
        """Return False, with a warning about `name`, if a value's label marks it as a secret to withhold."""
        if self._workers.is_private or not notices.names_secret(label):
            return True
        self._workers.warn_withheld(name)
        return False

    def _checked(self, place: Place, value: Any) -> Any:
        """Return a value for its module's pickle; MISSING, with a warning, if it cannot be pickled."""
        if values.is_default(place, value):
            return value
        try:
            data = self._dumps(place.module, value)
        except (Exception, SystemExit) as error:
            self._workers.warn(
                f"the setting {statements.describe(place)} cannot be sent ({call_arguments.reason(error)}), "
                "so tasks have its default: make it in the function that the task calls"
            )
            return MISSING
        # A registration stays a separate pickle: if a worker cannot load it, the other settings still hold.
        return data if place.kind == statements.KIND else value

    def _dumps(self, module: str, value: Any) -> bytes:
        """Pickle a value, and note what loading it imports."""
        data, references = pickling.dumps(value, as_text=self._as_text, known=self._class_ids)
        imports = self.imports.setdefault(top_of(module), [])
        for statement in (*map(Import, references.modules), *references.imports()):
            imports.append(statement._replace(certain=False))
        return bytes(data)


def libraries_to_reset(snapshot: Snapshot, workers: Workers) -> set[str]:
    """Return the task's libraries, whose defaults hold for each call.

    None do if code may make settings only once in a process: an initializer, a cache's loader, or an import.
    """
    libraries = set(map(top_of, snapshot.modules.libraries)) & in_libraries.PACKAGES_IN_TABLE
    harmless_imports = in_libraries.PACKAGES_IN_TABLE | sys.stdlib_module_names
    if not workers.what_stays.settings.is_undone:
        return set()
    if not harmless_imports.issuperset(map(top_of, snapshot.modules.unloaded)):
        return set()
    if libraries and changed_by_tasks.has_caches(snapshot):
        return set()
    return libraries - {"logging"}  # it is slow to read, and changes no value


def _defaults_loaded_later(settings: Settings, workers: Workers, snapshot: Snapshot) -> set[tuple[str, ...]]:
    """Return the places with default values in modules that were loaded after a function was first sent.

    `numpy.median` between two maps imports numpy.ma. That must not change the bundle, or volunteers would
    replace their kept processes. The function's imports have not loaded these modules, so a new process has
    the same defaults. A local process may be a fork from a time when the program had other values.
    """
    if workers.is_local:
        return set()
    modules = snapshot.modules
    groups = modules.imported, modules.libraries, modules.submodules, modules.unloaded
    imports = tuple(map(frozenset, groups))
    first = workers.first_places.setdefault(imports, {place for place, _ in settings})
    return {place for place, value in settings if place not in first and table.is_default(place, value)}


def _may_make_settings(snapshot: Snapshot) -> bool:
    code = snapshot.code
    return bool(code.assigned) or code.may_write or any(map(in_libraries.names_setter, code.names))


def imports_for_filters(settings: Settings, snapshot: Snapshot) -> set[str]:
    """Return the modules of the task's libraries whose warnings the program has made errors.

    A worker imports these before it sets the filters: an import may put its own filter in front of them.
    """
    libraries = set(map(top_of, snapshot.modules.libraries))
    filters = next((value for place, value in settings if place == table.WARNING_FILTERS), ())
    modules = {module for action, _, module, *_ in filters if action == "error"}
    return {module for module in modules if top_of(module) in libraries - sys.stdlib_module_names}


def _warn_of_environment(workers: Workers, snapshot: Snapshot) -> None:
    """Warn of this computer's environment variables that the task's code names."""
    names = snapshot.code.names
    if names.isdisjoint(("environ", "getenv")):
        return
    variables = process_environment.copy()
    for name in sorted(names.intersection(variables)):
        if SET_BY_WORKER.fullmatch(name):
            continue
        if not workers.shares_disk:
            workers.warn_of_volunteers(
                f"the function may read the environment variable {name}, which volunteers do not get: read "
                "it in the program, and pass on its value"
            )
        elif whole_process.is_set_by_program(name) and name not in workers.changed_variables(variables):
            workers.warn_of_volunteers(
                f"the program has set the environment variable {name}, but calls with shared_disk=True have "
                "the batch job's: export it before sbatch, or set it after creating the master"
            )


def _imported_by_task(settings: Settings, snapshot: Snapshot) -> set[str]:
    """Return the program's modules that a task imports, also those that only make settings."""
    places = [Place(path) for path, _ in settings]
    repeated = [Repeated.at(place) for place in places if place.kind == statements.KIND]
    for_effect = [each.module for each in repeated if each.text == statements.importing(each.module)]
    return {*snapshot.modules.imported, *for_effect}


def _warn_of_whole_process(workers: Workers, snapshot: Snapshot, imported: set[str]) -> None:
    """Warn of what the program has set for its whole process, and these workers do not get."""
    if encoding := whole_process.changed_encoding():
        workers.warn(
            f"the program's locale makes {encoding} the default encoding of text files, but not in all "
            "tasks: pass encoding= to open(), or choose a locale with UTF-8"
        )
    if workers.is_local or workers.gets_environment:
        return
    for name in whole_process.assigned_variables(imported):
        if name not in snapshot.code.names:  # then the function sets it, or has had the warning above
            workers.warn_of_volunteers(
                f"the program has set the environment variable {name}, which volunteers do not get. If the "
                "task's libraries or programs need it, set it in the function"
            )


def _check_unrepeated(workers: Workers, snapshot: Snapshot) -> list[str]:
    """Return the registrations that neither the task nor its imports make; warn of those in its libraries.

    A task may use the others too, as `text.encode(errors="mine")` uses `codecs`. Most tasks do not.
    """
    search = values.reader.search
    names: dict[str, None] = {}  # an ordered set
    for module, registration in search.unrepeated:
        library, *_, function = registration.called
        if function in snapshot.code.names:  # this function, which may be an initializer, makes it
            search.made_by_workers.add(registration.called)
        if registration.called in search.made_by_workers:
            continue
        if registration.runs_at_import and module in snapshot.modules.imported:
            continue
        name = ".".join(registration.called)
        if top_of(library) in sys.modules:  # otherwise the call has not run
            names[name] = None
        if top_of(library) not in map(top_of, snapshot.modules.libraries):
            continue
        if registration.is_top_level:
            workers.warn(
                f"tasks do not repeat {name} of {module}, because it may be the program's own work. If they "
                "need what it registers, move it into the function that the task calls"
            )
        else:
            workers.warn(
                f"tasks lack what {name} registers in {module}: make that call a statement outside of "
                "functions, or move it into the function that the task calls"
            )
    return list(names)


def _note_on(unrepeated: list[str]) -> str:
    return (
        f"The task may have lacked what the program registers with {', '.join(unrepeated)}, because tasks do "
        "not repeat that. If it needs that, make the call in the function that the task calls"
    )
