"""Gives each task with `files=True` the files that it names.

The files that a call's arguments choose go into parcels, and its others into the code bundle. Neither counts
for the function's key in a run, only for the call's: so a run repeats only the calls whose files have
changed, and has the same keys on every interface.

A task goes through three steps: `_find` turns named paths into files, `NamedFiles._read` passes them through
the gate and reads them, and `add_to` gives the readings to the task.
"""

from __future__ import annotations

import copy
import itertools
import os
import re
import threading
import time
from collections import defaultdict, deque
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from pathlib import Path
from typing import Any, NamedTuple, Protocol
from weakref import WeakKeyDictionary, WeakValueDictionary

from pymw_packager import private_files
from pymw_packager.warn_once import WarnOnce
from pymw_worker.errors import FormatError
from pymw_worker.formats import bundle, container

from pymw import terminal
from pymw.errors import ArgumentError, FunctionError
from pymw.files import data_files, guesses, package_data, parcels, sent_links, strings, used_paths
from pymw.files.alike_calls import AlikeCalls
from pymw.files.file_names import last_link, relative_name
from pymw.files.input_versions import InputVersions
from pymw.files.originals import Originals
from pymw.files.parcels import Parcel
from pymw.files.publishing import Outgoing
from pymw.files.returning import file_hints, implied_outputs
from pymw.files.search import NamedPath, Search, endings_among
from pymw.files.uses.reading import CallUses, FunctionUses
from pymw.files.uses.record import Use
from pymw.files.uses.values import UNKNOWN
from pymw.future import Future
from pymw.programs import joblib_batches
from pymw.programs.changes import fingerprint
from pymw.programs.code_bundle import ASKED_DATA, CodeBundle
from pymw.programs.command import FileName
from pymw.programs.large_data import mapped_data
from pymw.programs.own_modules import named_modules, unloaded
from pymw.programs.user_function import UserFunction
from pymw.system import doubts
from pymw.tasks.options import Options

Task = Future[Any]

_INPUT_VERSION = f"{bundle.FILES}__pycache__/pymw_input_version"  # a member that only tells bundles apart
_SLOW_READING = 0.01  # processor seconds; a quicker one costs less than the call's job
_SECONDS_BEFORE_ADVICE = 5.0  # in all slow readings of one function
_ADVISED_FILES = 10


class Interface(Protocol):
    """What this module needs of pymw.interfaces.base.Interface, which documents it."""

    on_volunteers: bool
    has_runtimes: bool
    completes_calls: bool

    def will_publish(self, files: Mapping[str, Outgoing]) -> None:
        """Count files that tasks will get."""

    def room_for_outputs(self, options: Options) -> int:
        """Return the bytes of files that a task can bring back."""


@dataclass
class _Found:
    """The files that some paths name.

    Attributes:
        paths: By their names in the task.
        behind_link: The names of those that are never sent, such as those behind a link that is not followed.
        settings: Those whose contents may name modules: all that no task has written.
        named_by: For each name, the path that has brought the file.
        unkeyed: The names of those that another key of the call covers.
        strings: Those of the function and its arguments.
    """

    paths: dict[str, Path] = field(default_factory=dict)
    behind_link: set[str] = field(default_factory=set)
    settings: set[str] = field(default_factory=set)
    named_by: dict[str, NamedPath] = field(default_factory=dict)
    unkeyed: frozenset[str] = frozenset()
    strings: Iterable[str] = ()

    def confirm(self, names: Iterable[str]) -> None:
        """Note that these are no guesses, because tasks get them anyway."""
        for name in names:
            self.named_by[name] = self.named_by[name]._replace(is_guess=False)

    def outgoing(self, names: Iterable[str]) -> dict[str, Outgoing]:
        """Return some of the files with the reasons for sending them."""
        files = {}
        for name in names:
            named = self.named_by[name]
            reason = f"it is in {named.name}/, and {named.reason}" if named.is_folder else named.reason
            files[name] = Outgoing(self.paths[name], reason, named.is_guess)
        return files


