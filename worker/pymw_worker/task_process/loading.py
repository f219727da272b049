"""Loads a program's pickles, and gives the functions and classes in them their names in the program.

cloudpickle sends the functions and classes of __main__ by value; the pickle calls functions of cloudpickle to
rebuild them. This module replaces some of these, so that

* functions of __main__ have the dictionary of sys.modules["__main__"] as their globals, where pickle,
  multiprocessing and doctest look for names;
* a module that this computer lacks becomes a stand-in (absent.py);
* functions that send different versions of a class or of a module's names can run in one process, each with
  its own.

Pickles for Python 2 contain no code; they are loaded as usual.
"""

import pickle
import sys
import weakref

from pymw_worker import text
from pymw_worker.task_api import repeated_imports
from pymw_worker.task_process import library_settings, program_state

_CLOUDPICKLE = "cloudpickle.cloudpickle"
_OTHER_PYTHON = "pymw_worker.task_process.other_python"
_NOTHING = object()
_PART = "__pymw_part__"  # marks a class of which only a method or an inner class has been sent so far
_owners = weakref.WeakKeyDictionary()  # by class: the token of the loader that last set its attributes


class Loader(object):
    """Loads pickles for one program.

    Attributes:
        main: the dictionary of the program's __main__, which gets the names that the pickles define.
    """

    def __init__(self, main):
        self._main = main
        self._has_main = False
        self._namespaces = {}  # the globals of functions, by the id of the dictionary in the pickle
        self._absent = None  # the module, once this pickle has needed a stand-in
        self._definitions = []  # functions and classes that the pickle defines
        self._sent_modules = set()  # the modules whose functions were sent by value
        self._argument_names = []  # names that the last call's arguments defined: (dictionary, name)
        self._partial = None  # finds other modules that functions and classes came from
        self._is_function = False  # whether the function is being loaded, whose definitions are permanent
        self._class_states = []  # (class, cloudpickle's function that sets attributes, the attributes)
        self._assignments = []  # assignments to modules: (module, name, value)
        self._replaced = []  # the same with the previous values
        self._token = object()
        self.state = None  # the function's program_state.State; None if a stored bundle has its own, or none

    def load_function(self, data):
        """Load a code bundle's pickle; return the function. Raises whatever the pickle raises."""
        self._is_function = True
        before = program_state.entered()
        try:
            return self._load(data)
        finally:
            if program_state.entered() is not before:
                self.state = program_state.entered()
                self._trim()
            self._is_function = False
            self._name_all()

    def load_arguments(self, data):
        """Load a call's arguments. Names that they define are removed when the next arguments are loaded."""
        for namespace, name in self._argument_names:
            namespace.pop(name, None)
        self._argument_names = []
        program_state.use(self.state)
        if self.state is not None:
            self.state.settings.put_early()
        try:
            return self._load(data)
        finally:
            self._argument_names = self._name_all()

    def enter(self):
        """Give classes and modules the function's own attributes. Call other loaders' `leave` first."""
        if self._partial is not None:
            self._partial.enter()
        for cls, set_state, state in self._class_states:
            if _owners.get(cls) is not self._token:
                self._set_state(set_state, cls, state)
        for owner, name, value in self._assignments:
            self._set(owner, name, value)
        if self.state is not None:
            self.state.enter()
            self._trim()
        else:
            library_settings.leave()

    def _trim(self):
        if self.state is not None and self._class_states:
            self.state.trim(dict([(cls, state[0]) for cls, _, state in self._class_states]))

    def leave(self):
        """Undo the assignments of the function's pickle to modules."""
        program_state.leave()
        while self._replaced:
            owner, name, value = self._replaced.pop()
            if value is _NOTHING:
                if name in vars(owner):
                    delattr(owner, name)
            else:
                setattr(owner, name, value)
        if self._partial is not None:
            self._partial.leave()

    def _load(self, data):
        if not text.PYTHON_3:
            return pickle.loads(data)
        try:
            return _Unpickler(text.BytesIO(data), self._find).load()
        finally:
            self._namespaces.clear()
            if self._absent is not None:
                self._absent.end()
                self._absent = None

    def _find(self, find, module, name):
        """Return the object that a pickle refers to by name.

        Args:
            find: pickle's own way to find it.
        """
        if module in (_CLOUDPICKLE, _OTHER_PYTHON) and name in _REPLACED:
            return _REPLACED[name](self, find(module, name))
        if name == "setattr" and module == "builtins" and self._is_function:
            return self._assign
        if self.state is not None and (module, name) in self.state.named:
            return self.state.named[module, name]  # another thread may have put its own __main__ in place
        if module not in sys.modules:
            return repeated_imports.run(self._import, find, module, name)
        return self._import(find, module, name)

    def _import(self, find, *names):
        """Return find(*names), or a stand-in if that raises something."""
        try:
            return library_settings.importing(names[0], find, *names)
        except MemoryError:
            raise
        except Exception:
            cause = sys.exc_info()[1]
            if self._absent is None:
                from pymw_worker.task_process import absent

                self._absent = absent
                absent.begin()
            return self._absent.stand_in(".".join(names), cause)

    def _name_all(self):
        """Define the names of functions and classes that were sent by value.

        Returns the new names as pairs of dictionary and name.
        """
        new = []
        for obj in self._definitions:
            name, module = getattr(obj, "__qualname__", ""), getattr(obj, "__module__", None)
            if module and name.replace("_", "a").replace(".", "a").isalnum():
                namespace = self._names_of(module)
                if namespace is not None and _define(obj, name, namespace):
                    new.append((namespace, name.split(".")[0]))
        del self._definitions[:]
        return new

    def _names_of(self, module):
        """Return the dictionary for a module's names; None if its functions are not sent by value."""
        if module == "__main__":
            return self._main
        if module not in self._sent_modules:
            return None
        if self._partial is None:
            from pymw_worker.task_process import partial

            self._partial = partial.Finder()
        return self._partial.names_of(module)

    def _make_function(self, make):
        def make_function(code, namespace, *rest):
            function = make(code, self._globals(namespace), *rest)
            self._definitions.append(function)
            return function

        return make_function

    def _globals(self, namespace):
        """Return the globals for functions that have this dictionary in the pickle.

        For the first dictionary these are __main__'s. Others may have other values for the same names, such
        as functions of two notebooks, or functions made by exec.
        """
        target = self._namespaces.get(id(namespace))
        if target is None:
            target = namespace
            if namespace.get("__name__") == "__main__" and not self._has_main:
                self._has_main = True
                self._main.update(namespace)
                target = self._main
            self._namespaces[id(namespace)] = target
            self._sent_modules.add(namespace.get("__name__"))
        return target

    def _make_class(self, make):
        def make_class(kind, name, bases, contents, *rest):
            cls = self._absent and self._absent.subclass(name, bases, contents)
            cls = cls or make(kind, name, bases, contents, *rest)
            self._definitions.append(cls)
            return cls

        return make_class

    def _make_whole(self, make):
        def make_whole(*values):
            self._definitions.append(make(*values))
            return self._definitions[-1]

        return make_whole

    def _set_class_state(self, set_state):
        def set_class_state(cls, state):
            if self._is_function:
                self._class_states.append((cls, set_state, state))
            return self._set_state(set_state, cls, state)

        return set_class_state

    def _set_state(self, set_state, cls, state):
        _owners[cls] = self._token
        return set_state(cls, state)

    def _assign(self, owner, name, value):
        """Replace setattr in the function's pickle, by which stored bundles of 1.0.0 change their modules."""
        self._assignments.append((owner, name, value))
        self._set(owner, name, value)

    def _set(self, owner, name, value):
        self._replaced.append((owner, name, vars(owner).get(name, _NOTHING)))
        setattr(owner, name, value)

    def _import_module(self, _):
        def import_module(name):
            return self._import(_find_module, name)

        return import_module


