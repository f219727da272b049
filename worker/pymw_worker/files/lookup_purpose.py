"""Tells from the code around a lookup what a call does with the answer.

    if os.path.exists(path): os.remove(path)     # nothing: the call has the same value either way
    if os.path.exists(path): return load(path)   # the call depends on it

    @functools.cache
    def settings(): ...                          # so do later calls, which make no lookup themselves

Only the code can tell, because the call does not take the branch for a file that exists.
"""

import os
import sys

from pymw_worker.names import LAYERS_VARIABLE

CAN_READ_CODE = sys.version_info >= (3, 4)

_STANDARD_LIBRARY = (os.path.dirname(getattr(os, "__file__", sys.prefix)) + os.sep, "<frozen ")
_MAX_PLACES = 1000
_OF_FUNCTION = 1  # CO_OPTIMIZED
_UNSHARED = 3  # references to a frame's dictionary: its own, ours, and the argument of getrefcount
_TIDYING = frozenset(["remove", "unlink", "rmtree", "rmdir", "mkdir", "makedirs"])
_TELLING = frozenset(["print", "debug", "info", "warning", "warn"])
_LOADS = ("LOAD_GLOBAL", "LOAD_DEREF")  # of variables that outlive a call
_ALL_LOADS = _LOADS + ("LOAD_FAST",)
_LONGEST_TEST = 12  # instructions
_WITHOUT_EFFECT = ("CALL", "EXTENDED_ARG", "NOT_TAKEN", "TO_BOOL")  # between a test and its jump
_TESTS = ("POP_JUMP", "TO_BOOL", "CONTAINS_OP", "IS_OP", "COMPARE_OP")

_answers = {}  # by question, code and position


def is_idle_test(frame):
    """Return whether a frame's test for a path changes nothing, except that it may tidy up or print."""
    if _answer(_only_tidies, frame):
        return True
    switch = _answer(_switch_after, frame)
    return bool(switch) and _truth_of(switch[0], frame) is switch[1]


def is_remembered():
    """Return whether the present lookup serves to fill a cache that stays in the process."""
    frame = sys._getframe(1)
    while frame is not None:
        if not str(frame.f_globals.get("__name__")).startswith("pymw"):
            if _is_cached(frame) or _answer(_fills_variable, frame):
                return True
            if is_own_code(frame) and _answer(_fills_attribute, frame):  # libraries' objects are mostly new
                return True
        frame = frame.f_back
    return False


def is_own_code(frame):
    """Return whether a frame has the program's own code, rather than a library's."""
    path, module = frame.f_code.co_filename, str(frame.f_globals.get("__name__"))
    layers = tuple([each for each in os.environ.get(LAYERS_VARIABLE, "").split(os.pathsep) if each])
    is_library = "-packages" in path or path.startswith(_STANDARD_LIBRARY + layers)
    return module == "__main__" or not (is_library or module.startswith("pymw_"))


def _is_cached(frame):
    """Return whether functools keeps the value of a frame's function, method or property."""
    code = frame.f_code
    namespaces = [frame.f_globals]
    if CAN_READ_CODE and code.co_argcount and is_own_code(frame):
        owner = _variable(frame, code.co_varnames[0])
        namespaces += [vars(kind) for kind in type(owner).__mro__]
    for namespace in namespaces:
        kind = type(namespace.get(code.co_name))
        if hasattr(kind, "cache_info") or kind.__name__ == "cached_property":
            return True
    return False


def _variable(frame, name):
    """Return the value of a variable as a frame sees it; Ellipsis if that is unknown.

    Before Python 3.13, reading f_locals copies a function's variables into the dictionary of its `locals()`.
    There they would keep a dropped file from being closed, and a deleted array in memory.
    """
    code = frame.f_code
    makes_copies = sys.version_info < (3, 13) and code.co_flags & _OF_FUNCTION
    if makes_copies and "locals" in code.co_names:  # as in `parameters = locals()`
        return Ellipsis
    variables = frame.f_locals
    value = variables.get(name, frame.f_globals.get(name, Ellipsis))
    if makes_copies and _may_drop_copies() and sys.getrefcount(variables) == _UNSHARED:
        for each in code.co_varnames + code.co_cellvars + code.co_freevars:
            variables.pop(each, None)
    return value