@dataclass
class _Reading:
    """Some files at one moment.

    Attributes:
        stamps: Differs after any change of them.
        key: Depends on their names and contents.
        digests: The SHA-256 of those that the key covers, by their names.
        parcel: The small ones; None if there are none, or if tasks read the originals.
        large: The others.
        modules: The program's modules that they name, as a file of settings may.
        originals: Their versions, if tasks read the originals.
        sent: Those that tasks get, and the list of the guesses that they don't get.
    """

    stamps: object
    key: bytes = b""
    digests: dict[str, str] = field(default_factory=dict)
    parcel: Parcel | None = None
    large: dict[str, Path] = field(default_factory=dict)
    modules: frozenset[str] = frozenset()
    originals: Originals | None = None
    sent: dict[str, Path] = field(default_factory=dict)

    @cached_property
    def group(self) -> sent_links.Group:
        """The sent files, to find the links between them and others."""
        return sent_links.Group(self.sent)


class _Shared(NamedTuple):
    """The files that go into a call's code bundle, without those that it has already.

    Attributes:
        files: By their names in the task.
        reading: Their state.
        names: Those of all files that the bundle then has.
        unsent: Those that the call's key covers, although the bundle lacks them.
    """

    files: dict[str, Path]
    reading: _Reading
    names: frozenset[str]
    unsent: frozenset[str]


@dataclass
class _Function:
    """What is known of one code bundle.

    Attributes:
        digest: The bundle's.
        present: The names of its modules, their data, and the files that the user has listed.
        unnamed: Those of these data that stay here, unless a call names them.
        strings: The strings of its code and variables.
        endings: Those that may complete an argument.
        modules: The program's modules that they name.
        in_objects: The strings in the libraries' objects that it has, with the class of each object.
        uses: What it does with paths, whatever its arguments are.
        calls: What its calls do with them.
        shared: The files that its latest calls have in common with others, by the uses that name them.
        with_modules: The bundle with more modules, by their names.
        bundles: The bundle with such files, by their keys and those of the calls' large files.
    """

    digest: str
    present: set[str]
    unnamed: set[str]
    strings: set[str]
    endings: set[str]
    modules: frozenset[str]
    in_objects: dict[str, str]
    uses: FunctionUses
    calls: AlikeCalls = field(default_factory=AlikeCalls)
    shared: dict[tuple[frozenset[Use], bool], _Shared] = field(default_factory=dict)
    with_modules: dict[tuple[str, frozenset[str]], CodeBundle] = field(default_factory=dict)
    bundles: dict[tuple[Any, ...], CodeBundle] = field(default_factory=dict)


class ModulesNeedValues(Exception):
    """A task's strings name modules whose variables it needs, too: create it with these in its `modules`."""

    def __init__(self, names: list[str]) -> None:
        self.names = names


