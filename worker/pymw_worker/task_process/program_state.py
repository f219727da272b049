"""Gives a function the state of its program: the variables that it reaches, and the settings of libraries.

A bundle's pickle makes the program's named functions and classes, without their variables, and a State. The
State has the variables in groups: each group is one pickle, and no two share an object. All pickles, those of
arguments too, refer to named functions and classes by their names. A group is loaded

* once for its function, or, if it belongs to the program's modules, once for each state of these;
* for each call, if the called object is in it;
* with a call's arguments, if they share an object with it.

A variable is (home, path, name). home: the name of a module. path: from there to the class, function or cell
that has it, as `_find` follows it; () for a global variable.

The master sends this file to workers that have another VERSION of it, or none. So it may use only what all
workers have.
"""

import os
import pickle
import sys
import types
import weakref

from pymw_worker import text
from pymw_worker.task_process import library_settings

try:
    from _thread import _local  # novm
except ImportError:
    from thread import _local  # novm

VERSION = 2
CALLED = ("", (), "")  # stands for the function among the variables
_NOTHING = object()

_here = _local()  # state, function: other libraries' workers run tasks in several threads
_entered = []  # the State whose variables are in place
_held = {}  # by variable of a class that was sent by value: the State that has assigned it
_given = weakref.WeakKeyDictionary()  # by such a class: the names that the last State has sent of it
_modules = weakref.WeakKeyDictionary()  # the _Imported of each of the program's modules


class Deleted(object):
    """The value of a variable that the program has deleted from its module."""


class State(object):
    """Calls a function with its program's state.

    Args:
        names: The function's __name__ and __module__.
        homes: By name of a module that is sent by value, a function that has its globals.
        named: The functions and classes that are sent by value, by (home, qualified name).
        modules: The names of the program's other modules, a token of their state, and one of the rest.
        imports: The names of more modules to import, and of those in `homes` that tasks import.
        groups: For each, its variables, their pickled values, whether the task needs them, and whether it
            may read them.
        is_anew: Whether the group with the function is loaded for each call.
        settings: The argument of library_settings.Settings.
        folder: The program's current folder, for workers on its computer.
    """

    def __init__(self, names, homes, named, modules, imports, groups, is_anew, settings, folder=None):
        self.folder = folder
        self.__name__, self.__module__ = names
        self.homes = dict([(home, homes[home].__globals__) for home in homes])
        self.named = named
        self.context = {}  # the program's values of context variables
        self._modules, self._token, _ = modules
        self._imports, self._views = imports
        self._groups = groups
        self._anew = [group for group in groups if is_anew and CALLED in group[0]]
        self.settings = library_settings.Settings(settings)
        self._function = None
        self._is_new = True
        for (home, name), definition in named.items():
            if "." not in name and home in self.homes:
                self.homes[home][name] = definition
                if "pymw_worker.task_process.loading" not in sys.modules:
                    _define(home, name, definition)
        self.__globals__ = self.homes.get("__main__", {})  # for older workers
        self.enter()

    def enter(self):
        """Put the variables in place that this process does not have, or has of another state."""
        _entered[:] = [self]
        _here.state = self
        imported = self._import()
        for group in self._groups:
            marks = self._marks(group[0], imported)
            is_stale = [1 for held, variable, mark in marks if held.get(variable) != mark]
            if is_stale or (self._is_new and len(marks) < len(group[0])):
                self._load(group)
                for held, variable, mark in marks:
                    held[variable] = mark
        self._is_new = False

    def trim(self, defined):
        """Remove what only other states have given the classes, of which a process has one each.

        defined: by class, the names that are sent with it and not as variables.
        """
        variables = {}  # their names, by (home, path)
        for group in self._groups:
            for home, path, name in group[0]:
                variables.setdefault((home, path), set()).add(name)
        for (home, path), cls in self.named.items():
            if isinstance(cls, type) and cls in defined:
                own = variables.get((home, (path,)), set())
                names = own.union(defined[cls])
                for name in _given.get(cls, own) - own:
                    _held.pop((home, (path,), name), None)
                    is_of_python = hasattr(vars(type).get(name), "__set__")  # such as __doc__
                    if name not in names and name in vars(cls) and not is_of_python:
                        type.__delattr__(cls, name)
                _given[cls] = names

    def _import(self):
        """Import the modules, and reset those that have another state; return their _Imported by name."""
        found, has_new = {}, False
        if [name for name in self._modules if sys.modules.get(name, self) not in _modules]:
            library_settings.leave()  # an import may make its own settings, or warn
        for name in self._is_new and self._imports + self._modules or self._modules:
            try:
                module = _module(name)
            except Exception:  # the task gets this exception if it uses the module
                continue
            if name in self._modules:
                if module not in _modules:
                    _modules[module], has_new = _Imported(module), True
                found[name] = module
        if has_new:  # its import may have added to others what the program's values have already
            for imported in _modules.values():
                imported.token = None
        for module in found.values():
            if _modules[module].token != self._token:
                _modules[module].reset(self._token)
        return dict([(name, _modules[module]) for name, module in found.items()])

    def _marks(self, variables, imported):
        """Return where and how to note that variables are loaded, for those that other functions have too."""
        is_own = [1 for variable in variables if variable[0] not in self._modules]
        mark = is_own and weakref.ref(self) or variables
        marks = []
        for variable in variables:
            home, path, _ = variable
            if home in imported:
                marks.append((imported[home].held, variable, mark))
            elif path and isinstance(self.named.get((home, path[0])), type):
                marks.append((_held, variable, mark))
        return marks

    def _load(self, group):
        variables, data, is_needed, is_used = group
        try:
            self.assign(variables, _Unpickler(text.BytesIO(data)).load_all())
        except MemoryError:
            raise
        except Exception:
            if is_needed:
                raise
            if is_used and variables[0][0] in sys.modules:
                words = ", ".join(map(describe, variables)), text.reason(sys.exc_info()[1])
                sys.stderr.write("pymw worker: %s does not have the program's value here: %s\n" % words)

    def assign(self, variables, values):
        """Give variables their values."""
        for (home, path, name), value in zip(variables, values):
            if not home:
                self._function = _here.function = value
            elif home in self.homes or home in sys.modules:
                _assign(self._find(home, path), name, value)

    def _find(self, home, path):
        """Return a variable's owner, by its qualified name followed by attributes and numbers of cells."""
        if not path:
            return namespace(home)
        found = self.named.get((home, path[0]))
        if found is None:
            found, path = sys.modules[home], ("",) + tuple(path[0].split(".")) + path[1:]
        for step in path[1:]:
            if isinstance(step, int):
                found = found.__closure__[step]
            elif isinstance(found, type) and step in vars(found).get("_member_map_", ()):  # of an enumeration
                found = vars(found._member_map_[step])
            else:
                found = vars(found)[step] if isinstance(found, type) else getattr(found, step)
        return found

    def __call__(*args, **kwargs):
        """Call the function."""
        self, args = args[0], args[1:]  # the function may have a keyword argument named self
        function = self._function
        _here.state = self
        if self._anew:
            if vars(_here).pop("carried", None) is not self:
                self._load(self._anew[0])
            function = _here.function
        for name in self._views:
            _show(name, self.homes[name])
        for variable in self.context:
            variable.set(self.context[variable])
        self.settings.put_all()
        return function(*args, **kwargs)


