"""Gives a function the state of its program: the variables that it reaches, and the settings of libraries.

    import config                      # config.py has the line STEPS = 10
    config.STEPS = 500
    SCALE = 2

    master.submit(lambda: SCALE * config.STEPS)  # this process never ran these lines, but must return 1000

A bundle's pickle makes the program's named functions and classes, without their variables, and a State. The
State has the variables in groups: each group is one pickle, and no two share an object. All pickles, those of
arguments too, refer to named functions and classes by their names. A group is loaded

* once for its function, or, if it belongs to the program's modules, once for each state of these;
* for each call, if it has the called object and is small, or if a call has changed it (task_changes.py);
* with a call's arguments, if they share an object with it.

A variable is (module_name, path, name). The path leads from the module to the class, function or cell that
has the variable, as `_find_owner` follows it; it is () for a global. A module is sent *by value* if a worker
cannot import it, as __main__. The program's other modules are imported, and then get the program's values.
"""

import functools
import os
import pickle
import sys
import types
import weakref

from pymw_worker import errors, old_paths, text
from pymw_worker.names import READS
from pymw_worker.task_process import call_checks, library_settings, task_changes, withheld

try:
    from _thread import _local  # novm
except ImportError:
    from thread import _local  # novm

CALLED = ("", (), "")  # stands for the function among the variables
_IMMUTABLE_TYPE = 1 << 8  # Py_TPFLAGS_IMMUTABLETYPE, since Python 3.10
_HEAP_TYPE = 1 << 9  # Py_TPFLAGS_HEAPTYPE

_here = _local()  # state, function: other libraries' workers run tasks in several threads
_entered = []  # the State whose variables are in place
_class_marks = {}  # by variable of a class that was sent by value: the State that has assigned it
_class_names = weakref.WeakKeyDictionary()  # by such a class: the names that the last State has sent of it
_member_variables = weakref.WeakKeyDictionary()  # by such an enumeration: those that calls have changed
_imported = weakref.WeakKeyDictionary()  # the _Imported of each of the program's modules
_late_tokens = {}  # by name of a module that only tasks import: the program's state at its import
_current_tracer = getattr(sys, "gettrace", lambda: None)  # Python 2.5 does not tell


class Deleted(object):
    """The value of a variable that the program has deleted from its module."""


class _Group(object):
    """Variables that share objects, and their pickle.

    Attributes:
        variables: The variables.
        data: The pickle of the list of their values.
        is_required: Whether the task cannot run without them.
        is_readable: Whether the task may read them.
        bound_bytes: The size of a partial's values, if the job has brought them (blobs.bind); otherwise 0.
        companions: What was loaded with the present values, and must live as long as they do.
    """

    def __init__(self, variables, data, is_required, is_readable):
        self.bound_bytes = 0
        self.companions = None
        self.variables = variables
        self.data = data
        self.is_required = is_required
        self.is_readable = is_readable