# By the names that pickles use for them.
_REPLACED = {
    "_make_function": Loader._make_function,
    "_make_skeleton_class": Loader._make_class,
    "_make_skeleton_enum": Loader._make_whole,
    "_class_setstate": Loader._set_class_state,
    "subimport": Loader._import_module,
    "named_tuple": Loader._make_whole,
}


def _define(obj, name, namespace):
    """Define an object's name in a dictionary; return whether that needed a new entry."""
    parts = name.split(".")
    if parts[0] in namespace and (len(parts) > 1 or not hasattr(namespace[parts[0]], _PART)):
        return False
    # Of A.B, perhaps only B was sent.
    for depth in range(len(parts) - 1, 0, -1):
        contents = {"__module__": obj.__module__, "__qualname__": ".".join(parts[:depth]), parts[depth]: obj}
        contents[_PART] = True
        obj = type(parts[depth - 1], (object,), contents)
    namespace[parts[0]] = obj
    return True


def _find_module(name):
    __import__(name)
    return sys.modules[name]


if text.PYTHON_3:

    class _Unpickler(pickle.Unpickler):
        def __init__(self, stream, find):
            pickle.Unpickler.__init__(self, stream)
            self._find = find

        def find_class(self, module, name):
            return self._find(super(_Unpickler, self).find_class, module, name)