class NamedFiles:
    """Finds the files of one master's tasks. Any thread may use it.

    It remembers four things, so that thousands of calls do not repeat the same work:

    _functions         for each function, its strings and its bundles with files; see _Function
    _recent_readings   the last files that were read, which serve again while their stamps are the same
    _folders_of_map    in a map, the folders that arguments name, which are not even listed again
    _waiting_parcels   the parcels of unfinished calls, so that calls with equal files share one

    It also has the InputVersions of each function, by its name. A map checks them once.
    """

    def __init__(self, interface: Interface) -> None:
        self._interface = interface
        self._lock = threading.RLock()
        self._warnings = doubts.Doubts()
        self._advice = WarnOnce()
        self._reading_seconds: defaultdict[str, float] = defaultdict(float)  # by the function's name
        self._consent = guesses.Consent()
        self._reader = used_paths.Reader()
        self._parcel_memory = parcels.Memory()
        self._functions: WeakKeyDictionary[UserFunction, _Function] = WeakKeyDictionary()
        self._waiting_parcels: WeakValueDictionary[str, Parcel] = WeakValueDictionary()  # by key
        self._recent_readings: deque[_Reading] = deque(maxlen=4 * parcels.MAX_SEPARATE)
        self._folders_of_map: dict[tuple[NamedPath, frozenset[str]], _Reading] | None = None
        self._input_versions: defaultdict[str, InputVersions] = defaultdict(InputVersions)
        self._has_checked_inputs = False

    @property
    def _is_for_volunteers(self) -> bool:
        """Whether tasks go to volunteers, or rehearse that on `generic`."""
        return self._interface.on_volunteers or self._interface.has_runtimes

    def for_many_calls(self) -> NamedFiles:
        """Return the same for a map, which reads folders and the function's files only once."""
        other = copy.copy(self)
        other._folders_of_map = {}
        other._has_checked_inputs = False
        return other

    def expect(
        self,
        function: Callable[..., Any],
        calls: Iterable[tuple[Any, ...]],
        options: Options,
        is_output: Callable[[str], bool],
    ) -> None:
        """Count the files in a map's arguments, so that its first job can say how much all will publish."""
        if not self._is_for_volunteers:
            return
        search = _search_for(options, is_output)
        self._publish(_find(search, self._reader.of_map(function, calls, search)), warns=False)

    def add_to(
        self,
        task: Task,
        args: tuple[Any, ...],
        kwargs: Mapping[str, Any],
        in_place: bool,
        is_output: Callable[[str], bool],
    ) -> bytes:
        """Give a new task its files; return their key, which is b"" for none. Raises FunctionError.

        With `in_place`, the task runs in the program's folder, and only the key is needed. `is_output`
        returns whether a task has written the file of some name.
        """
        code = task.bundle or task.work.pack(args, dict(kwargs))[0]
        search = _search_for(task.options, is_output)
        plain = code.without_arguments or code
        arguments = [*args, *kwargs.values()]
        texts = set(strings.in_values(arguments))
        with self._lock, doubts.Collecting(task.work.doubts):
            function = self._function(task.work, plain)
            read = partial(self._read_call, task.work, function.uses, search)
            state = partial(used_paths.state_of_guesses, search, is_map=self._folders_of_map is not None)
            uses = function.calls.uses_of(task.work.function, code, args, kwargs, read, state)
            search = search.with_old_outputs() if uses.is_complete else search
            shared = self._shared(function, uses, search, in_place)
            named = _own_paths(uses, function, arguments, texts, search)
            all_texts = function.strings, texts
            of_call = [self._read_argument(each, search, shared, in_place, all_texts) for each in named]
            readings = [shared.reading, *of_call]
            keys = [reading.key for reading in readings if reading.key]
            task.file_digests = tuple(reading.digests for reading in readings)
            modules = function.modules | named_modules.find(texts, (), plain.mentions)
            modules = modules.union(*(reading.modules for reading in readings))
            _require_values(modules.difference(task.options.modules), plain)
            if modules := modules - code.modules:
                keys.append(_with_modules(plain, modules, function).key)
                code = _with_modules(code, modules, function)
            if in_place:
                task.originals = tuple(reading.originals for reading in readings if reading.originals)
            else:
                version = self._input_version(task, of_call, uses, search)
                task.bundle = self._bundle(code, function, shared, of_call, version)
                links = _links(task, [each.group for each in of_call], [shared.reading.group], shared.names)
                self._add_parcels(task, self._parcels_of(of_call), links)
                self._expect_outputs(task, uses, search)
                held = function.in_objects | strings.in_library_objects(arguments)
                self._warn_of_objects(
                    task, held, search, [shared.names, *task.carried, *(each.large for each in of_call)]
                )
        return fingerprint.of_parts(keys) if keys else b""

    def _read_call(
        self,
        work: UserFunction,
        general: FunctionUses,
        search: Search,
        args: tuple[Any, ...],
        kwargs: Mapping[str, Any],
    ) -> CallUses:
        """Return the uses of one call, and advise a list of files if such readings have taken long."""
        start = time.thread_time()
        uses = self._reader.of_call(work.function, args, kwargs, general)
        seconds = time.thread_time() - start
        name = joblib_batches.name_of(args[0]) if args and joblib_batches.is_batch(args[0]) else work.name
        if seconds < _SLOW_READING or self._advice.has_warned(name):
            return uses
        self._reading_seconds[name] += seconds
        total = self._reading_seconds[name]
        if total >= _SECONDS_BEFORE_ADVICE:
            inputs = used_paths.inputs(uses.shared | uses.own, search, are_of_function=False)
            names = sorted({each.name for each in inputs})[:_ADVISED_FILES]
            message = (
                f"files=True has taken {total:.0f} s, because it reads the source of {name} for each "
                f"call. List the input files of all calls instead, as in files={names!r}, and any output "
                "files in outputs="
            )
            self._advice.warn(terminal.visible(message), topic=name)
        return uses

    def _warn_of_objects(
        self, task: Task, held: Mapping[str, str], search: Search, sent: list[Iterable[str]]
    ) -> None:
        """Warn of the paths in libraries' objects. Zarr, for one, takes missing files for zeros."""
        listed = [Path(path) for _, path in task.options.matched_files()]
        for text, class_name in held.items():
            named = search.of_argument(text) if strings.looks_like_path(text) else None
            if named is None or named.path.suffix == ".py" or file_hints.is_among(named.path, listed):
                continue
            if any(f"{name}/".startswith(f"{named.name}/") for names in sent for name in names):
                continue
            advice = file_hints.advice_for_path(named.path, task.options)
            message = (
                f"{task.work.name} gets a {class_name} that has the path {named.name}, but files=True "
                f"sends no files for a library's object. {advice}"
            )
            self._warnings.warn(terminal.visible(message), topic=(task.work.name, class_name))

    def _expect_outputs(self, task: Task, uses: CallUses, search: Search) -> None:
        every_use = uses.shared | uses.own
        written = used_paths.outputs(every_use, search)
        room = self._interface.room_for_outputs(task.options)
        implied = implied_outputs.expected(task, written.certain, written.possible, written.folders, room)
        task.writes = implied._replace(elsewhere=used_paths.outputs_elsewhere(every_use, search))
        task.skipped = used_paths.skipped(every_use, search)

    def as_paths(self, arguments: Iterable[Any]) -> list[Any]:
        """Return the arguments of a command, with a FileName for each string that names a file to send."""
        search = Search()
        converted = []
        for argument in arguments:
            named = search.of_argument(argument) if type(argument) is str else None
            files = _find(search, [named] if named else [])
            is_sent = files.paths and self._to_send(files) == files.paths
            converted.append(FileName(argument) if is_sent else argument)
        return converted

    def add_to_command(self, task: Task, of_arguments: Iterable[Mapping[str, Path]]) -> None:
        """Give a command's new task the small files of each argument. Raises ArgumentError."""
        present = bundle.read(task.bundle.data).inputs() if task.bundle else {}
        own = []
        for files in of_arguments:
            absent = {name: path for name, path in files.items() if name not in present}
            if missing := self.allowed_for_command(absent):
                # It keeps their contents: commands such as gzip change or remove their input.
                own.append(Parcel(missing, None))
                reason = "an argument of the command names it"
                self._interface.will_publish({name: Outgoing(path, reason) for name, path in missing.items()})
        links = _links(task, [sent_links.Group(each.files) for each in own], [], present)
        with self._lock:
            self._add_parcels(task, [self._waiting_parcels.setdefault(each.key, each) for each in own], links)

    def _function(self, work: UserFunction, code: CodeBundle) -> _Function:
        function = self._functions.get(work)
        if function is None or function.digest != code.digest:
            texts = strings.of_function(code)
            present = set(bundle.read(code.data).inputs())
            modules = named_modules.find(texts, (), code.mentions)
            in_objects = strings.in_library_objects(strings.values_of(code))
            uses = self._reader.of_function(work.function, code)
            unnamed = package_data.unnamed(code) if self._is_for_volunteers else set()
            function = _Function(
                code.digest, present, unnamed, texts, endings_among(texts), modules, in_objects, uses
            )
            self._functions[work] = function
        return function

    def _shared(self, function: _Function, uses: CallUses, search: Search, in_place: bool) -> _Shared:
        """Return the files that a call's arguments have not chosen. A map reads them only once."""
        key = used_paths.of_inputs(uses.shared), uses.is_complete
        last = function.shared.get(key)
        if last is not None and self._folders_of_map is not None:
            return last
        named = used_paths.inputs(uses.shared, search, are_of_function=True)
        if not uses.is_complete:
            named = _with_guesses(named, search.of_function(function.strings))
        files = _find(search, named, in_place)
        files.strings = function.strings
        present = function.present - function.unnamed
        files.confirm(present.intersection(files.paths))
        reading = self._read(files, last.reading if last else None, only_key=True, is_sent=not in_place)
        if last is not None and reading is last.reading:
            return last
        if len(function.shared) > parcels.MAX_SEPARATE:
            function.shared = {}
        absent = {name: path for name, path in reading.sent.items() if name not in present}
        unsent = function.unnamed.union(self._to_send(files, warns=False)) - absent.keys() - present
        function.shared[key] = _Shared(absent, reading, frozenset([*absent, *present]), frozenset(unsent))
        return function.shared[key]

    def _read_argument(
        self, named: NamedPath, search: Search, shared: _Shared, in_place: bool, texts: Iterable[set[str]]
    ) -> _Reading:
        """Return the files that one argument names, except those that are present in the bundle."""
        of_map, present = self._folders_of_map, shared.names
        if of_map is not None and (named, present) in of_map:
            return of_map[named, present]
        files = _find(search, [named], in_place)
        for name in [name for name in files.paths if name in present]:
            del files.paths[name]
        files.unkeyed = shared.unsent.intersection(files.paths)
        files.strings = itertools.chain.from_iterable(texts)
        reading = self._read(files, None, only_key=in_place, is_sent=not in_place)
        if of_map is not None and named.is_folder:
            of_map[named, present] = reading
        return reading

    def _read(self, files: _Found, last: _Reading | None, only_key: bool, is_sent: bool) -> _Reading:
        """Return the present state of files. They are read only if `last` and recent states don't match."""
        stamps = (
            tuple(files.paths),
            files.behind_link,
            files.unkeyed,
            {name for name in files.paths if files.named_by[name].is_guess},
            only_key,
            is_sent,
            data_files.stamps(files.paths.values()),
        )
        for earlier in (last, *self._recent_readings):
            if earlier is not None and earlier.stamps == stamps:
                return earlier
        sent = self._publish(files) if is_sent else self._to_send(files, warns=False)
        settings = [path for name, path in sent.items() if name in files.settings]
        reading = _Reading(stamps, modules=named_modules.find((), settings), sent=sent)
        if is_sent:
            packages = {named.path.name for named in files.named_by.values() if named.is_package}
            reading.modules |= named_modules.find(packages, mentions=set(named_modules.IMPORTERS))
            small, reading.large = data_files.by_size(sent)
            if small and not only_key:
                parcel = Parcel(small, self._parcel_memory)
                reading.parcel = self._waiting_parcels.setdefault(parcel.key, parcel)
        elif files.paths:
            reading.originals = Originals(files.paths)
        # Files that are not sent count, too: tasks in the program's folder read them.
        hashed = reading.parcel or reading.originals
        keyed = {name: path for name, path in files.paths.items() if name not in files.unkeyed}
        reading.digests = _digests_of(keyed, hashed.digests if hashed else {})
        reading.key = parcels.key_of(reading.digests) if keyed else b""
        self._recent_readings.append(reading)
        return reading

    def _publish(self, files: _Found, warns: bool = True) -> dict[str, Path]:
        """Ask the user about guesses, and tell the interface of the files that will leave.

        Returns these, with the list of the guesses that stay here, if any do. Raises ArgumentError.
        """
        sent = self._to_send(files, warns)
        outgoing = files.outgoing(sent)
        guessed = {name: file for name, file in outgoing.items() if file.is_guess}
        for name in guessed:
            if warning := files.named_by[name].warning:
                # Each call of a map may have its own file of settings.
                self._warnings.warn(terminal.visible(warning), topic=re.sub(r"\d+", "", warning))
        refused = self._consent.refused(guessed) if guessed and self._is_for_volunteers else set()
        sent = {name: path for name, path in sent.items() if name not in refused}
        self._interface.will_publish(files.outgoing(sent))
        return sent | guesses.list_for_tasks(refused, files.strings) if refused and warns else sent

    def _to_send(self, files: _Found, warns: bool = True) -> dict[str, Path]:
        """Return the files except secrets and those that a link leads out to."""
        inside = {name: path for name, path in files.paths.items() if name not in files.behind_link}
        if warns and len(inside) < len(files.paths):
            self._warn_of_link(files.paths[min(files.paths.keys() - inside.keys())])
        return self._through_gate(inside, warns)

    def _through_gate(self, files: Mapping[str, Path], warns: bool = True) -> dict[str, Path]:
        verdicts = {name: data_files.reason_to_keep(name, path) for name, path in files.items()}
        reasons = {name: reason for name, reason in verdicts.items() if reason}
        if warns and reasons:
            self._warnings.warn(private_files.warning(reasons))
        return {name: path for name, path in files.items() if name not in reasons}

    def allowed_for_command(self, files: Mapping[str, Path]) -> dict[str, Path]:
        """Return those files of a command's arguments that its task may get. Raises ArgumentError."""
        return self._through_gate(files) if self._interface.has_runtimes else dict(files)

    def _warn_of_link(self, path: Path) -> None:
        link = last_link(path, Path(path.anchor)) or path
        shown = Path(os.path.relpath(link)).as_posix() + "/" * link.is_dir()
        message = (
            f"volunteers don't get {shown}, because it is a link to {link.resolve()}, outside of the "
            f"program's directory. If they may read it, set files=[True, {shown!r}]"
        )
        # A folder of links would give a warning for each.
        self._warnings.warn(terminal.visible(message), topic=link.parent)

    def _input_version(self, task: Task, of_call: list[_Reading], uses: CallUses, search: Search) -> int:
        """Return a number that keeps a call out of processes that have had other versions of its files."""
        if not (self._interface.has_runtimes and (task.work.shares_jobs or task.options.keep_process)):
            return 0
        versions = self._input_versions[task.work.name]
        if not self._has_checked_inputs:
            versions.check()
            self._has_checked_inputs = self._folders_of_map is not None
        versions.add_places(used_paths.places(uses.own, search))
        for reading in of_call:
            if reading.parcel is not None:
                versions.add(reading.parcel)
        return versions.number

    def _bundle(
        self, code: CodeBundle, function: _Function, shared: _Shared, of_call: list[_Reading], version: int
    ) -> CodeBundle:
        """Return the code bundle with the function's files, and with the call's large ones."""
        with_large = [reading for reading in of_call if reading.large]
        key: tuple[Any, ...] = code.digest, version, shared.reading.key, shared.names
        key += tuple((reading.key, *reading.large) for reading in with_large)
        if key not in function.bundles:
            files = dict(shared.files)
            for reading in with_large:
                files.update(reading.large)
            if len(function.bundles) > parcels.MAX_SEPARATE:
                function.bundles = {}
            larger = _with_files(code, files, has_own_folder=self._interface.has_runtimes)
            function.bundles[key] = larger.changed({_INPUT_VERSION: b"%d" % version}) if version else larger
        return function.bundles[key]

    def _parcels_of(self, of_call: list[_Reading]) -> list[Parcel]:
        own = [reading.parcel for reading in of_call if reading.parcel]
        if not self._interface.completes_calls:
            return own
        return [
            self._waiting_parcels.setdefault(each.key, each) for each in parcels.few(own, self._parcel_memory)
        ]

    def _add_parcels(self, task: Task, of_call: list[Parcel], links: list[sent_links.Pair]) -> None:
        own = list(dict.fromkeys(of_call))
        if not own or task.bundle is None:
            return
        for parcel in own:
            parcel.calls += 1
        task.carried = tuple(parcel.digests for parcel in own)
        stored = list(getattr(task.call, "stored", ()))
        task.call = parcels.added(task.call, own, task.bundle.python.startswith("2."), links)
        if not self._interface.completes_calls:
            task.call = mapped_data.pickled(parcels.completed(task.call).call, stored)