class State(object):
    """Calls a function with its program's state. Stored bundles have these arguments, in this order.

    Args:
        names: The function's __name__ and __module__.
        homes: By name of a module that is sent by value, a function that has its globals.
        named: The functions and classes that are sent by value, by (module's name, qualified name).
        modules: The names of the program's imported modules, a token of their state, and one of the rest.
        imports: The names of more modules to import, and of those in `homes` that tasks import.
        groups: The arguments of each _Group.
        has_state: Whether a call can change the function, whose group is then loaded for each call.
        settings: The first argument of library_settings.Settings.
        folder: The program's current folder, for workers on its computer.
        late: The names of the program's modules that only tasks import, and that may copy its values then.
        early_settings: The second argument of library_settings.Settings.
        refusals: For each variable that the program withholds: it, and the last arguments of `withhold`.
        import_settings: The third argument of library_settings.Settings.
    """

    def __init__(
        self,
        names,
        homes,
        named,
        modules,
        imports,
        groups,
        has_state,
        settings,
        folder=None,
        late=(),
        early_settings=(),
        refusals=(),
        import_settings=(),
    ):
        self.folder = folder
        self.__name__, self.__module__ = names
        self.homes = dict([(name, function.__globals__) for name, function in homes.items()])
        self.named = named
        self.context = {}  # the program's values of context variables
        self.settings = library_settings.Settings(settings, early_settings, import_settings)
        self.checks = call_checks.FunctionChecks()  # call_checks.with_checks may replace them
        self.changes = None  # task_changes.with_plan sets it
        self.pool = None  # pool_state.with_pool sets it, if this process stands for one of a pool
        self.imported_names, self._token, token_of_rest = modules
        self._submodules, self._importable_by_value = imports
        self._late = late
        self._refusals = refusals
        self._late_token = self._token, token_of_rest if self._importable_by_value else None
        self.groups = [_Group(*arguments) for arguments in groups]
        self._checked_names = _names_in_checks(self.groups)
        self._group_for_each_call = None
        for group in self.groups:
            if has_state and CALLED in group.variables:
                self._group_for_each_call = group
        self._function = None
        self._is_new = True
        self._name_definitions()
        self.enter()

    def _name_definitions(self):
        """Make the functions and classes that were sent by value globals of their modules."""
        for (module_name, name), definition in self.named.items():
            if "." not in name and module_name in self.homes:
                self.homes[module_name][name] = definition

    def enter(self):
        """Put the variables in place that this process does not have, or has of another state."""
        _entered[:] = [self]
        _here.state = self
        withheld.release()
        earlier_imports = [name for name in self._late if name in sys.modules]
        imported = self._import_modules()
        self._forget_late_imports(earlier_imports)
        for group in self.groups:
            self._load_if_stale(group, imported)
        self._withhold()
        self._is_new = False
        if self.changes is not None:
            self.changes.note_entry()

    def _withhold(self):
        """Let the task fail if it reads a variable that was not sent, which the import has made, too."""
        for refusal in self._refusals:
            module_name, path, name = refusal[0]
            try:
                if path:
                    owner = self._find_owner(module_name, path)
                elif module_name in self.homes:
                    owner = self.homes[module_name]
                else:
                    owner = sys.modules[module_name]
            except (LookupError, AttributeError):  # this computer's import has failed, or has not made it
                continue
            withheld.withhold(owner, name, *refusal[1:])

    def _forget_late_imports(self, names):
        """Let the task import those modules again that an earlier one has imported in another state."""
        for name in names:
            if _late_tokens.get(name) != self._late_token:
                module = sys.modules.pop(name, None)
                package, _, last = name.rpartition(".")
                attributes = getattr(sys.modules.get(package), "__dict__", {})
                if module is not None and attributes.get(last) is module:
                    del attributes[last]
        _late_tokens.update(dict.fromkeys(self._late, self._late_token))

    def _load_if_stale(self, group, imported):
        """Load a group, unless its variables still have the values from when it was last loaded.

        The globals of modules that are sent by value belong to this State, and are loaded once. But a process
        has only one of each class and imported module, so another State may have assigned their variables
        since. Each of these has a mark, which says who has assigned it last.
        """
        mark = group.variables  # States with the same token have the same values for the imported modules
        shared = []
        for variable in group.variables:
            module_name, path, _ = variable
            if module_name not in self.imported_names:
                mark = weakref.ref(self)
            if module_name in imported:
                shared.append((variable, imported[module_name].marks))
            elif path and isinstance(self.named.get((module_name, path[0])), type):
                shared.append((variable, _class_marks))
        stale = [variable for variable, marks in shared if marks.get(variable) != mark]
        has_private_variables = len(shared) < len(group.variables)
        if stale or (self._is_new and has_private_variables):
            self.load(group)
            for variable, marks in shared:
                marks[variable] = mark

    def trim(self, defined):
        """Remove what only other states have given the classes, of which a process has one each.

        defined: by class, the names that are sent with it and not as variables.
        """
        withheld.release()
        names_by_owner = {}
        for group in self.groups:
            for module_name, path, name in group.variables:
                names_by_owner.setdefault((module_name, path), set()).add(name)
        for (module_name, qualified_name), cls in self.named.items():
            if not (isinstance(cls, type) and cls in defined):
                continue
            path = (qualified_name,)
            variable_names = names_by_owner.get((module_name, path), set())
            sent_names = variable_names.union(defined[cls])
            for name in _class_names.get(cls, set()) - variable_names:
                _class_marks.pop((module_name, path, name), None)
                is_of_python = hasattr(vars(type).get(name), "__set__")  # such as __doc__
                if name not in sent_names and name in vars(cls) and not is_of_python:
                    type.__delattr__(cls, name)
            _class_names[cls] = sent_names
            for variable in _member_variables.pop(cls, ()):
                _class_marks.pop(variable, None)
                _, member_path, name = variable
                if name not in names_by_owner.get((module_name, member_path), ()):
                    _part_of(cls, member_path[1]).pop(name, None)
        self._withhold()

    def _import_modules(self):
        """Import the modules, and reset those that have another state; return their _Imported by name."""
        if [name for name in self.imported_names if sys.modules.get(name, self) not in _imported]:
            library_settings.leave()  # an import may make its own settings, or warn
        if self._is_new:
            for name in self._submodules:
                _import_or_none(name)
        records = {}
        has_new_module = False
        for name in self.imported_names:
            module = _import_or_none(name)
            if module is None:
                continue
            if module not in _imported:
                _imported[module] = _Imported(module)
                has_new_module = True
            records[name] = _imported[module]
        if has_new_module:  # its import may have added to others what the program's values have already
            for record in _imported.values():
                record.token = None
        for record in records.values():
            if record.token != self._token:
                record.reset(self._token)
                _late_tokens.clear()  # their imports may have added to this module
        return records

    def load(self, group):
        """Give a group's variables the program's values."""
        self.settings.put_early()
        try:
            values, group.companions = _Unpickler(text.BytesIO(group.data)).load_all()
            self.assign(group.variables, values)
        except (MemoryError, errors.FormatError):  # another computer, or another download, may do better
            raise
        except Exception:
            if group.is_required:
                raise
            module_name, _, _ = group.variables[0]
            if group.is_readable and module_name in sys.modules:
                names = ", ".join(map(describe, group.variables))
                reason = text.reason(sys.exc_info()[1])
                sys.stderr.write(
                    "pymw worker: %s does not have the program's value here: %s\n" % (names, reason)
                )

    def assign(self, variables, values):
        """Give variables their values."""
        moved_paths = old_paths.loaded("pymw_worker.files.moved_paths")  # only a function with files has it
        if hasattr(moved_paths, "in_variables"):
            values = moved_paths.in_variables(values)
        for variable, value in zip(variables, values):
            module_name, path, name = variable
            if variable == CALLED:
                self._function = _here.function = value
            elif module_name in self.homes or module_name in sys.modules:
                _assign(self._find_owner(module_name, path), name, value)
        task_changes.note_assignment(variables)
        if self.changes is not None:
            self.changes.note_assignment(variables)

    def group_to_delete(self, variable):
        """Return a group for a variable that the program does not have."""
        return _Group((variable,), pickle.dumps([Deleted]), False, False)

    def disown(self, group):
        """Let `trim` remove a group's attributes from their classes, unless a state sends them."""
        for module_name, path, name in group.variables:
            owner = path and self.named.get((module_name, path[0]))
            if not isinstance(owner, type):
                continue
            if len(path) == 1:
                _class_names.setdefault(owner, set()).add(name)
            elif path[1] in vars(owner).get("_member_map_", ()):  # of an enumeration
                _member_variables.setdefault(owner, set()).add((module_name, path, name))

    def namespace_of(self, module_name, path):
        """Return the dictionary of a module, class, function or enumeration's member. Raises LookupError."""
        if path:
            owner = self._find_owner(module_name, path)
            return owner if type(owner) is dict else vars(owner)
        return self.homes.get(module_name) or vars(sys.modules[module_name])

    def reader_of(self, variable):
        """Return a function such as `dict.get`, and the name by which it reads a variable."""
        module_name, path, name = variable
        if variable == CALLED:
            return vars(self).get, "_function"
        if not path:
            return self.namespace_of(module_name, path).get, name
        owner = self._find_owner(module_name, path)
        if isinstance(owner, type):
            owner = vars(owner)
        elif not isinstance(owner, dict):
            return functools.partial(getattr, owner), name
        return owner.get, name

    def name_in_code(self, variable):
        """Return the name by which code refers to a variable; for a function's defaults, that of the last."""
        module_name, path, name = variable
        if name == "cell_contents":
            return self._find_owner(module_name, path[:-1]).__code__.co_freevars[path[-1]]
        if name == "__defaults__":
            code = self._find_owner(module_name, path).__code__
            return code.co_varnames[code.co_argcount - 1]
        return name

    def describe(self, variable):
        """Return a variable's name as the program writes it."""
        return describe(variable)

    def _find_owner(self, module_name, path):
        """Return a variable's owner, by its qualified name followed by attributes and numbers of cells."""
        if not path:
            return namespace(module_name)
        qualified_name, steps = path[0], path[1:]
        owner = self.named.get((module_name, qualified_name))
        if owner is None:
            owner = sys.modules[module_name]
            steps = tuple(qualified_name.split(".")) + steps
        for step in steps:
            owner = _part_of(owner, step)
        return owner

    def __call__(*args, **kwargs):
        """Call the function."""
        self, args = args[0], args[1:]  # the function may have a keyword argument named self
        _here.state = self
        changes = self.changes
        if changes is not None:
            changes.before_call()
        tracer = _current_tracer()
        checks_of_call = ()
        waiting = None
        try:
            function = self._prepare_call()
            if self.pool is not None:
                self.pool.before_call()
            if READS in sys.modules:  # only now are the variables what the call gets
                sys.modules[READS].note_call(function, (), {}, self.folder)
            if changes is not None:
                waiting = changes.note_process()
            checks_of_call = self.checks.before_call()
            withheld.refused.clear()
            if waiting is not None:
                waiting.enter_function()
            value = function(*args, **kwargs)
            if withheld.refused:
                withheld.report_caught()
            return value
        finally:
            if _current_tracer() is not tracer:  # the function's own would see, and disturb, the checks
                sys.settrace(tracer)
            if waiting is not None:
                waiting.leave_function()
            self.checks.after_call(checks_of_call)
            if changes is not None:
                changes.after_call()
            self.checks.report_proven(self._checked_names, changes)
            if self.pool is not None:
                self.pool.after_call()

    def _prepare_call(self):
        """Put in place what each call gets anew, and return the function."""
        group = self._group_for_each_call
        function = self._function if group is None else self._unused_function(group)
        for name in self._importable_by_value:
            _show(name, self.homes[name])
        for variable in self.context:
            variable.set(self.context[variable])
        self.settings.put_all()
        return function

    def _unused_function(self, group):
        """Return a called object that no call has changed."""
        is_carried = vars(_here).pop("carried", None) is self  # the arguments have brought it
        if self.changes is not None and self.changes.keeps_called_object(is_carried):
            return self._function
        if not is_carried:
            self.load(group)
        return _here.function


