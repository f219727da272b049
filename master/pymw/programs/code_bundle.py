"""Turns a function into the code bundle that volunteers download (docs/contributors/formats.md).

Two forms: `pickled` accepts any function unchanged, and needs the same minor version of Python on the
volunteer's computer; `from_source` sends the function's text, which runs under a range of versions.
"""

from __future__ import annotations

import codecs
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from os import PathLike
from pathlib import Path
from pickle import REDUCE, STOP, TUPLE1
from types import ModuleType
from typing import Any

import cloudpickle
from pymw_packager import hashing
from pymw_packager.private_keys import TaskKey
from pymw_worker.errors import FormatError
from pymw_worker.formats import arguments, bundle, container

from pymw.errors import ArgumentError, FunctionError
from pymw.files import data_files, spool
from pymw.files.data_files import DataFiles, Files, LargeFile
from pymw.programs.bundles import old_bundles, partials, python_2, reporting, worker_calls
from pymw.programs.bundles.source_text import source_of
from pymw.programs.changes import fingerprint
from pymw.programs.graph import call_arguments
from pymw.programs.graph.by_name import Requested
from pymw.programs.graph.call_arguments import Call
from pymw.programs.graph.dependencies import NO_DEPENDENCIES, Dependencies
from pymw.programs.graph.program import PickleCache, Program, name_of, without_partials
from pymw.programs.graph.snapshot import Snapshot
from pymw.programs.graph.traversal import take_named_part, take_snapshot
from pymw.programs.large_data import lean_function
from pymw.programs.large_data.blobs import Blob, Named
from pymw.programs.large_data.lean_function import LeanFunction
from pymw.programs.large_data.stored_data import Stored
from pymw.programs.notices import Workers
from pymw.programs.own_modules import open_files, replaced, unsendable
from pymw.programs.own_modules.module_origin import is_own, top_of
from pymw.programs.own_modules.named_modules import FoundModule
from pymw.programs.own_modules.shipped_modules import Modules
from pymw.programs.own_modules.source_imports import Import
from pymw.programs.own_modules.sources import Sources
from pymw.programs.settings import time_zone, values, whole_process
from pymw.programs.settings.packing import PackedSettings, imports_for_filters
from pymw.programs.settings.values import Settings
from pymw.system.files import write as write_file
from pymw.tasks import task_keys
from pymw.tasks.options import HERE

ModuleLike = str | PathLike[str] | ModuleType

_MODULES, _FILES = "modules/", "files/"
# A fact with the hash of `bound`, so that digests tell the values of a partial apart. Workers never get it.
_BOUND = "bound"
# A fact with a line for each package or file whose data travel although no code names them.
ASKED_DATA = "asked-data"
_CODING = "# -*- coding: utf-8 -*-\n"

# Every bundle needs this codec. If `submit` imported it, Python could drop a Ctrl-C that comes just then.
codecs.lookup("utf-16-le")


