"""Turns a function into the code bundle that volunteers download. docs/formats.md describes the file.

Two forms: `pickled` accepts any function unchanged, and needs the same minor version of Python on the
volunteer's computer; `from_source` sends the function's text, which runs under a range of versions.
"""

from __future__ import annotations

import codecs
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from os import PathLike
from pickle import REDUCE, STOP, TUPLE1
from types import ModuleType
from typing import Any

import cloudpickle
from pymw_worker import arguments, bundle, container
from pymw_worker.errors import FormatError

from pymw.errors import ArgumentError, FunctionError
from pymw.programs.bundles import data_files, older_workers
from pymw.programs.bundles.data_files import PATHS, DataFiles, Files, LargeFile
from pymw.programs.bundles.source_text import source_of
from pymw.programs.changes import fingerprint
from pymw.programs.graph import call_arguments
from pymw.programs.graph.call_arguments import Call
from pymw.programs.graph.program import Program, name_of
from pymw.programs.graph.reach import Reach, Roots
from pymw.programs.large_data.stored_data import Stored
from pymw.programs.notices import Audience
from pymw.programs.own_modules.module_origin import is_own, top_of
from pymw.programs.own_modules.shipped_modules import Modules
from pymw.programs.own_modules.source_imports import Import
from pymw.programs.settings import values
from pymw.programs.settings.packing import PackedSettings
from pymw.programs.settings.values import Settings
from pymw.tasks import task_keys
from pymw.tasks.options import HERE

ModuleLike = str | PathLike[str] | ModuleType

