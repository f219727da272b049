"""The general ways in which libraries keep a setting. Each is a Kind, which table.py gives a name."""

import functools
import pickle
import sys

from pymw_worker.task_api import repeated_imports
from pymw_worker.task_process.library_settings.place import find

MISSING = object()  # the value of a setting that is not there


def same(first, second):
    """Return whether two values are certainly equal."""
    try:
        return type(first) is type(second) and bool(first == second)
    except Exception:  # comparing arrays gives no single answer
        return False


class Kind(object):
    """A way to read and write settings.

    The methods get the last step of a place as `name`, and the object that the other steps lead to as
    `owner`. They raise whatever the library raises.

    Attributes:
        named_steps: How many of the last steps the methods get.
        is_watched: Whether a task's change of the setting can be noticed, and is undone for the next call.
    """

    named_steps = 1
    is_watched = True

    def read(self, owner, name):
        """Return the setting's value, as it can be pickled for another process."""
        raise NotImplementedError

    def write(self, owner, name, value):
        """Give the setting a value that `read` has returned in another process."""
        raise NotImplementedError

    def peek(self, *target):
        """Return anything that changes whenever the setting does.

        This runs for each task, so a kind whose `read` is slow has a faster way here.
        """
        return self.read(*target)

    def bind_peek(self, owner, name):
        """Return `peek` as a function without arguments."""
        return functools.partial(self.peek, owner, name)

    def target(self, place):
        """Return the first arguments of `read` and `write` for a place: the owner and the name."""
        path = (place.module,) + place.steps
        return (find(path[: -self.named_steps]),) + path[-self.named_steps :]

    def read_replaced(self, place, new_value):
        """Return what a new value will replace, so that it can be restored."""
        return self.read(*self.target(place))

    def adapt(self, value):
        """Return the program's value as this process should have it."""
        return value

    def describe(self, place):
        """Return a setting's name for messages."""
        return ".".join((place.module,) + place.steps)


class Attribute(Kind):
    """`library.options.width = 5`"""

    def read(self, owner, name):
        if isinstance(owner, type) and name in vars(owner):
            return vars(owner)[name]  # getattr would turn a static method into a function
        return getattr(owner, name)

    def write(self, owner, name, value):
        if value is MISSING:
            delattr(owner, name)
        else:
            setattr(owner, name, value)

    def read_replaced(self, place, new_value):
        try:
            return self.read(*self.target(place))
        except AttributeError:  # the program has added it to the library
            return MISSING


class Contents(Kind):
    """`library.colours["line"] = "red"`: a list, set or dictionary. It is changed in place."""

    def read(self, owner, name):
        container = getattr(owner, name)
        if isinstance(container, list):
            return list(container)
        if isinstance(container, set):
            return set(container)
        if isinstance(container, dict):
            # The methods of a subclass such as matplotlib's RcParams have side effects, and are slow.
            return dict(dict.items(container))
        return dict(container.items())

    def write(self, owner, name, value):
        container = getattr(owner, name)
        if isinstance(container, list):
            container[:] = value
        elif isinstance(container, set):
            container.clear()
            container.update(value)
        else:
            self._write_differences(container, self.read(owner, name), value)

    def _write_differences(self, mapping, old, new):
        for key in old:
            if key not in new:
                del mapping[key]
        for key in new:
            # An `object()` marks a value that is not set yet, or was withheld. Each process keeps its own.
            if type(new[key]) is not object and not same(old.get(key, MISSING), new[key]):
                mapping[key] = new[key]


class Additions(Contents):
    """Entries that the program has added to a dictionary, such as copyreg's.

    Restoring the old value removes nothing, because a library may have added its own entries meanwhile.
    """

    is_watched = False
    peek = staticmethod(getattr)

    def write(self, owner, name, value):
        getattr(owner, name).update(value)


def getter_for(setter):
    """Return the name of the function that reads what another one has set."""
    return setter.replace("set", "get", 1)


class Setter(Kind):
    """`numpy.seterr(over="raise")`, which `numpy.geterr()` reads."""

    def read(self, owner, name):
        return getattr(owner, getter_for(name))()

    def bind_peek(self, owner, name):
        return getattr(owner, getter_for(name))

    def write(self, owner, name, value):
        setter = getattr(owner, name)
        if isinstance(value, dict):
            setter(**value)
        else:
            setter(value)


class Limit(Kind):
    """`csv.field_size_limit(n)`: without an argument, the same function reads the setting."""

    def read(self, owner, name):
        return getattr(owner, name)()

    def bind_peek(self, owner, name):
        return getattr(owner, name)

    def write(self, owner, name, value):
        getattr(owner, name)(value)


class KeyedSetter(Kind):
    """`library.set_option("key", value)`, which `library.get_option("key")` reads."""

    named_steps = 2

    def read(self, owner, name, key):
        return getattr(owner, getter_for(name))(key)

    def write(self, owner, name, key, value):
        getattr(owner, name)(key, value)


class KeyedUpdate(KeyedSetter):
    """`jax.config.update("key", value)`, which `jax.config.key` reads."""

    def read(self, owner, name, key):
        return getattr(owner, key)


class Registration(Kind):
    """`sqlite3.register_adapter(...)`: a statement that is run again, as nothing can read what it did.

    The place's name is the statement's text, and its value is a pickled function that runs the statement.
    """

    is_watched = False

    def __init__(self):
        self._done = set()  # a registration cannot be undone, so each runs once in a process

    def read(self, owner, name):
        return None

    def write(self, owner, name, value):
        if value is not None and value not in self._done:
            self._done.add(value)
            repeated_imports.run(lambda: pickle.loads(value)())

    def describe(self, place):
        words = place.name.split()
        return " ".join(words[2:])  # without "def again():"


class Options(Kind):
    """All options of a library that has many. The value is a dictionary of those that are not the default.

    The owner is the library's module. A subclass defines `current`, `defaults` and `change`.
    """

    def current(self, library):
        """Return all options as a dictionary."""
        raise NotImplementedError

    def defaults(self, library):
        """Return the options that a new process has."""
        raise NotImplementedError

    def change(self, library, key, value):
        """Set one option."""
        raise NotImplementedError

    def read(self, owner, name):
        current = self.current(owner).copy()  # first: another thread's import may add an option meanwhile
        defaults = self.defaults(owner)
        changed = {}
        for key, value in current.items():
            if not same(defaults.get(key), value):
                changed[key] = value
        return changed

    def peek(self, owner, name):
        return self.current(owner)

    def write(self, owner, name, value):
        defaults = self.defaults(owner)
        old = self.read(owner, name)
        back_to_default = [key for key in old if key not in value and key in defaults]
        for key in list(value) + back_to_default:
            wanted = value.get(key, defaults.get(key))
            if not same(old.get(key, MISSING), wanted):
                self.change(owner, key, wanted)


class PristineModule(object):
    """A second copy of a small module, which no program has changed: it has the defaults."""

    def __init__(self, name):
        self._name = name
        self._module = None

    def get(self):
        """Return the copy. The module itself must be loaded."""
        if self._module is None:
            from importlib.util import module_from_spec  # novm

            module = module_from_spec(sys.modules[self._name].__spec__)
            module.__spec__.loader.exec_module(module)
            self._module = module
        return self._module
