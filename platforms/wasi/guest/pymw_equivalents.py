"""Built-in functions, written in Python, so that a program can be suspended while one of them calls its code.

The outermost evaluation loop calls these instead of the C functions where those would call Python code
(equivalents.h). Their frames are hidden. They return, raise and call the same, in the same order. Like C,
they let go of an item before they ask for the next one: it may be large.
"""

import _functools
import itertools
import math
from _operator import length_hint
from importlib import _bootstrap, _bootstrap_external

import _opcode_metadata as opcode
import _pymw

_EXEC = -1  # instead of the number of the argument that is iterated over
_NOTHING = object()


def _sum(iterable, /, start=0):
    total = _pymw.Total(start)
    add = total.add
    for item in iterable:
        add(item)
        del item
    return total.get()


def _any(iterable, /):
    for item in iterable:
        if item:
            return True
        del item
    return False


def _all(iterable, /):
    for item in iterable:
        if not item:
            return False
        del item
    return True


def _min(iterable, /, *, key=None, default=_NOTHING):
    least = found = _NOTHING
    for item in iterable:
        value = item if key is None else key(item)
        if found is _NOTHING or value < least:
            found, least = item, value
        del item, value
    if found is not _NOTHING:
        return found
    if default is _NOTHING:
        raise ValueError("min() iterable argument is empty")
    return default


def _max(iterable, /, *, key=None, default=_NOTHING):
    greatest = found = _NOTHING
    for item in iterable:
        value = item if key is None else key(item)
        if found is _NOTHING or value > greatest:
            found, greatest = item, value
        del item, value
    if found is not _NOTHING:
        return found
    if default is _NOTHING:
        raise ValueError("max() iterable argument is empty")
    return default


def _sorted(iterable, /, *, key=None, reverse=False):
    items = [*iterable]
    if key is not None:
        key = _pymw.given_keys([key(item) for item in items])
    items.sort(key=key, reverse=reverse)
    return items


def _sort(self, /, *, key=None, reverse=False):
    # The methods are list's, not a subclass's.
    if key is None:
        list.sort(self, reverse=reverse)
        return
    items = list.copy(self)
    list.clear(self)  # as it is in C while it is sorted
    is_changed = False
    try:
        items.sort(key=_pymw.given_keys([key(item) for item in items]), reverse=reverse)
        is_changed = list.__len__(self) > 0
    finally:
        list.__setitem__(self, slice(None), items)
    if is_changed:
        raise ValueError("list modified during sort")


def _list(iterable, /):
    return [*iterable]


def _tuple(iterable, /):
    return tuple([*iterable])


def _set(iterable, /):
    return {*iterable}


def _frozenset(iterable, /):
    return frozenset([*iterable])


def _dict(iterable, /, **more):
    return dict([*iterable], **more)


def _join(self, iterable, /):
    return (str if isinstance(self, str) else bytes).join(self, [*iterable])


def _extend(self, iterable, /):
    length_hint(iterable)
    append = list.append
    for item in iterable:
        append(self, item)


def _reduce(function, iterable, /, *initial):
    value = initial[0] if initial else _NOTHING
    for item in iterable:
        value = item if value is _NOTHING else function(value, item)
        del item
    if value is _NOTHING:
        raise TypeError("reduce() of empty iterable with no initial value")
    return value


def _prod(iterable, /, *, start=1):
    value = start
    for item in iterable:
        value = value * item
        del item
    return value


def _fsum(iterable, /):
    # The last item is followed by the exact sum of those before it, as numbers of ever smaller size. What is
    # not finite comes first, once of each kind: like C, we forget the sum before it.
    values = []
    for item in iterable:
        values.append(item if type(item) is float else math.fsum((item,)))
        del item
        if len(values) >= 10000:
            rest, values = values, []
            if not all(map(math.isfinite, rest)):
                last = max(at for at, value in enumerate(rest) if not math.isfinite(value))
                values += {
                    str(value): value for value in rest[: last + 1] if not math.isfinite(value)
                }.values()
                del rest[: last + 1]
            while total := math.fsum(rest):
                values.append(total)
                rest.append(-total)
    return math.fsum(values)


def _next(iterator, /, *default):
    value = None
    for item in iterator:
        return item
    if default:
        return default[0]
    raise StopIteration if value is None else StopIteration(value)