@dataclass(frozen=True)
class CodeBundle:
    """A function with everything that it needs, as bytes to send.

    Attributes:
        entry: The function's name.
        form: `bundle.PICKLE` or `bundle.SOURCE`.
        python: The versions of Python that can run it, in the format of the launcher's `--python`.
        data: The file, except for the data files that are spooled; workers get `streamed` or `whole`.
        digest: SHA-256 of the file's manifest, in hexadecimal.
        identity: The key of the function with its variables and settings, but without modules and files.
        modules: The names of the user's modules in the file, and of the modules that it requires.
        asked: The versions that the program asked for; "" if the source determines them.
        large: The data files that are sent beside the file, and those that are spooled.
        sends_installed: See Modules.
        stored: The large data that the function refers to, for processes on this computer.
        blobs: The large data that it names, for PyMW's worker.
        bound: The values of its partial, if each job's arguments must bring them.
        whole_function: For a run, the member `function` with its blobs and its partial, if it lacks these.
        speaks_of: The packages that its pickle names, or that it imports when it is called.
        function: The function itself.
        for_settings: The imports that the program's settings cause, by the package that they are for.
        without_arguments: The function's own bundle, if this one has more that calls have added.
        program: The function's variables, for a bundle with a pickle.
        settings: The settings that count for its key.
        failure_note: For the exceptions of its tasks: what the program has registered, and they lack.
        sources: Where its modules were read; after `with_modules`, only those that this has read.
        makes_calls: Whether its function takes a list of calls; see several_calls.making_calls.
        calls_key: What `makes_calls` adds to its keys.
        may_report: Whether its code may call `report` or `checkpoint.every`.
    """

    entry: str
    form: str
    python: str
    data: bytes = field(repr=False)
    digest: str
    identity: bytes = field(repr=False)
    modules: frozenset[str] = field(repr=False)
    asked: str = ""
    large: tuple[LargeFile, ...] = field(default=(), repr=False)
    sends_installed: bool = False
    stored: tuple[Stored, ...] = field(default=(), repr=False)
    speaks_of: frozenset[str] = field(default=frozenset(), repr=False)
    function: Callable[..., Any] | None = field(default=None, repr=False, compare=False)
    for_settings: Mapping[str, list[Import]] = field(default_factory=dict, repr=False, compare=False)
    without_arguments: CodeBundle | None = field(default=None, repr=False, compare=False)
    program: Program | None = field(default=None, repr=False, compare=False)
    settings: Settings = field(default=(), repr=False, compare=False)
    blobs: tuple[Blob, ...] = field(default=(), repr=False, compare=False)
    bound: Named | None = field(default=None, repr=False, compare=False)
    whole_function: bytes = field(default=b"", repr=False, compare=False)
    failure_note: str = field(default="", repr=False, compare=False)
    sources: Sources = field(default_factory=Sources, repr=False, compare=False)
    makes_calls: bool = False
    calls_key: str = field(default=old_bundles.CALLS_KEY, repr=False)
    may_report: bool = False

    @property
    def shown_name(self) -> str:
        """The function's name in messages. `entry` is "partial" for a partial, and counts for keys."""
        return self.entry if self.function is None else name_of(without_partials(self.function))

    def __getstate__(self) -> dict[str, Any]:
        """Pickle the parts that are sent, without the objects of the program."""
        return {**vars(self.whole), "function": None, "program": None, "settings": (), "sources": None}

    @cached_property
    def key(self) -> bytes:
        """Return 32 bytes that are the same in every process that bundles the same script and files."""
        return self.key_of(self.data, self.identity, fingerprint.of_module)

    @cached_property
    def unbound_digest(self) -> str:
        """Return a digest that is equal for bundles which differ only in the values of their partial."""
        if self.bound is None:
            return self.digest
        archive = container.read(self.data, bundle.KIND)
        parts = [f"{fact}: {text}" for fact, text in archive.facts.items() if fact != _BOUND]
        parts += [f"{member.digest} {name}" for name, member in archive.members.items()]
        return fingerprint.of_parts(sorted(parts)).hex()

    def unbound(self) -> CodeBundle:
        """Return the bundle that workers get, which is the same for all values of its partial."""
        return self if self.bound is None else replace(self.changed({}, {_BOUND: None}), bound=None)

    def self_contained(self) -> bytes:
        """Return the file that a run saves, which needs neither blobs nor a partial from elsewhere."""
        if not self.whole_function:
            return self.data
        return self.changed({"function": self.whole_function}, {_BOUND: None}).data

    @cached_property
    def mentions(self) -> frozenset[str]:
        """Return the names and short strings in the function's code, and in the modules that it imports."""
        from pymw.programs.bundles import mentions  # noqa: PLC0415  only tasks with layers need it

        words = (
            mentions.of_program(self.program, self.function) if self.program else mentions.of_file(self.data)
        )
        code = bundle.read(self.data)
        for path in code.modules():
            module = path.removesuffix(".py").removesuffix("/__init__").replace("/", ".")
            # A bundle from a run does not know which of its modules are imported.
            if path.endswith(".py") and (module in self.modules or not self.modules):
                words |= mentions.of_source(code.module(path))
        return frozenset(words)

    def require_all_modules(self) -> None:
        """Raise FunctionError if a worker that has only this bundle would lack one of the user's modules."""
        if self._why_incomplete:
            raise FunctionError(self._why_incomplete)

    @cached_property
    def _why_incomplete(self) -> str:
        statements = self.program.imports if self.program else ()
        imported = {name for statement in statements for name in (statement.module, *statement.taken())}
        return unsendable.reason(self.modules, bundle.read(self.data).modules(), imported)

    def lasting_key(self) -> bytes | None:
        """Return a key that is equal under all versions of Python; None if the source is unknown."""
        if self.program is None:
            return None
        identity = fingerprint.of_program(self.program, self.settings, by_source=True)
        if identity is None:
            return None
        return self.key_of(self.data, identity, fingerprint.of_module, python="")

    def key_of(
        self,
        data: bytes,
        identity: bytes,
        of_module: Callable[[bytes], bytes] | None = None,
        python: str | None = None,
    ) -> bytes:
        """Return the key of a function with the modules and data files of a bundle.

        Args:
            data: The bundle's file.
            identity: The key of the function itself.
            of_module: Returns the key of a module's text. By default every byte of it counts.
            python: The versions of Python that count; by default this bundle's.
        """
        if python is None:
            python = self._python_for_key()
        archive = container.read(data, bundle.KIND)
        digests = {old_bundles.CALLS_MEMBER: self.calls_key} if self.makes_calls else {}
        for name, member in archive.members.items():
            if of_module and name.startswith(_MODULES) and name.endswith(".py"):
                digests[name] = of_module(archive.read(name)).hex()
            elif name != "function":
                digests[name] = member.digest
        for file in self.large:
            digests[f"{_FILES}{file.name}"] = file.sha256
        parts = [self.entry, self.form, python, archive.facts.get("requires", ""), identity]
        for name, digest in sorted(digests.items()):
            parts += [name, digest]
        return fingerprint.of_parts(parts)

    def _python_for_key(self) -> str:
        if self.form == bundle.PICKLE:
            return self.python
        # Versions that the source determines are covered by the source. Older runs have this range instead.
        return self.asked or "3.6-"

    @property
    def required(self) -> frozenset[str]:
        """Return the names of the installed packages that the function needs to be loaded."""
        return frozenset(bundle.read(self.data).requires)

    @cached_property
    def local(self) -> bytes:
        """Return the bundle for processes on this computer, with the paths of large data files."""
        return b"".join(self.streamed(is_local=True).pieces()) if self.large else self.data

    @property
    def beside(self) -> tuple[LargeFile, ...]:
        """Return the data files that are sent beside the bundle."""
        return tuple(file for file in self.large if not file.copy)

    @cached_property
    def spooled_size(self) -> int:
        """Return the bytes of its data files that are spooled."""
        return sum(file.nbytes for file in self.large if file.copy)

    def streamed(self, compress: bool = False, is_local: bool = False) -> spool.StreamedContainer:
        """Return the file for workers, with the spooled files as members. Raises FunctionError, OSError.

        With `is_local`, it also has the paths of the large data files on this computer.
        """
        archive = container.read(self.data, bundle.KIND)
        members = {
            name: spool.Content(member.size, member.digest, partial(archive.read, name))
            for name, member in archive.members.items()
        }
        members.update((_FILES + file.name, file.copy) for file in self.large if file.copy)
        facts = {fact: text for fact, text in archive.facts.items() if fact != bundle.LARGE}
        if self.beside:
            facts[bundle.LARGE] = "\n".join(file.line for file in self.beside)
        if self.beside and is_local:
            facts[bundle.PATHS] = "\n".join(str(file.path) for file in self.beside)
        keep = None
        if compress:
            keep = spool.Spool().add if self.spooled_size else spool.in_memory
        try:
            return spool.StreamedContainer(bundle.KIND, facts, members, keep)
        except FormatError as error:
            raise FunctionError(f"the function {self.shown_name} cannot be bundled: {error}") from error

    def write(self, path: Path) -> str:
        """Write the file for workers on this computer; return its digest. Raises FunctionError, OSError."""
        if not self.spooled_size:
            write_file(path, [self.data], sync=False)
            return self.digest
        streamed = self.streamed()
        write_file(path, streamed.pieces(), sync=False)
        return streamed.digest

    @property
    def whole(self) -> CodeBundle:
        """Return the bundle with its spooled files in memory, for interfaces that send it as bytes."""
        return self._unspooled if self.spooled_size else self

    @cached_property
    def _unspooled(self) -> CodeBundle:
        streamed = self.streamed()
        return replace(self, data=b"".join(streamed.pieces()), digest=streamed.digest, large=self.beside)

    def changed(
        self, members: Mapping[str, bytes], facts: Mapping[str, str | None] | None = None
    ) -> CodeBundle:
        """Return the bundle with these members and facts of its file added or replaced; None removes one."""
        archive = container.read(self.data, bundle.KIND)
        all_members = {name: archive.read(name) for name in archive.members}
        all_members.update(members)
        given = {**archive.facts, **(facts or {})}
        all_facts = {fact: text for fact, text in given.items() if text is not None}
        data = container.pack(bundle.KIND, all_facts, all_members)
        return replace(self, data=data, digest=bundle.read(data).digest)

    def wrapped(self, source: str, wrapper: bytes) -> CodeBundle:
        """Return the bundle with its function inside of another one.

        Args:
            source: For a bundle of source, lines to append; the function's lines keep their numbers.
            wrapper: For a pickle, instructions that load a callable, which is called with the function.
        """
        function = bundle.read(self.data).function()
        if self.form == bundle.SOURCE:
            return self.changed({"function": function + source.encode()})
        whole_function = self.whole_function and _wrapped_pickle(self.whole_function, wrapper)
        changed = self.changed({"function": _wrapped_pickle(function, wrapper)})
        return replace(changed, whole_function=whole_function)

    def pack(self, args: tuple[Any, ...] = (), kwargs: Mapping[str, Any] | None = None) -> Call:
        """Pickle the arguments of one call.

        If the call's `modules` are not empty, the call needs the bundle `with_modules(call.modules)`. Raises
        ArgumentError for arguments that cannot be sent.
        """
        is_source = self.form == bundle.SOURCE
        as_text = not is_source and self.python != HERE
        return call_arguments.pack(self.entry, args, kwargs or {}, self.modules, is_source, as_text)

    def compressed(self) -> CodeBundle:
        """Return a smaller form of the bundle for sending over a network. Its digest differs."""
        data = bytes(container.compressed(self.data, bundle.KIND))
        return replace(self, data=data, digest=container.read(data, bundle.KIND).digest)

    @property
    def unpacked_size(self) -> int:
        """Return the number of bytes in its files and blobs, before any compression."""
        members = container.read(self.data, bundle.KIND).members.values()
        blobs = self.blobs + (self.bound.blobs if self.bound else ())
        beside = self.spooled_size + sum(blob.size for blob in blobs)
        return beside + sum(int(member.size) for member in members)

    def signed(self, key: TaskKey) -> CodeBundle:
        """Return the same bundle with a signature, for volunteers. Raises KeyFileError."""
        return replace(self, data=task_keys.sign(self.data, key))

    def arguments_file(self, task: str, pickle: bytes) -> bytes:
        """Return the arguments file of a packed call without options; volunteers need it signed."""
        return bytes(arguments.write(self.digest, task, pickle))

    def arguments(
        self, task: str, args: tuple[Any, ...] = (), kwargs: Mapping[str, Any] | None = None
    ) -> bytes:
        """Return the arguments file of one call. Raises ArgumentError for arguments that cannot be sent."""
        call = self.pack(tuple(args), kwargs)
        if call.modules:
            raise ArgumentError(
                f"the arguments of {self.shown_name} need {', '.join(sorted(call.modules))}, "
                "which its code bundle lacks: name it in `modules`"
            )
        return self.arguments_file(task, call.pickle)

    def with_modules(self, names: Iterable[str]) -> CodeBundle:
        """Return the same function with these modules sent along or required, too.

        Raises FunctionError.
        """
        archive = container.read(self.data, bundle.KIND)
        contents = bundle.read(self.data)
        needed = Modules(self.sends_installed)
        needed.shipped.update((path, contents.module(path)) for path in contents.modules())
        needed.required.update(contents.requires)
        needed.compiled.update(filter(None, archive.facts.get("imports", "").split(",")))
        needed.asked.update(filter(None, archive.facts.get(ASKED_DATA, "").split("\n")))
        names = sorted(names)
        needed.need(names)
        for name in names:  # a table among the arguments may need the module that has registered an accessor
            needed.find(self.for_settings.get(top_of(name), ()))

        python = self.python
        if self.form == bundle.SOURCE and not self.asked:
            python = _versions_for(contents.function().decode(), needed)
        file_names = [name for name in archive.members if name.startswith(_FILES)]
        small_files = {name.removeprefix(_FILES): archive.read(name) for name in file_names}
        files = DataFiles(small_files, self.large, contents.file_facts | _fact_of(self.bound))
        larger = _pack(needed, files, self.entry, self.form, python, contents.function())
        modules = larger.modules | self.modules
        return replace(
            self,
            python=python,
            data=larger.data,
            digest=larger.digest,
            large=larger.large,
            modules=modules,
            sources=larger.sources,
        )


