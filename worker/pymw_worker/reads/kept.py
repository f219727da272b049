"""Remembers what a process has read for later calls too.

    @functools.cache
    def table():
        return pandas.read_csv("table.csv")     # only the first call opens it, but all depend on it

What an import, a function's loading or an initializer reads always stays. For a call's own reading, the
variables that the code on the stack names are compared before it, and after the call. If one has changed, it
may hold what was read, and that counts for each call that begins while the variable has this value.

The first call may also read its own file, and fill a cache elsewhere. So once a call has read at a site
without changing anything, all that was read at that site is forgotten, and it is not compared again.
"""

import itertools
import sys
import types

from pymw_worker import dictionaries
from pymw_worker.formats import input_list
from pymw_worker.reads import sites
from pymw_worker.task_api import repeated_imports

_DEEPEST = 4
_FEW = 16  # items of a container that are compared one by one
_ATOMS = frozenset([int, float, bool, complex, type(None), str, type("".encode("ascii"))])
_CONTAINERS = dictionaries.DICTS + (list, set, tuple)
_CALLED = "(called)"  # in the place of a module: the holder is the called object
_MOST_HOLDERS = 1000


class Comparison(object):
    """The variables that the code of a stack names, as they were when it was about to read."""

    def __init__(self, frame, called):
        frames = [each for each in sites.frames_above(frame) if _may_keep(each)]
        self._codes = set([id(each.f_code) for each in sites.frames_above(frame)])
        self._names = set([name for each in frames for name in each.f_code.co_names])
        self._variables = {(_CALLED, ""): {"": called}}  # the namespace of each, by module and name
        for each in frames:
            namespace, code = each.f_globals, each.f_code
            for name in code.co_names + (code.co_name,):
                self._variables[str(namespace.get("__name__")), name] = namespace
        self._before = self._states()

    def changed(self):
        """Return the module, the name and the namespace of each variable that has changed."""
        after = self._states()
        changed = [key + (self._variables[key],) for key in after if after[key] != self._before[key]]
        return [(module, name, names) for module, name, names in changed if names.get(name) is not None]

    def _states(self):
        return dict([(key, self._state(names.get(key[1]), 0)) for key, names in self._variables.items()])

    def _state(self, value, depth):
        """Return what differs if a cache in a value gets an entry."""
        kind = type(value)
        if kind in _ATOMS or depth > _DEEPEST:
            return id(value)
        if issubclass(kind, _CONTAINERS):
            return id(value), self._state_of_container(value, kind, depth)
        if kind.__name__ == "_lru_cache_wrapper":
            return object() if self._is_running(value) else 0  # it gets an entry when it returns
        parts = self._parts_of_function(value) if kind is types.FunctionType else self._parts(value, kind)
        # A lazy import adds a module to its package.
        return id(value), [self._state(part, depth + 1) for part in parts if not _is_library(part)]

    def _is_running(self, wrapper):
        for _ in range(_DEEPEST):
            wrapper = _attributes_of(wrapper).get("__wrapped__")
            if type(wrapper) is types.FunctionType and id(wrapper.__code__) in self._codes:
                return True
        return False

    def _state_of_container(self, container, kind, depth):
        base = [each for each in _CONTAINERS if issubclass(kind, each)][0]
        size = base.__len__(container)
        items = base.values(container) if base in dictionaries.DICTS else base.__iter__(container)
        if size <= _FEW:
            return [self._state(item, depth + 1) for item in list(items)]
        # A cache that is full drops its oldest entry for each new one.
        return size, list(map(id, itertools.islice(items, _FEW)))  # novm

    def _parts_of_function(self, function):
        parts = list(vars(function).values()) + [function.__defaults__, function.__kwdefaults__]
        for cell in function.__closure__ or ():
            try:
                parts.append(cell.cell_contents)
            except ValueError:  # it is empty
                pass
        return parts

    def _parts(self, value, kind):
        if kind is types.MethodType:
            return [value.__self__, value.__func__]
        if kind.__name__ == "partial":
            return [value.func, value.args, value.keywords]
        if kind in (staticmethod, classmethod, property):
            return [value.fget if kind is property else value.__func__]
        if _is_library(value):  # if its code keeps anything, its own frames are on the stack
            return []
        namespaces = [vars(cls) for cls in (value if issubclass(kind, type) else kind).__mro__[:-1]]
        if not issubclass(kind, type):
            namespaces.append(_attributes_of(value))
        parts = []
        for namespace in namespaces:
            for name in sorted(self._names.intersection(namespace)):
                parts.append(_bound(namespace[name], value))
        return parts


def _attributes_of(value):
    try:
        return object.__getattribute__(value, "__dict__")
    except AttributeError:
        return {}


def _bound(attribute, instance):
    """Return the value of a slot, and any other attribute as it is."""
    if type(attribute) is not types.MemberDescriptorType:  # novm
        return attribute
    try:
        return attribute.__get__(instance)
    except (AttributeError, TypeError):
        return None


