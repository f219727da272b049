"""Notes what some values contain, and later tells how a task has changed them.

    STATE = {"model": None, "calls": 0}
    def predict(x):
        if STATE["model"] is None: STATE["model"] = load()    # fills a cache
        STATE["calls"] += 1                                   # overwrites a value

Containers and the attributes of the program's objects are compared by identity. The objects of libraries,
such as arrays, are compared by a checksum of their pickle. The attributes that such a pickle omits, as after
`TABLE.scale = 1000`, are compared by identity too.
"""

import binascii
import collections
import functools
import gc
import itertools
import operator
import os
import pickle
import sys
import types

from pymw_worker.pickling import added_attributes
from pymw_worker.task_process.elements import Elements, new_by_type
from pymw_worker.task_process.object_arrays import ObjectArrays

# The kinds of change:
FILLED = "filled"  # a cache has got a value
ADDED = "added"  # another place that was empty has got a value
OVERWRITTEN = "overwritten"

KEYS = "[]"  # follows the name of a cache in which the task looks up keys
ABSENT = object()  # the value of a name or key that is not there

_ATOMS = frozenset([type(None), bool, int, float, complex, str, type("".encode("ascii"))])
# Libraries' values that never change, by module. A table may have thousands, and their pickles are slow.
_OF_LIBRARIES = {
    "datetime": "date datetime time timedelta",
    "decimal": "Decimal",
    "fractions": "Fraction",
    "pathlib": "PosixPath PurePosixPath PureWindowsPath WindowsPath",
    "uuid": "UUID",
    "numpy": "bool_ int8 int16 int32 int64 uint8 uint16 uint32 uint64 float16 float32 float64 str_ "
    "bytes_ complex64 complex128 datetime64 timedelta64",
    "pandas": "Period Timedelta Timestamp",
}
_SENT_BY_NAME = (type, types.ModuleType, types.CodeType)
_WATCHERS = "pymw_worker.task_api.watched_functions"
_CACHING = ("pandas", "networkx")  # their cached properties only describe or view the object's other state
_SEQUENCES = (list, set, collections.deque)
# Python 2.6 has neither.
_CONTAINERS_WITH_ATTRIBUTES = [getattr(collections, name, None) for name in ("Counter", "OrderedDict")]
_ORDERED_AS_DICT = (collections.defaultdict, getattr(collections, "Counter", None))
_LARGE_ARRAY = 1 << 20  # bytes
_SMALL_ARRAY = 1 << 12  # bytes; a table may have thousands, which are compared without a pickle
_MAX_ROUGHLY = 200000  # elements of containers that a rough comparison copies
# The last byte of an entry of pagemap has the bits 0x80 (in memory), 0x40 (in swap) and 0x20 (of a file).
_FLAGS_OF_FILE_PAGES = [flags for flags in range(256) if flags & 0x20 or not flags & 0xC0]


def kind_of_assignment(name, old_value, caches):
    """Return the kind of change that an assignment to a name or key is."""
    is_empty_container = type(old_value) in (dict, list, tuple) and not old_value
    if not (old_value is ABSENT or old_value is None or old_value is False or is_empty_container):
        return OVERWRITTEN
    return FILLED if name in caches else ADDED