def _wrapped_pickle(function: bytes, wrapper: bytes) -> bytes:
    protocol, instructions = function[:2], function[2:].removesuffix(STOP)
    return protocol + wrapper + instructions + TUPLE1 + REDUCE + STOP


def _fact_of(bound: Named | None) -> dict[str, str]:
    return {} if bound is None else {_BOUND: hashing.sha256(bound.pickle)}


def pickled(
    function: Callable[..., Any],
    modules: Iterable[ModuleLike] = (),
    files: Files = (),
    python: str = HERE,
    sends_installed: bool = False,
    settings: Settings = (),
    workers: Workers | None = None,
    dependencies: Dependencies = NO_DEPENDENCIES,
    cache: PickleCache | None = None,
) -> CodeBundle:
    """Bundle a function with cloudpickle, for workers with one minor version of Python.

    The user's modules that it refers to are sent along; installed ones must exist in the worker's Python.

    Args:
        function: Any callable.
        modules: Names, paths or modules that cannot be found, such as those imported by a computed name.
        files: Data files for the task's folder: paths, or a mapping from their names there to paths.
        python: The workers' version; if it is not this program's, the text of functions is sent.
        sends_installed: See Modules.
        settings: The program's settings.
        workers: The workers; by default volunteers.
        dependencies: The parts of the program that the arguments of its calls need.
        cache: The variables that earlier bundles have pickled, to send them as they were then.

    Raises:
        FunctionError: The function cannot be sent.
    """
    workers = workers or Workers()
    cache = cache or PickleCache()
    needed = Modules(sends_installed)
    starts = dependencies, _add_requested(needed, modules)
    try:
        snapshot, sent_settings = _read_program(function, starts, settings, workers, python != HERE, cache)
        program = Program(snapshot, workers, cache, values.environment_in(settings))
        lean = lean_function.of(program, function, sent_settings.pickles, workers)
    except Warning:  # the program has made it an error
        raise
    except (Exception, SystemExit) as error:
        raise _cannot_be_pickled(name_of(without_partials(function)), error) from error

    _find_modules(needed, program, sent_settings)
    packed = _pack_pickle(lean, needed, data_files.read(files), name_of(function), python, workers)

    settings_in_key = values.that_matter(sent_settings.settings)
    identity = fingerprint.of_program(program, settings_in_key) if workers.is_stored else None
    return replace(
        packed,
        identity=identity or b"",
        sends_installed=sends_installed,
        speaks_of=frozenset(program.packages),
        function=function,
        program=program,
        settings=settings_in_key,
        for_settings=sent_settings.imports,
        failure_note=sent_settings.failure_note,
        may_report=reporting.in_imports(program.imports) or reporting.in_sources(needed.shipped.values()),
    )