def _may_drop_copies():
    """Return False if a debugger or a profiler may copy the dictionary back into the variables."""
    return hasattr(sys, "getrefcount") and sys.gettrace() is None and sys.getprofile() is None  # novm


def _answer(question, frame):
    if not CAN_READ_CODE:
        return False
    key = question, frame.f_code, frame.f_lasti
    if key not in _answers:
        import dis

        if len(_answers) >= _MAX_PLACES:
            _answers.clear()
        steps = list(dis.get_instructions(frame.f_code))  # novm
        before = [step for step in steps if step.offset <= frame.f_lasti]
        _answers[key] = question(before, steps[len(before) :])
    return _answers.get(key, False)


def _only_tidies(_, after):
    """Return whether all statements that depend on the test tidy up or print."""
    names, of_statement = set(), set()
    for step in after:
        if step.opname.startswith("STORE"):
            return False
        if of_statement and step.opname.startswith(("POP_TOP", "RETURN")):
            if not of_statement & (_TIDYING | _TELLING):
                return False
            names, of_statement = names | of_statement, set()
        if names and not of_statement:
            if step.is_jump_target:  # both answers lead here
                return True
            if step.opname.startswith(("RETURN", "JUMP", "RAISE")):
                break
        if step.opname.startswith(("LOAD_GLOBAL", "LOAD_ATTR", "LOAD_METHOD")):
            of_statement.add(step.argval)
    return bool(names & _TIDYING)


def _switch_after(_, after):
    """Return the names of a switch that overrules the test, and its truth when it does; None for none.

    In `if exists(path) and not options.force`, that is (["options", "force"], True).
    """
    steps = [step for step in after[:_LONGEST_TEST] if step.opname not in _WITHOUT_EFFECT]
    if len(steps) < 4 or not _is_jump_if("FALSE", steps[0]) or not steps[1].opname.startswith(_ALL_LOADS):
        return None
    if_missing, end = steps[0].argval, 2
    while end < len(steps) - 2 and steps[end].opname == "LOAD_ATTR":
        end += 1
    names, jump = [step.argval for step in steps[1:end]], steps[end]
    if not (_is_jump_if("TRUE", jump) or _is_jump_if("FALSE", jump)):
        return None
    if jump.argval == if_missing:
        return names, _is_jump_if("TRUE", jump)
    return (names, _is_jump_if("FALSE", jump)) if steps[end + 1].offset == if_missing else None


def _is_jump_if(truth, step):
    return step.opname.startswith("POP_JUMP") and step.opname.endswith("IF_" + truth)


def _truth_of(names, frame):
    """Return the truth of a variable or of its attribute; None if only the program's code could tell."""
    value = _variable(frame, names[0])
    for name in names[1:]:
        value = getattr(value, "__dict__", {}).get(name, Ellipsis)
    return bool(value) if type(value) in (bool, int, str, type(None)) else None


def _fills_variable(before, after):
    """Return whether the code has tested a variable that outlives it, and assigns to it or its keys next."""
    return _fills(_tested(before, _LOADS), after, _LOADS)


def _fills_attribute(before, after):
    """Return the same for an attribute, which the code may also test by its name, as `hasattr` does."""
    constants = [step.argval for step in before if step.opname == "LOAD_CONST"]
    return _fills(_tested(before, ("LOAD_ATTR",)) + constants, after, ("LOAD_ATTR",))


def _tested(steps, loads):
    """Return the names that one of these kinds of instruction loads for a test."""
    tested = []
    for index, step in enumerate(steps):
        following = [each.opname for each in steps[index + 1 : index + 3]]
        if step.opname in loads and [name for name in following if name.startswith(_TESTS)]:
            tested.append(step.argval)
    return tested


def _fills(tested, steps, loads):
    stores = [load.replace("LOAD", "STORE") for load in loads]
    for index, step in enumerate(steps):
        if step.opname in stores and step.argval in tested:
            return True
        owner = steps[max(0, index - 2)]
        if step.opname == "STORE_SUBSCR" and owner.opname in loads and owner.argval in tested:
            return True
    return False