class Contents(object):
    """The contents of some values at one moment.

    Args:
        named_values: Pairs of a name and a value.
        own_modules: The names of the program's modules.
        reads_large_arrays: Whether large arrays are compared, too.
        is_rough: Whether huge containers are left out, and the attributes that libraries' objects gain. That
            suits what an initializer has loaded: it may fill the memory, and libraries keep caches in it.

    Attributes:
        size: A measure of the time that a comparison takes, in elements; 0 if nothing can change.
        arrays: The ids of the arrays in which a comparison finds any write, except small ones.
    """

    def __init__(self, named_values, own_modules, reads_large_arrays, is_rough=False):
        self._own_modules = own_modules
        self._atoms = loaded_atoms(own_modules)
        self._reads_large_arrays = reads_large_arrays
        self._room = _MAX_ROUGHLY if is_rough else None
        self._attributes = {} if is_rough else None  # see _Checksum
        self.arrays = set()
        self._named = list(named_values)  # with the variables of closures, and added attributes
        self._containers, self._copies = [], []
        self._instances = []  # for each of the program's: it, its class and its dictionary
        self._plain = []  # the arguments of Elements
        self._views = []
        self._library_objects = []
        self._small_arrays = []
        self._object_arrays = ObjectArrays(_ATOMS, binascii.crc32)
        self._array_type = getattr(sys.modules.get("numpy"), "ndarray", None)
        self._added = {}  # by id: an object whose pickle omits added attributes, and these attributes
        checksum_size = self._note_all()
        self._elements = Elements(self._plain, self._views)
        self._of_small_arrays = self._digest_of_small_arrays()
        self.size = self._elements.size + checksum_size + 10 * len(self._small_arrays)

    def changes(self, caches):
        """Return the kinds of the changes since, given the names of the task's caches."""
        kinds = set()
        if not self._elements.are_same():
            names = self._names_of_caches(caches)
            for container, copy in zip(self._containers, self._copies):
                kinds.update(_changes_of(names.get(id(container)), container, copy, caches))
            for obj, cls, attributes in self._instances:
                if type(obj) is not cls or vars(obj) is not attributes:
                    kinds.add(OVERWRITTEN)
        if self._library_objects:
            checksum = _Checksum(self._reads_large_arrays, self._attributes, self._object_arrays, False)
            if checksum.of(self._library_objects) != self._checksum:
                kinds.add(OVERWRITTEN)
        if self._small_arrays and self._digest_of_small_arrays() != self._of_small_arrays:
            kinds.add(OVERWRITTEN)
        for obj, before in self._added.values():
            now = _attributes_to_compare(obj)
            if now or before:
                kinds.update(_changes_of_dictionary(None, now, before, caches))
        return kinds

    def _names_of_caches(self, caches):
        """Return by id the names that values had as variables, attributes or items, if caches have these."""
        wanted = set(caches).union([name[: -len(KEYS)] for name in caches if name.endswith(KEYS)])
        waiting = [(name, value) for name, value in self._named if name in wanted]
        for name in wanted:
            waiting.extend(
                [(name, copy[name]) for copy in self._copies if type(copy) is dict and name in copy]
            )
        names = {}
        while waiting:
            name, value = waiting.pop()
            if id(value) not in names:
                names[id(value)] = name
                if issubclass(type(value), (tuple, frozenset)):
                    waiting.extend([(name, element) for element in value])
                elif type(value) is types.MethodType:
                    waiting.append((name, value.__self__))
        return names

    def _digest_of_small_arrays(self):
        arrays = self._small_arrays
        contents = map(operator.methodcaller("tobytes"), arrays)  # novm
        return list(map(binascii.crc32, contents)), list(map(operator.attrgetter("shape"), arrays))

    def _note_all(self):
        """Note the values and the checksum of their libraries' objects; return the size of that checksum.

        Only pickling shows the tables inside those objects, and their attributes may lead to further ones.
        """
        seen = set()
        self._walk([value for _, value in self._named], seen)
        first_count = len(self._library_objects)
        checksum = self._note_checksum(self._library_objects)
        pickled_count = first_count
        while checksum.forgetful_objects:
            self._walk(self._note_added(checksum.forgetful_objects), seen)
            if len(self._library_objects) == pickled_count:
                break
            # Only the new objects: each pickling of the others may create further tables.
            checksum = self._note_checksum(self._library_objects[pickled_count:])
            pickled_count = len(self._library_objects)
        if pickled_count > first_count:
            checksum = self._note_checksum(self._library_objects)
        self.arrays = checksum.arrays
        return checksum.size

    def _note_checksum(self, objects):
        checksum = _Checksum(self._reads_large_arrays, self._attributes, self._object_arrays, True)
        self._checksum = checksum.of(objects)
        return checksum

    def _note_added(self, objects):
        """Note the added attributes of some objects, and return their values."""
        parts = []
        for obj in objects:
            attributes = _attributes_to_compare(obj)
            self._added[id(obj)] = obj, attributes
            self._named.extend(attributes.items())
            parts.extend(attributes.values())
        return parts

    def _walk(self, objects, seen):
        """Note objects and their parts. A table may have millions, so each step takes all of one type."""
        while objects:
            groups, objects = new_by_type(objects, self._atoms, seen), []
            for kind in groups:
                objects.extend(self._note(kind, groups[kind]))

    def _note(self, kind, objects):
        """Note objects of one type, and return their parts."""
        if issubclass(kind, _SENT_BY_NAME):
            return []
        if kind is self._array_type:
            for array in objects:
                is_small = array.nbytes <= _SMALL_ARRAY and not array.dtype.hasobject
                (self._small_arrays if is_small else self._library_objects).append(array)
            return []
        if kind is types.FunctionType:
            return _joined(map(self._parts_of_function, objects))
        if kind is types.MethodType:
            return [method.__self__ for method in objects]
        if kind is functools.partial:
            return _joined([(each.func, each.args, each.keywords, vars(each)) for each in objects])
        if self._room is not None and issubclass(kind, (dict, tuple, frozenset) + _SEQUENCES):
            objects = list(filter(self._has_room_for, objects))
        is_own = kind.__module__ in self._own_modules or kind is types.SimpleNamespace  # novm
        parts = []
        # A Counter or an OrderedDict has only the attributes that the program has added.
        if (is_own or kind in _CONTAINERS_WITH_ATTRIBUTES) and kind.__dictoffset__:
            parts.extend(map(vars, objects))
        if is_own and parts and not issubclass(kind, (dict, tuple, frozenset) + _SEQUENCES):
            self._instances.extend(zip(objects, itertools.repeat(kind), parts))
            self._plain.extend(objects)
        return parts + self._note_elements(kind, objects, is_own)

    def _note_elements(self, kind, objects, is_own):
        """Note what objects of one type hold outside their `__dict__`, and return these parts."""
        if issubclass(kind, dict):
            return self._note_dictionaries(kind, objects)
        if issubclass(kind, _SEQUENCES):
            (self._plain if kind in (list, set) else self._views).extend(objects)
            return self._note_copies(objects, map(list, objects))
        if issubclass(kind, (tuple, frozenset)):
            return _joined(objects)
        if kind.__name__ == "cell" or (is_own and hasattr(kind, "__slots__")):
            self._plain.extend(objects)
            return self._note_copies(objects, map(gc.get_referents, objects))
        if not (is_own and self._has_only_own_bases(kind)):
            self._library_objects.extend(objects)
        return []

    def _note_copies(self, containers, copies):
        """Note a list of the elements of each container, and return all of them."""
        copies = list(copies)
        self._containers.extend(containers)
        self._copies.extend(copies)
        return _joined(copies)

    def _has_room_for(self, container):
        """Return whether a container's elements may be noted; if so, they count."""
        if len(container) > self._room:
            return False
        self._room -= len(container)
        return True

    def _has_only_own_bases(self, cls):
        """Return whether the attributes of an instance are all that it has, unlike those of an array."""
        plain_modules = ("abc", "types", "typing")
        others = [base for base in cls.__mro__[:-1] if base.__module__ not in self._own_modules]
        return all([base.__module__ in plain_modules for base in others])

    def _parts_of_function(self, function):
        if "<" not in function.__qualname__ or function.__module__ not in self._own_modules:  # novm
            return []  # the state of a function with a name is in variables of its own
        cells = list(function.__closure__ or ())
        self._named.extend(zip(function.__code__.co_freevars, cells))
        return cells + [function.__defaults__, function.__kwdefaults__, vars(function)]  # novm

    def _note_dictionaries(self, kind, dictionaries):
        if kind is dict:
            copies = list(map(dict.copy, dictionaries))
            self._plain.extend(dictionaries)
        elif kind in _ORDERED_AS_DICT:
            copies = [dict(dict.items(each)) for each in dictionaries]
            self._plain.extend(dictionaries)
        else:
            base = _base_of(kind)
            copies = [dict(base.items(each)) for each in dictionaries]
            self._views.extend(_joined([(base.keys(each), base.values(each)) for each in dictionaries]))
        keys = self._note_copies(dictionaries, copies)
        # A key may have attributes that its hash ignores, as the node of a graph does.
        own_kinds = set([each for each in set(map(type, keys)) if each.__module__ in self._own_modules])
        own_keys = own_kinds and [key for key in keys if type(key) in own_kinds] or []
        return _joined(map(dict.values, copies)) + own_keys