def _pack_pickle(
    lean: LeanFunction,
    needed: Modules,
    files: DataFiles,
    entry: str,
    python: str,
    workers: Workers,
) -> CodeBundle:
    """Do what `_pack` does for a pickled function."""
    complete = bytes if workers.is_private else worker_calls.pickle_with_foreign_paths
    files = replace(files, facts=files.facts | _fact_of(lean.bound))
    packed = _pack(needed, files, entry, bundle.PICKLE, python, complete(lean.pickle))
    whole_function = lean.whole and complete(lean.whole)
    return replace(
        packed, stored=lean.stored, blobs=lean.blobs, bound=lean.bound, whole_function=whole_function
    )


def _add_requested(needed: Modules, modules: Iterable[ModuleLike]) -> Requested:
    """Add the modules of the option `modules`, and return their names."""
    names = [(needed.add(module), isinstance(module, FoundModule)) for module in modules]
    whole = frozenset(name for name, is_found in names if not is_found)
    return Requested(whole, entered=frozenset(name for name, _ in names))


def _read_program(
    function: Any,
    starts: tuple[Dependencies, Requested],
    settings: Settings,
    workers: Workers,
    as_text: bool,
    cache: PickleCache,
) -> tuple[Snapshot, PackedSettings]:
    """Return what a function reaches, also from `starts`, and the settings that concern it."""
    replaced.warn()
    dependencies, requested = starts
    extra = [dependencies, Dependencies(modules=requested.entered)]
    may_guess = workers.is_private
    snapshot = take_snapshot(function, extra, as_text, may_guess, cache.values)
    sent_settings = PackedSettings(settings, workers, snapshot)
    # A setting may lead to more of the program, such as the module of a function that a library now calls.
    own_modules: set[str] = set()
    for package in {"builtins", *map(top_of, snapshot.modules.libraries)}:
        imported = (statement.module for statement in sent_settings.imports.get(package, ()))
        own_modules.update(filter(is_own, imported))
    requested = requested._replace(entered=requested.entered | own_modules)
    if own_modules - snapshot.modules.imported.keys():
        extra = [*extra, Dependencies(modules=frozenset(own_modules))]
        snapshot = take_snapshot(function, extra, as_text, may_guess, cache.values)
    has_attributes = snapshot.modules.imported or snapshot.definitions.class_variables
    if has_attributes and not workers.is_private:  # `pymw retry` may send a run's bundles to volunteers
        snapshot.named = take_named_part(snapshot, extra, requested, cache.values)
    snapshot.modules.submodules += sorted(imports_for_filters(settings, snapshot))
    snapshot.modules.submodules += sorted(whole_process.modules_to_import(sent_settings.settings))
    if workers.is_local:
        open_files.share(snapshot.modules.imported, snapshot.code.names)
    return snapshot, sent_settings