_MODULES, _FILES = "modules/", "files/"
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
        digest: SHA-256 of the manifest, in hexadecimal.
        identity: The key of the function itself.
        modules: The names of the user's modules in it, and of the modules that it requires.
        asked: The versions that the program asked for; "" if the source determines them.
        large: The data files that are sent beside it.
        sends_installed: See Modules.
        stored: The large data that the function refers to.
        speaks_of: The packages that its pickle names, or that it imports when it is called.
        function: The function itself.
        for_settings: The imports of the program's settings, by package.
        without_arguments: The function's own bundle, if this one also has large arguments.
        program: The pickled program.
        settings: The settings that count for its key.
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

    def __getstate__(self) -> dict[str, Any]:
        """Pickle the parts that are sent, without the objects of the program."""
        return {**vars(self), "function": None, "program": None, "settings": ()}

    @cached_property
    def key(self) -> bytes:
        """Return 32 bytes that are the same in every process that bundles the same script and files."""
        return self.key_of(self.data, self.identity, fingerprint.of_module)

    def lasting_key(self) -> bytes | None:
        """Return a key that is equal under all versions of Python; None if the source is unknown."""
        identity = self.program and fingerprint.of_program(self.program, self.settings, by_source=True)
        return self.key_of(self.data, identity, fingerprint.of_module, "") if identity else None

    def key_of(
        self,
        data: bytes,
        identity: bytes,
        of_module: Callable[[bytes], bytes] | None = None,
        python: str | None = None,
    ) -> bytes:
        """Return the key of a function with a bundle's files; `of_module` keys the texts of modules."""
        if python is None:
            # If the source determines the versions, the key already covers them; older runs have this here.
            python = self.python if self.form == bundle.PICKLE else self.asked or "3.6-"
        box = container.read(data, bundle.KIND)
        parts = [self.entry, self.form, python, box.facts.get("requires", ""), identity]
        digests = {name: member.digest for name, member in box.members.items() if name != "function"}
        for name in digests:
            if of_module and name.startswith(_MODULES) and name.endswith(".py"):
                digests[name] = of_module(box.read(name)).hex()
        digests.update((f"{_FILES}{file.name}", file.sha256) for file in self.large)
        for name, digest in sorted(digests.items()):
            parts += [name, digest]
        return fingerprint.of_parts(parts)

    @property
    def required(self) -> frozenset[str]:
        """Return the names of the installed packages that the function needs to be loaded."""
        return frozenset(bundle.read(self.data).requires)

    @cached_property
    def local(self) -> bytes:
        """Return the bundle for processes on this computer, with the paths of large data files."""
        paths = "\n".join(str(file.path) for file in self.large)
        return self.changed({}, {PATHS: paths}).data if paths else self.data

    def changed(self, members: Mapping[str, bytes], facts: Mapping[str, str] | None = None) -> CodeBundle:
        """Return the bundle with these members and facts of its file added or replaced."""
        box = container.read(self.data, bundle.KIND)
        members = {name: box.read(name) for name in box.members} | dict(members)
        data = container.pack(bundle.KIND, {**box.facts, **(facts or {})}, members)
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
        # A pickle begins with two bytes for its protocol, and ends with one for STOP.
        return self.changed({"function": function[:2] + wrapper + function[2:-1] + TUPLE1 + REDUCE + STOP})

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
    def head_size(self) -> int:
        """Return the number of bytes before the contents of its files, such as their list."""
        members = container.read(self.data, bundle.KIND).members.values()
        return len(self.data) - sum(int(member.stored) for member in members)

    def signed(self, key: task_keys.TaskKey) -> CodeBundle:
        """Return the same bundle with a signature, for volunteers. Raises KeyFileError."""
        return replace(self, data=task_keys.sign(self.data, key))

    def arguments_file(
        self,
        task: str,
        pickle: bytes,
        run: str = "",
        compress: bool = False,
        network: bool = False,
        agreement: str = "",
        live: arguments.Live | None = None,
        outputs: tuple[str, ...] = (),
        most: int | None = None,
        timeout: float | None = None,
        gpu: tuple[str, int] | None = None,
    ) -> bytes:
        """Return the arguments file of a packed call; for volunteers it must then be signed.

        The arguments are those of pymw_worker.arguments.pack.
        """
        options = run, compress, network, agreement, live, outputs, most, timeout, gpu
        return bytes(arguments.pack(self.digest, task, pickle, *options))

    def arguments(
        self, task: str, args: tuple[Any, ...] = (), kwargs: Mapping[str, Any] | None = None
    ) -> bytes:
        """Return the arguments file of one call. Raises ArgumentError for arguments that cannot be sent."""
        call = self.pack(tuple(args), kwargs)
        if call.modules:
            raise ArgumentError(
                f"the arguments of {self.entry} need {', '.join(sorted(call.modules))}, "
                "which its code bundle lacks: name it in `modules`"
            )
        return self.arguments_file(task, call.pickle)

    def with_modules(self, names: Iterable[str]) -> CodeBundle:
        """Return the same function with these modules sent along or required, too.

        Raises FunctionError.
        """
        box, code = container.read(self.data, bundle.KIND), bundle.read(self.data)
        needed = Modules(self.sends_installed)
        needed.shipped.update((path, code.module(path)) for path in code.modules())
        needed.required.update(code.requires)
        needed.compiled.update(filter(None, box.facts.get("imports", "").split(",")))
        names = sorted(names)
        needed.need(names)
        # A table among the arguments may need the module that has registered an accessor with pandas.
        needed.find(one for name in names for one in self.for_settings.get(top_of(name), ()))
        python = self.python
        if self.form == bundle.SOURCE and not self.asked:
            python = _versions(code.function().decode(), needed)
        names = [name for name in box.members if name.startswith(_FILES)]
        files = DataFiles({one[len(_FILES) :]: box.read(one) for one in names}, self.large, code.file_facts)
        made = _packed(needed, files, self.entry, self.form, python, code.function())
        return replace(self, **made | {"modules": made["modules"] | self.modules})


