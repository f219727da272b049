"""Stand-ins for the parts of variables that the master cannot send, such as an open file in a dictionary.

A task that only passes a stand-in around, or asks for its type, runs as usual. Any other use raises an error
that names the variable. pymw/programs/graph/stand_ins.py decides what is replaced.
"""

import sys


def stand_in(message, special_methods, lineage, make_error=RuntimeError):
    """Return a stand-in for an object.

    Args:
        message: The text of the RuntimeError that each use raises.
        special_methods: The names of the object's special methods. Python looks these up in the class, and
            having the same ones keeps `callable(obj)` and `if obj:` as they were.
        lineage: (module's name, qualified name) of the object's class and each of its bases.
        make_error: Returns the exception for the message.
    """

    def refuse(*args, **kwargs):
        raise make_error(message)

    def get_attribute(self, name):
        if name == "__class__":  # isinstance asks for it
            return _nearest_loaded_class(lineage)
        return refuse()

    methods = dict.fromkeys(list(special_methods) + ["__setattr__", "__delattr__", "__str__"], refuse)
    methods["__getattribute__"] = get_attribute
    methods["__hash__"] = object.__hash__  # it may be the key of a dictionary
    methods.setdefault("__repr__", lambda self: "<not sent>")
    return type("StandIn", (object,), methods)()


def _nearest_loaded_class(lineage):
    """Return the first of these classes that this process has. A task cannot ask about the others."""
    for module_name, qualified_name in lineage:
        cls = sys.modules.get(module_name)
        for name in qualified_name.split("."):
            cls = getattr(cls, name, None)
        if isinstance(cls, type):
            return cls
    return object