def _joined(iterables):
    return list(itertools.chain.from_iterable(iterables))  # novm


def loaded_atoms(own_modules):
    """Return the types whose instances cannot change."""
    atoms = set(_ATOMS)
    for module_name, names in _OF_LIBRARIES.items():
        if module_name not in own_modules:
            variables = getattr(sys.modules.get(module_name), "__dict__", {})
            # A call may have replaced one, as freezegun does.
            atoms.update([kind for kind in map(variables.get, names.split()) if _is_genuine(kind)])
    return atoms


def _is_genuine(kind):
    """Return whether a class has no attributes in its instances, or, as in pandas, pickles none."""
    return isinstance(kind, type) and (not kind.__dictoffset__ or str(kind.__module__).startswith("pandas"))


def _attributes_to_compare(obj):
    """Return an object's added attributes, without those that its class caches when they are read."""
    attributes = added_attributes.of(obj)
    for name in list(attributes):
        if added_attributes.is_cached_property(type(obj), name):
            del attributes[name]
    return attributes


def _base_of(kind):
    """Return the class that knows a dictionary's order. The methods of a subclass may have effects."""
    ordered = collections.OrderedDict  # novm
    return ordered if issubclass(kind, ordered) else dict


def _changes_of(name, container, copy, caches):
    """Return the kinds of the changes in one container."""
    if type(copy) is dict:
        return _changes_of_dictionary(name, dict(_base_of(type(container)).items(container)), copy, caches)
    now = container if issubclass(type(container), _SEQUENCES) else gc.get_referents(container)
    if len(now) == len(copy) and all(map(operator.is_, now, copy)):
        return []
    was_empty = all([element is None for element in copy])
    # A set has no values to cache: it only tells what earlier tasks have seen.
    if was_empty and name in caches and not isinstance(container, set):
        return [FILLED]
    return [OVERWRITTEN]