def pickled(
    function: Callable[..., Any],
    modules: Iterable[ModuleLike] = (),
    files: Files = (),
    python: str = HERE,
    sends_installed: bool = False,
    settings: Settings = (),
    audience: Audience | None = None,
    roots: Roots = Roots(),  # noqa: B008  it is immutable
    known: dict[Any, Any] | None = None,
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
        audience: The workers; by default volunteers.
        roots: The needs of its calls' arguments.
        known: The parts of the program that earlier bundles have read, to use them as they were then.

    Raises:
        FunctionError: The function cannot be sent.
    """
    needed, audience = Modules(sends_installed), audience or Audience()
    named = frozenset([needed.add(module) for module in modules])
    entry, as_text, known = name_of(function), python != HERE, {} if known is None else known
    try:
        reach, packed = _reach(function, [roots, Roots(modules=named)], settings, audience, as_text, known)
        program = Program(reach, audience, known)
        data, stored = program.dumps(function, packed.pickles)
    except Warning:  # the program has made it an error
        raise
    except (Exception, SystemExit) as error:
        reason = call_arguments.reason(error)
        raise FunctionError(f"the function {entry} cannot be pickled: {reason}") from error
    packages = frozenset(program.packages)
    needed.find(program.imports)
    needed.find(one for package in ("builtins", *packages) for one in packed.imports.get(package, ()))
    if older_workers.needs_more(data, needed.shipped.values()):
        data = older_workers.with_pickle(data)
    data = data if audience.is_private else older_workers.with_state(data)
    matter = values.that_matter(packed.settings)
    return CodeBundle(
        **_packed(needed, data_files.read(files), entry, bundle.PICKLE, python, data),
        identity=(audience.is_stored and fingerprint.of_program(program, matter)) or b"",
        sends_installed=sends_installed,
        stored=stored,
        speaks_of=packages,
        function=function,
        program=program,
        settings=matter,
        for_settings=packed.imports,
    )


def _reach(
    function: Any, roots: list[Roots], settings: Settings, audience: Audience, as_text: bool, known: Any
) -> tuple[Reach, PackedSettings]:
    """Return what a function reaches, and the modules that the settings of its libraries import."""
    reach = Reach(function, roots, as_text, audience.is_private, known)
    packed = PackedSettings(settings, audience, reach)
    libraries = {"builtins", *map(top_of, reach.libraries)}
    more = {one.module for name in libraries for one in packed.imports.get(name, ()) if is_own(one.module)}
    if more - reach.modules.keys():
        reach = Reach(function, [*roots, Roots(modules=frozenset(more))], as_text, audience.is_private, known)
    return reach, packed


def from_source(
    function: Callable[..., Any],
    dep_funcs: Iterable[Callable[..., Any]] = (),
    modules: Iterable[ModuleLike] = (),
    files: Files = (),
    python: str = "",
) -> CodeBundle:
    """Bundle a function's source, for workers with any Python in a range.

    Args:
        function: A function that is defined with `def`.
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
    source = source_of(function, dep_funcs, names, needed)
    identity = fingerprint.of_parts([(_CODING + source).encode()])
    versions = python or _versions(source, needed)
    data = (_CODING + older_workers.adapted(source, versions)).encode()
    if older_workers.needs_more(data, needed.shipped.values()):
        data = older_workers.with_source(data)
    made = _packed(needed, data_files.read(files), name_of(function), bundle.SOURCE, versions, data)
    return CodeBundle(**made, identity=identity, asked=python)


def _packed(
    needed: Modules, files: DataFiles, entry: str, form: str, python: str, function: bytes
) -> dict[str, Any]:
    """Make a bundle's file; return the fields of CodeBundle that describe it. Raises FunctionError."""
    version = cloudpickle.__version__ if form == bundle.PICKLE else None
    contents = needed.shipped, files.contents, needed.required, version, needed.compiled, files.facts
    try:
        data = bundle.pack(form, entry, python, function, *contents)
        made = {"data": data, "digest": bundle.read(data).digest, "large": files.large}
    except FormatError as error:
        raise FunctionError(f"the function {entry} cannot be bundled: {error}") from error
    modules = frozenset(needed.followed) | needed.required
    return {"entry": entry, "form": form, "python": python, "modules": modules, **made}


def _versions(source: str, needed: Modules) -> str:
    """Return the versions of Python that support everything in a function's source and its modules."""
    from pymw.programs.bundles import oldest_python  # noqa: PLC0415  only needed for source, and imports much

    return oldest_python.versions(source, needed.shipped)