class _Imported(object):
    """What one of the program's modules, its classes and functions had after its import.

    Attributes:
        token: Identifies the state that it has now.
        held: For each variable, the mark of the group that has assigned it.
    """

    def __init__(self, module):
        self.token = None
        self.held = {}
        self._owners = [(vars(module), dict(vars(module)))]
        seen = set()
        for _, names in self._owners:  # the list grows meanwhile
            for one in names.values():
                is_class = issubclass(type(one), type)
                is_definition = is_class or type(one) is types.FunctionType
                if is_definition and one.__module__ == module.__name__ and id(one) not in seen:
                    seen.add(id(one))
                    self._owners.append((one if is_class else vars(one), dict(vars(one))))

    def reset(self, token):
        """Undo what other states and their tasks have assigned."""
        self.token, self.held = token, {}
        for owner, first in self._owners:
            now = dict(isinstance(owner, type) and vars(owner) or owner)
            for name in set(now) | set(first):
                value = first.get(name, Deleted)
                is_added = value is Deleted and (name[:2] == "__" or type(now[name]) is types.ModuleType)
                if now.get(name, Deleted) is not value and not is_added:
                    _assign(owner, name, value)


def _assign(owner, name, value):
    if isinstance(owner, dict):
        if value is Deleted:
            owner.pop(name, None)
        elif name not in owner.get("__pymw_kept__", ()):  # an Executor's initializer has set it
            # The import may have found a substitute for a module that this computer lacks.
            if name not in owner or type(value).__name__ != "Absent":
                owner[name] = value
    elif value is Deleted:
        if name in vars(owner):
            delattr(owner, name)
    elif name == "cache_clear()":
        owner.cache_clear()
    elif name == "register()":  # of functools.singledispatch, or an abstract class
        for arguments in value:
            owner.register(*arguments)
    elif isinstance(owner, type):
        type.__setattr__(owner, name, value)
    else:
        setattr(owner, name, value)


def _module(name):
    __import__(name)
    return sys.modules[name]


def _define(home, name, definition):
    """Let the pickles of arguments find a class in the first release's worker, which has no Loader."""
    parts = home.split(".")
    for depth in range(len(parts)):
        module = ".".join(parts[: depth + 1])
        try:
            _module(module)
        except Exception:  # it imports PyMW
            sys.modules[module] = types.ModuleType(module)
    setattr(sys.modules[home], name, definition)