def _changes_of_dictionary(name, now, before, caches):
    is_cache = type(name) is str and (name in caches or name + KEYS in caches)
    kinds = [OVERWRITTEN for key in before if key not in now]
    for key, value in now.items():
        old_value = before.get(key, ABSENT)
        if value is not old_value:
            kind = kind_of_assignment(key, old_value, caches)
            kinds.append(FILLED if kind == ADDED and is_cache else kind)
    # A cache may sort its entries by their last use.
    if not (kinds or is_cache) and list(now) != list(before):
        return [OVERWRITTEN]
    return kinds


class _Checksum(object):
    """Computes the checksum of a pickle that only this process can compare, but that any object has.

    Args:
        reads_large_arrays: See Contents.
        attributes: By the id of a class, the names of the attributes that count; None if all do.
        object_arrays: The ObjectArrays.
        is_first: Whether this checksum adds to `attributes` all that have a value, and to `object_arrays`.

    Attributes:
        size, arrays: See Contents.
        forgetful_objects: Those in a first checksum whose pickles would omit added attributes.
    """

    def __init__(self, reads_large_arrays, attributes, object_arrays, is_first):
        self._object_arrays = object_arrays
        self._reads_large_arrays = reads_large_arrays
        self._attributes = attributes
        self._is_first = is_first
        self._checksum = 0
        self.size = 0
        self.arrays = set()
        self.forgetful_objects = []
        self._is_forgetful = {}  # by the id of a class
        self._array_type = getattr(sys.modules.get("numpy"), "ndarray", ())

    def of(self, objects):
        """Return the checksum of a list; None if it has none, as one that is nested too deeply."""
        if not objects:
            return None
        try:
            _Pickler(self).dump(objects)
        except Exception:
            self.arrays = set()
            return None
        return self._checksum

    def write(self, data):
        """Take a part of the pickle."""
        self._checksum = binascii.crc32(data, self._checksum)
        self.size += len(data)

    def reduce(self, obj):
        """Return how to pickle an object that is not of a built-in type."""
        kind = type(obj)
        if obj is id:
            return NotImplemented
        by_identity = id, (id(obj),)
        # A task that draws from a random generator gets another warning. It must not begin anew in each call.
        is_generator = str(kind.__module__).startswith(("random", "numpy.random"))
        is_shared = str(kind.__module__).startswith("multiprocessing")  # writing to it is meant to last
        is_watcher = kind.__module__ == _WATCHERS  # its pickle depends on whether it has listeners now
        if is_generator or is_shared or is_watcher or issubclass(kind, _SENT_BY_NAME + (types.FunctionType,)):
            return by_identity
        if self._is_first:
            self._note_if_forgetful(obj)
        if kind is types.GeneratorType and self._attributes is not None:  # it has no pickle, but a position
            frame = obj.gi_frame
            return id, (frame and (frame.f_lasti, dict(frame.f_locals)),)
        if issubclass(kind, self._array_type) and not obj.dtype.hasobject:
            return id, (obj.shape, self._of_array(obj))
        summary = kind is self._array_type and self._object_arrays.summary_of(obj, self._is_first)
        if summary:
            self.size += obj.nbytes // 64
            return id, summary
        try:
            reducer = pickle.dispatch_table.get(kind)
            reduction = reducer(obj) if reducer else obj.__reduce_ex__(4)
        except Exception:  # a lock or a connection
            return by_identity
        if type(reduction) is not tuple:
            return by_identity
        # The callable and a setter of the state say nothing of the contents, and may be new objects.
        state = tuple([self._counted(kind, _without_caches(kind, each)) for each in reduction[2:3]])
        return (id, reduction[1]) + state + reduction[3:5]

    def _note_if_forgetful(self, obj):
        kind = type(obj)
        if id(kind) not in self._is_forgetful:
            self._is_forgetful[id(kind)] = added_attributes.are_possible_in(kind)
        if self._is_forgetful[id(kind)]:
            self.forgetful_objects.append(obj)

    def _counted(self, kind, state):
        """Return the part of an object's state that counts."""
        if self._attributes is None or type(state) is not dict:
            return state
        names = self._attributes.setdefault(id(kind), set())
        if self._is_first:
            names.update([name for name in state if state[name] is not None])
        return [(name, value) for name, value in state.items() if name in names and value is not None]

    def _of_array(self, array):
        is_in_file = getattr(array, "filename", None) is not None  # writing to it is meant to last
        is_too_large = array.nbytes >= _LARGE_ARRAY and not self._reads_large_arrays
        if is_in_file or is_too_large or not array.flags.writeable:
            return None
        self.arrays.add(id(array))
        elements = sys.modules["numpy"].asarray(array).ravel("K")
        if elements.nbytes >= _LARGE_ARRAY and _is_as_in_file(elements):
            self.size += elements.nbytes // 1024
            return None, getattr(array, "_mask", None)
        self.size += elements.nbytes // 64
        return binascii.crc32(elements.view("u1")), getattr(array, "_mask", None)