def _may_keep(frame):
    package = str(frame.f_globals.get("__name__")).partition(".")[0]
    is_of_python = package in getattr(sys, "stdlib_module_names", ()) and sites.is_library(frame)
    return not (is_of_python or sites.is_routine(frame))


def _is_library(value):
    if not issubclass(type(value), types.ModuleType):
        return False
    path = _attributes_of(value).get("__file__")
    return not path or repeated_imports.is_library(str(path))


class Holder(object):
    """Something in the process that has what was read.

    Attributes:
        identity: The id of the variable's value, or the key of the function; None if any will do.
        namespace: That of the variable, if its module is not in sys.modules, as one that is sent by value.
        place: Tells the variable from those of the same name that other functions have.
    """

    def __init__(self, module, name):
        self.module, self.name = module, name
        self.identity = self.namespace = self.place = None
        self._entries = {}  # the site of each; None if it is certain
        self._named = {}  # the same for the files that were arguments, by path
        self._blocks = self._names = None  # of the entries

    def add(self, entry, site, is_argument):
        """Add an entry. An argument's file counts only for the calls that get its path, too."""
        if is_argument:
            self._named.setdefault(entry[1], {})[entry] = site
        elif entry not in self._entries:
            self._entries[entry] = site
            self._blocks = None

    def forget(self, site):
        """Remove what was read at a site; return whether anything is left."""
        self._entries = _without(self._entries, site)
        named = [(path, _without(entries, site)) for path, entries in self._named.items()]
        self._named = dict([pair for pair in named if pair[1]])
        self._blocks = None
        return bool(self._entries or self._named)

    def blocks(self, arguments, written):
        """Return the blocks for a call whose arguments name some paths, and which has written some."""
        if self._blocks is None:
            self._blocks = self._write(list(self._entries))
            self._names = set([entry[1] for entry in self._entries])
        named = [entry for path in arguments for entry in self._named.get(path, ()) if path not in written]
        if written and not self._names.isdisjoint(written):  # novm
            return self._write([entry for entry in self._entries if entry[1] not in written] + named)
        return self._blocks + self._write(named) if named else self._blocks

    def _write(self, entries):
        if self.module.startswith("("):  # no module has it
            return input_list.write(entries)
        return input_list.write(entries, [(input_list.HOLDER, self.module, self.name or "", "", 0)])

    def look(self, key, called):
        """Return the variable's place and the id of its value, for a function's key and object."""
        if self.module == _CALLED:
            return key, id(called)
        namespace = self.namespace or _attributes_of(sys.modules.get(self.module))
        return id(namespace), id(namespace.get(self.name))

    def follow(self, key, called):
        """Take note of the variable's value after a call, which may have replaced it."""
        if self.name is not None:
            self.place, self.identity = self.look(key, called)


def _without(sites_by_entry, site):
    return dict([pair for pair in list(sites_by_entry.items()) if pair[1] is not site])


class Kept(object):
    """The Holders of one process."""

    def __init__(self):
        self.holders = []

    def for_call(self, key, called):
        """Return those that a call which begins now may rely on, and those whose values are gone."""
        serving, replaced = [], []
        for holder in self.holders:
            if holder.name is None:
                if _is_owner_in_use(holder, key):
                    serving.append(holder)
                continue
            place, identity = holder.look(key, called)
            if identity == holder.identity:
                serving.append(holder)
            elif place == holder.place:
                replaced.append(holder)
        return serving, replaced

    def drop(self, holders):
        """Forget some of them."""
        if holders:
            self.holders = [holder for holder in self.holders if holder not in holders]

    def of_owner(self, owner, key):
        """Return the Holder for a Site's owner."""
        identity = key if owner == sites.FUNCTION else None
        for holder in self.holders:
            if (holder.module, holder.name, holder.identity) == (owner, None, identity):
                return holder
        holder = self._add(owner, None)
        holder.identity = identity
        return holder

    def of_variable(self, variable, serving):
        """Return the Holder for a result of Comparison.changed, given those that serve the call."""
        module, name, namespace = variable
        for holder in serving:
            if (holder.module, holder.name) == (module, name):
                return holder
        holder = self._add(module, name)
        if module != _CALLED and namespace is not _attributes_of(sys.modules.get(module)):
            holder.namespace = namespace
        serving.append(holder)
        return holder

    def _add(self, module, name):
        holder = Holder(module, name)
        holders = self.holders
        if len(holders) >= _MOST_HOLDERS:  # the process has long dropped the oldest functions
            variables = [each for each in holders if each.name is not None]
            oldest = set(variables[: _MOST_HOLDERS // 2])
            holders = [each for each in holders if each not in oldest]
        self.holders = holders + [holder]
        return holder

    def clear_site(self, site):
        """Take note that a call has read at a site, and has kept nothing."""
        site.may_fill_cache = False
        self.holders = [holder for holder in self.holders if holder.name is None or holder.forget(site)]


def _is_owner_in_use(holder, key):
    if holder.module == sites.FUNCTION:
        return holder.identity == key
    return holder.module == sites.PROCESS or holder.module in sys.modules