def _links(
    task: Task, of_call: list[sent_links.Group], shared: list[sent_links.Group], in_bundle: Container[str]
) -> list[sent_links.Pair]:
    """Return the symbolic links that lead from or to the files of a call."""

    def name_in_bundle(real_path: str) -> str | None:
        name = relative_name(real_path)
        listed = (Path(path) for _, path in task.options.matched_files())
        return name if name and (name in in_bundle or file_hints.is_among(Path(real_path), listed)) else None

    return sent_links.among(of_call, shared, name_in_bundle)


def calls_of_map(iterables: Sequence[Any], star: bool) -> Iterator[tuple[Any, ...]]:
    """Return the arguments of a map's calls as far as they can be seen in advance."""
    if not any(map(strings.is_collection, iterables)):
        return iter(())
    if star:
        return (tuple(args) for args in iterables[0] if strings.is_collection(args))
    columns = [each if strings.is_collection(each) else itertools.repeat(UNKNOWN) for each in iterables]
    return zip(*columns, strict=False)


def _own_paths(
    uses: CallUses, function: _Function, arguments: list[Any], texts: set[str], search: Search
) -> list[NamedPath]:
    """Return the paths that only this call needs, given the strings in its arguments."""
    named = used_paths.inputs(uses.own, search, are_of_function=False)
    if uses.is_complete:
        return named
    numbers = [argument for argument in arguments if type(argument) is int]
    return _with_guesses(named, search.of_call(texts, numbers, function.endings))