# The end of a loop throws away what the generator has returned. Here it goes into the variable `value`.
_END = bytes([opcode.opmap["END_FOR"], 0])
_KEEP = bytes([opcode.opmap["STORE_FAST"], _next.__code__.co_varnames.index("value")])
_next.__code__ = _next.__code__.replace(co_code=_next.__code__.co_code.replace(_END, _KEEP))


def _some(iterable, most):
    """Return the first items, or all if `most` is -1. `[*iterable]` calls it."""
    items = []
    if most < 0:
        length_hint(iterable)  # which C asks for, too; it may be a method of the program
        for item in iterable:
            items.append(item)
        return items
    for item in iterable:
        items.append(item)
        if len(items) == most:
            break
    return items


def _exec(source, globals=None, locals=None, /):
    _pymw.program(source, globals)()


def _call_partial(self, /, *args, **keywords):
    return self.func(*self.args, *args, **{**self.keywords, **keywords})


def _call_cached(self, /, *args, **keywords):
    if _functools._pymw_is_cached(self, args, keywords):
        return _functools._pymw_cached(self, args, keywords)
    value = _functools._pymw_function(self)(*args, **keywords)
    return _functools._pymw_cached(self, args, keywords, value)


def _import(name, globals, locals, fromlist, level):
    try:
        return _bootstrap.__import__(name, globals, locals, fromlist, level)
    except BaseException as error:
        _pymw.raise_from_import(error)


def _cannot_loop(iterators):
    """Return whether the class of one has __next__, but no __iter__: only C can loop over such."""
    return not all(map(hasattr, map(type, iterators), itertools.repeat("__iter__")))


def _map(self):
    function, *iterators = self.__reduce__()[1]
    if _cannot_loop(iterators):
        yield from iter(self.__next__, _NOTHING)
        return
    if len(iterators) > 1:
        for items in zip(*iterators):
            try:
                value = function(*items)
            except StopIteration:
                return
            del items
            yield value
            del value
        return
    for item in iterators[0]:
        try:
            value = function(item)
        except StopIteration:
            return
        del item
        yield value
        del value


def _filter(self):
    function, iterator = self.__reduce__()[1]
    if _cannot_loop([iterator]):
        yield from iter(self.__next__, _NOTHING)
        return
    for item in iterator:
        try:
            is_wanted = item if function is None or function is bool else function(item)
        except StopIteration:
            return
        if is_wanted:
            yield item
        del item, is_wanted


def _enumerate(self):
    iterator, number = self.__reduce__()[1]
    if _cannot_loop([iterator]):
        yield from iter(self.__next__, _NOTHING)
        return
    for item in iterator:
        yield number, item
        del item
        number += 1


def _begin():
    for builtin, function, iterable, most in (
        (sum, _sum, 0, 2),
        (any, _any, 0, 1),
        (all, _all, 0, 1),
        (min, _min, 0, 1),
        (max, _max, 0, 1),
        (sorted, _sorted, 0, 1),
        (list.sort, _sort, 0, 1),
        (list, _list, 0, 1),
        (tuple, _tuple, 0, 1),
        (set, _set, 0, 1),
        (frozenset, _frozenset, 0, 1),
        (dict, _dict, 0, 1),
        (str.join, _join, 1, 2),
        (bytes.join, _join, 1, 2),
        (list.extend, _extend, 1, 2),
        (_functools.reduce, _reduce, 1, 3),
        (math.prod, _prod, 0, 1),
        (math.fsum, _fsum, 0, 1),
        (exec, _exec, _EXEC, 3),
    ):
        function.__qualname__ = builtin.__name__  # for the text of errors
        _pymw.replace(builtin, function, iterable, most)
    _pymw.replace(next, _next, 0, 2, True)
    _pymw.replace_type(_functools.partial, _call_partial)
    _pymw.replace_type(_functools._lru_cache_wrapper, _call_cached)
    _pymw.replace_iterators({map: _map, filter: _filter, enumerate: _enumerate})
    _pymw.replace_list(_some)
    _pymw.replace_import(_import)


_begin()

# Folders have a fixed time here, by which imports would not see a module that the program has just written.
# So each import looks into the folders again. `get` returns None, and debuggers do not see it.
_bootstrap_external.FileFinder._path_mtime = property({}.get, {}.get)