def _cannot_be_pickled(entry: str, error: BaseException) -> FunctionError:
    return FunctionError(f"the function {entry} cannot be pickled: {call_arguments.reason(error)}")


def _find_modules(needed: Modules, program: Program, settings: PackedSettings) -> None:
    """Add the modules that the function imports, and those that the settings of its packages need."""
    needed.find(program.imports)
    for package in ("builtins", *program.packages):
        needed.find(settings.imports.get(package, ()))


def from_source(
    function: Callable[..., Any],
    dep_funcs: Iterable[Callable[..., Any]] = (),
    modules: Iterable[ModuleLike] = (),
    files: Files = (),
    python: str = "",
) -> CodeBundle:
    """Bundle a function's source, for workers with any Python in a range.

    Args:
        function: A function that is defined with `def`, or a `functools.partial` of one.
        dep_funcs: Other functions and classes of the same program that it calls.
        modules: As in `pickled`; those that the program has imported and the function uses need not be named.
        files: As in `pickled`.
        python: The versions under which the source has the same meaning, such as "2.7-3.12" or "3.6-"; "" for
            all that support what the source uses.

    Raises:
        FunctionError: The function cannot be sent.
    """
    needed = Modules()
    names = [needed.add(module) for module in modules]
    binding = partials.binding_of(function)
    source = source_of(binding.function, dep_funcs, names, needed) + binding.lines
    needed.need(sorted(binding.modules))
    identity = fingerprint.of_parts([(_CODING + source).encode()])
    versions = python or _versions_for(source, needed)
    data = (_CODING + python_2.adapted(source, versions)).encode()
    may_report = reporting.in_sources([data, *needed.shipped.values()])
    data = worker_calls.source_with_foreign_paths(data)
    packed = _pack(needed, data_files.read(files), binding.entry, bundle.SOURCE, versions, data)
    return replace(packed, identity=identity, asked=python, may_report=may_report)