def _with_guesses(known: list[NamedPath], by_strings: list[NamedPath]) -> list[NamedPath]:
    """Return the known paths, and as guesses those that the strings of unread code name."""
    guesses = [named if named.is_guess else named.guessed(used_paths.WITHOUT_SOURCE) for named in by_strings]
    return sorted({named.name: named for named in (*guesses, *known)}.values())


def _search_for(options: Options, is_output: Callable[[str], bool]) -> Search:
    listed = [path for _, path in options.matched_files()]
    return Search(options.outputs_in_place, listed, is_output)


def _find(search: Search, named_paths: list[NamedPath], in_place: bool = False) -> _Found:
    """Return the files of some paths. Raises ArgumentError.

    With `in_place`, nothing is sent, and tasks can also read the folders that settings name.
    """
    folders: set[NamedPath] = set()
    if in_place:
        folders.update(*map(search.folders_in_settings, named_paths))
        folders.difference_update(named_paths)
    files = _Found()
    allowed: set[str] = set()
    for named in (*named_paths, *sorted(folders)):
        try:
            paths = search.files_of(named)
        except OSError as error:
            raise ArgumentError(f"the directory {error.filename} cannot be read: {error.strerror}") from error
        files.paths.update(paths)
        if named not in folders:
            allowed.update(paths.keys() - search.behind_link(named, paths))
        for name in paths:
            if name not in files.named_by or files.named_by[name].is_guess:
                files.named_by[name] = named
    files.confirm(name for name, path in files.paths.items() if search.is_listed(path))
    files.behind_link = files.paths.keys() - allowed
    files.settings = {name for name in allowed if not search.may_be_output(name)}
    return files