class _Imported(object):
    """What one of the program's modules, its classes and functions had after its import.

    Attributes:
        token: Identifies the state that it has now.
        marks: For each variable, the mark of the group that has assigned it.
    """

    def __init__(self, module):
        self.token = None
        self.marks = {}
        self._owners = [(vars(module), dict(vars(module)))]
        self._fields = []  # (owner, name, value) of what is not in the owner's dictionary
        seen = set()
        for _, names in self._owners:  # the list grows meanwhile
            for value in names.values():
                is_class = issubclass(type(value), type) and not is_immutable(value)
                is_definition = is_class or type(value) is types.FunctionType
                if is_definition and value.__module__ == module.__name__ and id(value) not in seen:
                    seen.add(id(value))
                    owner = value if is_class else vars(value)  # a class's dictionary is read-only
                    self._owners.append((owner, dict(vars(value))))
                    self._fields.extend(_fields_of(value))

    def reset(self, token):
        """Undo what other states and their tasks have assigned."""
        self.token, self.marks = token, {}
        for owner, after_import in self._owners:
            now = dict(vars(owner) if isinstance(owner, type) else owner)
            for name in set(now) | set(after_import):
                value = after_import.get(name, Deleted)
                is_special = name[:2] == "__" and name != "__annotations_cache__"
                if value is Deleted and (is_special or type(now[name]) is types.ModuleType):
                    continue  # Python has added it, as it adds a submodule to its package
                if now.get(name, Deleted) is not value:
                    _assign(owner, name, value)
        for owner, name, value in self._fields:
            if getattr(owner, name) is not value:
                _assign(owner, name, value)