def _pack(
    needed: Modules, files: DataFiles, entry: str, form: str, python: str, function: bytes
) -> CodeBundle:
    """Write a bundle's file, and return it as a CodeBundle without an identity. Raises FunctionError."""
    cloudpickle_version = cloudpickle.__version__ if form == bundle.PICKLE else None
    files, shipped = files.beside(needed.shipped)
    if asked := sorted(name for name in needed.asked if any(map(partial(_is_below, name), shipped))):
        files = replace(files, facts=files.facts | {ASKED_DATA: "\n".join(asked)})
    try:
        data = bundle.pack(
            form,
            entry,
            python,
            function,
            shipped,
            files.contents,
            needed.required,
            cloudpickle_version,
            needed.compiled,
            files.facts | time_zone.facts(),
        )
        digest = bundle.read(data).digest
    except FormatError as error:
        raise FunctionError(f"the function {entry} cannot be bundled: {error}") from error
    modules = frozenset(needed.followed) | needed.required
    return CodeBundle(
        entry,
        form,
        python,
        data,
        digest,
        identity=b"",
        modules=modules,
        large=files.large,
        sources=needed.sources,
    )


def _is_below(top: str, name: str) -> bool:
    return f"{name}/".startswith(f"{top}/")


def _versions_for(source: str, needed: Modules) -> str:
    """Return the versions of Python that support everything in a function's source and its modules."""
    from pymw.programs.bundles import oldest_python  # noqa: PLC0415  only needed for source, and imports much

    return oldest_python.versions(source, needed.shipped)