def _without_caches(kind, state):
    """Return an object's state without what its library notes there when the object is only read."""
    if str(kind.__module__).partition(".")[0] not in _CACHING:
        return state
    if type(state) is tuple:
        parts = [_without_caches(kind, part) for part in state]
        return tuple([part for part in parts if type(part) is not dict or part])  # pandas omits an empty one
    if type(state) is not dict:
        return state
    names = [name for name in state if not added_attributes.is_cached_property(kind, str(name))]
    return dict([(name, state[name]) for name in names if name != "_cache"])


def can_see_written_pages():
    """Return whether comparing an array that maps a file does not have to read it."""
    return sys.byteorder == "little" and os.access("/proc/self/pagemap", os.R_OK)


def _is_as_in_file(elements):
    """Return whether Linux says that a flat array maps a file, and has no page that a write has copied.

    See Documentation/admin-guide/mm/pagemap.rst. Unlike a checksum, this does not read the array.
    """
    mmap = sys.modules.get("mmap")
    owner = elements
    while getattr(owner, "base", None) is not None:
        owner = owner.base
    if mmap is None or not isinstance(getattr(owner, "obj", owner), mmap.mmap) or sys.byteorder != "little":
        return False
    address = elements.__array_interface__["data"][0]
    first_page = address // mmap.PAGESIZE
    page_count = (address + elements.nbytes - 1) // mmap.PAGESIZE - first_page + 1
    try:
        pagemap = open("/proc/self/pagemap", "rb", 0)
        try:
            pagemap.seek(first_page * 8)
            entries = pagemap.read(page_count * 8)
        finally:
            pagemap.close()
    except EnvironmentError:
        return False
    private_flags = entries[7::8].translate(None, bytearray(_FLAGS_OF_FILE_PAGES))  # novm
    return len(entries) == page_count * 8 and not private_flags


class _Pickler(pickle.Pickler):
    """Writes into a _Checksum."""

    def __init__(self, checksum):
        pickle.Pickler.__init__(self, checksum, 4)
        self._reduce = checksum.reduce

    def reducer_override(self, obj):
        return self._reduce(obj)