def _show(name, variables):
    """Let `import` of a module that is sent by value find its variables."""
    try:
        names = vars(_module(name))
    except Exception:  # the task gets this exception if it imports the module
        return
    names.update([(key, variables[key]) for key in variables if key[:2] != "__"])


def describe(variable):
    """Return a variable's name as the program writes it."""
    home, path, name = variable
    steps = [step for step in (home,) + path + (name,) if step and isinstance(step, str) and step[:2] != "__"]
    return ".".join([step for step in steps if step != "cell_contents"]) or "the function"


def entered():
    """Return the State whose variables are in place; None for none."""
    return _entered and (getattr(_here, "state", None) or _entered[0]) or None


def use(state):
    """Let the pickles that this thread loads refer to a State, which has been entered."""
    _here.state = state


def leave():
    """Forget the last function. Modules and settings stay as they are: the next one may have the same."""
    del _entered[:]
    vars(_here).clear()


class _Unpickler(pickle.Unpickler):
    """Loads a group, with stand-ins for what this computer lacks."""

    def load_all(self):
        self._absent = None
        try:
            return self.load()
        finally:
            if self._absent is not None:
                self._absent.end()

    def find_class(self, module, name):
        if (module, name) == (__name__, "module_of"):
            return lambda name: self._guarded(name, module_of, name)
        return self._guarded(module + "." + name, pickle.Unpickler.find_class, self, module, name)

    def _guarded(self, name, find, *arguments):
        try:
            return find(*arguments)
        except MemoryError:
            raise
        except Exception:
            from pymw_worker.task_process import absent

            if self._absent is None:
                self._absent = absent
                absent.begin()
            return absent.stand_in(name, sys.exc_info()[1])


# Pickles call the rest. The master loads arguments as well, without a State, if it divides a task.


def namespace(home):
    """Return the global variables of a module."""
    state = entered()
    return state.homes[home] if state is not None and home in state.homes else vars(_module(home))


def module_of(name):
    """Return a module."""
    state = entered()
    if state is None or name not in state.homes or name == "__main__":
        return _module(name)
    return _View(name, state.homes[name])


class _View(types.ModuleType):
    """A module whose functions are sent by value."""

    def __init__(self, name, variables):
        types.ModuleType.__init__(self, name)
        vars(self)["__variables__"] = variables

    def __getattr__(self, name):
        if name in self.__variables__:
            return self.__variables__[name]
        if name[:2] == "__":
            raise AttributeError(name)
        return getattr(_module(self.__name__), name)

    def __setattr__(self, name, value):
        self.__variables__[name] = value


def find_named(home, name):
    """Return a function or class that was sent by value, by its qualified name."""
    state = entered()
    found = state is not None and state.named.get((home, name), _NOTHING)
    if state is None or found is _NOTHING:
        found = _module(home)
        for step in name.split("."):
            found = getattr(found, step)
    return found


def carry(variables, values):
    """Assign the variables that share an object with the arguments that are being loaded."""
    state = entered()
    if state is not None:
        state.assign(variables, values)
        _here.carried = CALLED in variables and state or None


def moved(path, root, home, is_object, may_stay):
    """Translate a path in the folder of the program's modules to the folder that they have here.

    Args:
        path: The path in the program.
        root: The folder of the modules in the program.
        home: The name of one of the modules.
        is_object: Whether to return a pathlib.Path.
        may_stay: Whether to keep the program's folder if this computer has it.
    """
    if not (may_stay and os.access(root, os.F_OK)):
        folder = _module(home).__file__
        for _ in range(home.count(".") + 1 + (os.path.basename(folder)[:9] == "__init__.")):
            folder = os.path.dirname(folder)
        path = folder + path[len(root) :].replace(root[:1] == "/" and "/" or "\\", os.sep)
    if is_object:
        import pathlib  # novm

        return pathlib.Path(path)
    return path


def make_function(code, names, name, defaults, cells):
    """Return a function, as cloudpickle's function of the same arguments does."""
    return types.FunctionType(code, names, name, defaults, cells)


def make_cell():
    """Return an empty variable around a function."""
    return types.CellType()  # novm


def set_attributes(obj, attributes):
    """Set the attributes of an object."""
    for name, value in attributes.items():
        setattr(obj, name, value)


def set_context(variable, value):
    """Give a context variable the program's value, in a list, for each call."""
    state = entered()
    if state is not None:
        state.context[variable] = value[0]


def without_hooks(hooks, make, arguments):
    """Return make(*arguments), a class, without calling hooks such as __init_subclass__.

    They have run in the program, with keywords that no class remembers, and what they did is sent.
    hooks: pairs of a class and the name of its method.
    """
    hidden = [(owner, name, vars(owner)[name]) for owner, name in hooks if name in vars(owner)]
    for owner, name, _ in hidden:
        type.__delattr__(owner, name)
    try:
        return make(*arguments)
    finally:
        for owner, name, hook in hidden:
            type.__setattr__(owner, name, hook)