def _digests_of(files: Mapping[str, Path], known: Mapping[str, str]) -> dict[str, str]:
    """Return the SHA-256 of files by their names, given that of those that have just been read."""
    try:
        return {name: known.get(name) or data_files.sha256(path) for name, path in files.items()}
    except OSError as error:
        raise ArgumentError(f"the file {error.filename} cannot be read: {error.strerror}") from error


def _require_values(modules: frozenset[str], code: CodeBundle) -> None:
    """Raise ModulesNeedValues if named modules lead to variables that a bundle may lack."""
    if not modules or code.program is None:
        return
    known = code.program.snapshot.modules
    unread = [name for name in sorted(modules) if name not in known.imported and not known.late.get(name)]
    if names := list(filter(unloaded.leads_to_values, unread)):
        raise ModulesNeedValues(list(map(named_modules.FoundModule, names)))


def _with_modules(code: CodeBundle, names: frozenset[str], function: _Function) -> CodeBundle:
    """Return a bundle that also has these modules. Raises FunctionError."""
    key = code.digest, names
    if key not in function.with_modules or not function.with_modules[key].sources.are_unchanged():
        larger = code.with_modules(names)
        function.with_modules[key] = replace(larger, without_arguments=code.without_arguments or code)
    return function.with_modules[key]


def _with_files(code: CodeBundle, files: Mapping[str, Path], has_own_folder: bool) -> CodeBundle:
    """Return a bundle that also has these files, and a folder for parcels. Raises FunctionError."""
    before = bundle.read(code.data)
    present = before.inputs()
    added = data_files.read({name: path for name, path in files.items() if name not in present})
    members = {bundle.FILES + name: content for name, content in added.contents.items()}
    if not has_own_folder:
        members[bundle.FILES + data_files.FOLDER_MARK] = b""
    facts = dict(before.file_facts)
    for fact, lines in added.facts.items():
        facts[fact] = "\n".join(filter(None, [facts.get(fact), lines]))
    if asked := sorted(files.keys() & before.modules().keys()):
        earlier = container.read(code.data, bundle.KIND).facts.get(ASKED_DATA, "")
        facts[ASKED_DATA] = "\n".join([*earlier.splitlines(), *asked])
    try:
        larger = code.changed(members, facts)
    except FormatError as error:
        raise FunctionError(f"the files of {code.shown_name} cannot be sent: {error}") from error
    return replace(larger, large=code.large + added.large, without_arguments=code.without_arguments or code)