def is_immutable(cls):
    """Return whether nothing can assign a class's attributes, as with a `cdef class` of Cython."""
    if sys.version_info < (3, 10):
        return not cls.__flags__ & _HEAP_TYPE
    return bool(cls.__flags__ & _IMMUTABLE_TYPE)


def _fields_of(definition):
    """Return (owner, name, value) for the fields that are sent only if the program has changed them."""
    if isinstance(definition, type):
        names = ["__name__", "__bases__"]
        members = vars(definition).get("_member_map_", {}).values()  # of an enumeration
    else:
        names = ["__name__", "__doc__", "__defaults__", "__kwdefaults__"]
        members = []
        # Since Python 3.14, reading annotations runs that function, and assigning it drops their values.
        names.append("__annotate__" if getattr(definition, "__annotate__", None) else "__annotations__")
    fields = [(definition, name, getattr(definition, name)) for name in names if hasattr(definition, name)]
    return fields + [(member, "_value_", member._value_) for member in members]


def _part_of(owner, step):
    """Follow one step of a variable's path."""
    if isinstance(step, int):
        return owner.__closure__[step]
    if not isinstance(owner, type):
        return getattr(owner, step)
    if step in vars(owner).get("_member_map_", ()):  # of an enumeration
        return vars(owner._member_map_[step])
    return vars(owner)[step]


