"""Finds where an object is inside a value, so that a message can name the part that cannot be sent."""

import types

from pymw_worker import text

_MOST = 100000  # objects that are searched
_SENT_BY_NAME = (type, types.FunctionType, types.ModuleType)
_SHOWN = 40  # characters of a key


def path_to(part, value):
    """Return the way from a value to a part of it, such as `.calc.results['f']`; None if it is not found."""
    queue, seen = [(value, "")], {id(value): 1}
    for current, path in queue:  # the list grows meanwhile, so the shortest way is found
        if current is part:
            return path
        for step, child in _children(current):
            if id(child) not in seen and (child is part or len(queue) < _MOST):
                seen[id(child)] = 1
                queue.append((child, path + step))
    return None


def _children(value):
    """Yield the items and attributes of a value, each after the text that leads to it."""
    if isinstance(value, dict):
        for key, item in dict.items(value):
            is_plain = type(key) in (int, str, text.TEXT)  # the repr of other keys is the task's code
            yield "[%s]" % (repr(key)[:_SHOWN] if is_plain else "..."), item
    elif isinstance(value, (list, tuple)):
        for number, item in enumerate(value):
            yield "[%d]" % number, item
    attributes = getattr(value, "__dict__", None)
    if type(attributes) is dict:
        for name, attribute in attributes.items():
            yield ".%s" % (name,), attribute
    if not isinstance(value, _SENT_BY_NAME):
        for name, attribute in _slots(value):
            yield ".%s" % (name,), attribute


def _slots(value):
    """Yield the attributes that are not in a __dict__, such as a defaultdict's default_factory."""
    for cls in type(value).__mro__:
        for name, descriptor in vars(cls).items():
            if type(descriptor) is types.MemberDescriptorType:
                try:
                    yield name, descriptor.__get__(value)
                except AttributeError:  # the slot is empty
                    pass