def _assign(owner, name, value):
    if isinstance(owner, dict):
        if value is Deleted:
            owner.pop(name, None)
        elif name not in owner.get("__pymw_kept__", ()):  # an Executor's initializer has set it
            # The import may have found a substitute for a module that this computer lacks.
            if name not in owner or type(value).__name__ != "Absent":
                library_settings.follow_handler(owner.get(name), value)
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


def _import_or_none(name):
    try:
        return _module(name)
    except Exception:  # the task gets this exception if it uses the module
        return None


def _show(name, variables):
    """Let `import` of a module that is sent by value find its variables."""
    try:
        names = vars(_module(name))
    except Exception:  # the task gets this exception if it imports the module
        return
    names.update([(key, variables[key]) for key in variables if key[:2] != "__"])


def describe(variable):
    """Return a variable's name as the program writes it."""
    module_name, path, name = variable
    steps = [
        step
        for step in (module_name,) + path + (name,)
        if step and isinstance(step, str) and step[:2] != "__"
    ]
    return ".".join([step for step in steps if step != "cell_contents"]) or "the function"


def _names_in_checks(groups):
    """Return the names by which call_checks.py knows the variables of these groups."""
    names = set([describe(variable) for group in groups for variable in group.variables])
    return names | set([describe(CALLED), "initargs"])


def entered():
    """Return the State whose variables are in place; None for none."""
    if not _entered:
        return None
    return getattr(_here, "state", None) or _entered[0]


def use(state):
    """Let the pickles that this thread loads refer to a State, which has been entered."""
    _here.state = state


def leave():
    """Forget the last function. Modules and settings stay as they are: the next one may have the same."""
    withheld.release()
    del _entered[:]
    vars(_here).clear()


class _Unpickler(pickle.Unpickler):
    """Loads a group, with stand-ins for what this computer lacks."""

    def load_all(self):
        """Return the values, and all objects of a pickle that has code; None for those of other pickles.

        Code that opens a handle again makes or reads other variables of the program, too. The values may need
        these without owning them: SQLAlchemy's models find each other by weak references.
        """
        self._absent, self._has_code = None, False
        try:
            values = self.load()
            return values, self.memo.copy() if self._has_code else None
        finally:
            # A function in it may refer to this unpickler, in a cycle that no collector can see.
            self.memo.clear()
            if self._absent is not None:
                self._absent.end()

    def find_class(self, module, name):
        if name in ("module_of", "getitem"):  # a module, or one of the handles that a function opens
            self._has_code = True
        if (module, name) == (__name__, "module_of"):
            return lambda name: self._guarded(name, module_of, name)
        return self._guarded(module + "." + name, self._import_class, module, name)

    def _import_class(self, module, name):
        return library_settings.importing(module, pickle.Unpickler.find_class, self, module, name)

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


def namespace(module_name):
    """Return the global variables of a module."""
    state = entered()
    return (
        state.homes[module_name]
        if state is not None and module_name in state.homes
        else vars(_module(module_name))
    )


def module_of(name):
    """Return a module."""
    state = entered()
    if state is None or name not in state.homes or name == "__main__":
        return library_settings.importing(name, _module, name)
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


def find_named(module_name, name):
    """Return a function or class that was sent by value, by its qualified name."""
    state = entered()
    if state is not None and (module_name, name) in state.named:
        return state.named[module_name, name]
    definition = _module(module_name)
    for step in name.split("."):
        definition = getattr(definition, step)
    return definition


def carry(variables, values):
    """Assign the variables that share an object with the arguments that are being loaded."""
    state = entered()
    if state is not None:
        state.assign(variables, values)
        _here.carried = state if CALLED in variables else None


def moved(path, root, module_name, is_object, may_stay):
    """Translate a path in the folder of the program's modules to the folder that they have here.

    Args:
        path: The path in the program.
        root: The folder of the modules in the program.
        module_name: The name of one of the modules.
        is_object: Whether to return a pathlib.Path.
        may_stay: Whether to keep the program's folder if this computer has it.
    """
    if not (may_stay and os.access(root, os.F_OK)):
        folder = _module(module_name).__file__
        if os.path.basename(folder).startswith("__init__."):
            folder = os.path.dirname(folder)
        for _ in module_name.split("."):
            folder = os.path.dirname(folder)
        separator = "/" if root.startswith("/") else "\\"
        path = folder + path[len(root) :].replace(separator, os.sep)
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
