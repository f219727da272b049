"""A module that this computer lacks is missed when the task uses it, and not before."""

import sys
import unittest

import check_pickled
import running
from pymw_worker import errors, text
from pymw_worker.formats import bundle, outcome

# The scientist's computer has modules that the task's computer lacks.
LACKING = (
    "import abc, collections, functools, sys, types, typing\n"
    "plots = types.ModuleType('plots')\n"
    "exec('''\n"
    '__version__ = "1.0"\n'
    "class Error(Exception): pass\n"
    "class Figure:\n"
    "    def __init__(self, x): self.x = x\n"
    "class Bag(list): pass\n"
    "def draw(x): return x\n"
    "LIMIT = 3\n"
    "''', plots.__dict__)\n"
    "sys.modules['plots'] = plots\n"
    "from plots import Figure, draw, Error, Bag\n"
    "Figure.__module__ = Bag.__module__ = draw.__module__ = Error.__module__ = 'plots'\n"
)


# What a program may have that never uses it: a definition, an expression that the task evaluates, its value.
HARMLESS = [
    ("def f(x): return draw(x) if x > 1 else x", "f(1)", 1),
    ("def f(x: typing.Optional[Figure] = None): return x", "f()", None),
    ("def f(x: typing.Optional[plots.Figure]): return x", "len(typing.get_type_hints(f))", 1),
    ("def f(x):\n  try: return 1 // x\n  except plots.Error: return 2", "f(1)", 1),
    (
        "def f(x):\n  try: return 1 // x\n  except (Error, plots.Error): return 2\n"
        "  except ZeroDivisionError: return 3",
        "f(0)",
        3,
    ),
    ("def f(x): return isinstance(x, (Figure, plots.Figure))", "f(1)", False),
    ("first = Figure(1)", "1 or first", 1),
    ("bag = Bag([1, 2])", "1 or bag", 1),
    ("half = functools.partial(draw, 3)", "1 or half", 1),
    ("class Mine(Figure):\n  def twice(self): return 2", "1 or Mine(1)", 1),
    ("class Odd(Bag, metaclass=abc.ABCMeta):\n  def f(self): return 2\nodd = Odd()", "1 or odd", 1),
    ("class Both(Figure, dict): pass\nboth = Both(1)", "1 or both", 1),
    ("", "plots.draw is plots.draw", True),
    ("def f(x):\n  try: return plots.draw(x)\n  except ImportError: return 5", "f(1)", 5),
]

USES = [
    "draw(x)", "plots.draw(x)", "plots.sub.draw(x)", "Figure(x)", "Figure(x).x", "plots.LIMIT + x",
    "x + plots.LIMIT", "x == plots.LIMIT", "plots.LIMIT == x", "x < plots.LIMIT", "plots.__version__",
    "bool(plots.LIMIT)", "list(plots.LIMIT)", "plots.LIMIT[x]", "len(plots.LIMIT)", "str(plots.LIMIT)",
    "'%s' % plots.LIMIT", "type('Sub', (Figure,), {})", "x in plots.LIMIT", "range(plots.LIMIT)",
    "Mine(x)", "mine.x(x)", "float(plots.LIMIT)", "first.x(x)",
]  # fmt: skip


class Absent(check_pickled.PickledCase):
    def test_a_task_runs_if_it_does_not_use_the_missing_module(self):
        definitions = [
            definition.replace("f(", "f%d(" % number) for number, (definition, _, _) in enumerate(HARMLESS)
        ]
        calls = [
            call.replace("f(", "f%d(" % number).replace("(f)", "(f%d)" % number)
            for number, (_, call, _) in enumerate(HARMLESS)
        ]
        source = "%s\ndef task(pair): return [pair.a, %s]" % ("\n".join(definitions), ", ".join(calls))
        pair = "collections.namedtuple('Pair', 'a b')(1, Figure(2))"
        code, given = self.pickled(LACKING + source, args="(%s,)" % pair)
        found, value, _, _ = self.run_bundle(code, given)
        self.assertEqual(found.status, outcome.VALUE, found.message)
        self.assertEqual(value, [1] + [expected for _, _, expected in HARMLESS])

    def test_each_use_of_a_stand_in_says_what_is_missing(self):
        uses = ", ".join(["lambda x: " + expression for expression in USES])
        source = (
            "class Mine(Figure): pass\nmine = Mine(1)\nfirst = Figure(1)\n"
            "def task():\n"
            "    raised = []\n"
            "    for use in [%s]:\n"
            "        try: use(1)\n"
            "        except ImportError as error: raised.append('plots' in str(error))\n"
            "        else: raised.append(False)\n"
            "    return raised\n" % uses
        )
        found, value, _, _ = self.run_bundle(*self.pickled(LACKING + source))
        self.assertEqual(found.status, outcome.VALUE, found.message)
        self.assertEqual([use for use, raised in zip(USES, value) if not raised], [])

    def test_a_task_that_needs_the_missing_module_is_left_to_another_computer(self):
        found = self.run_bundle(*self.pickled(LACKING + "def task(): return plots.draw(1)"))[0]
        self.assertEqual((found.status, found.type), (outcome.UNLOADABLE, "module"))
        self.assertTrue("plots.draw" in found.message, found.message)

    def test_an_object_of_another_version_of_a_library_is_not_given_to_a_task(self):
        """Its functions would take the stand-in for data. `array` is here, without what this version has."""
        newer = (
            "import array\nclass New:\n  def __init__(self, x): self.x = x\n"
            "New.__module__ = 'array'\narray.New = New\ndef task(x=None): return x is None\n"
        )
        found, value, _, _ = self.run_bundle(*self.pickled(newer + "unused = array.New"))
        self.assertEqual((found.status, value), (outcome.VALUE, True), found.message)
        found = self.run_bundle(*self.pickled(newer, args="(New(1),)"))[0]
        self.assertEqual((found.status, found.type), (outcome.UNLOADABLE, "module"))
        self.assertTrue("array.New" in found.message, found.message)

    def test_a_module_that_fails_when_it_is_imported_says_how(self):
        code, given = self.pickled(LACKING + "def task(): return plots.draw(1)")
        function = bundle.read(code).function()
        modules = {"plots.py": text.to_bytes("raise ValueError('no screen')  # here\n")}
        code = bundle.pack(bundle.PICKLE, "task", "%d.%d" % sys.version_info[:2], function, modules)
        found = self.run_bundle(code, given)[0]
        self.assertEqual((found.status, found.type), (outcome.UNLOADABLE, errors.Unloadable.PROGRAM))
        self.assertTrue("ValueError: no screen" in found.message, found.message)
        self.assertTrue("# here" in self.traceback(), self.traceback())

    if not running.HAS_CLOUDPICKLE:
        del test_a_task_runs_if_it_does_not_use_the_missing_module
        del test_each_use_of_a_stand_in_says_what_is_missing
        del test_a_task_that_needs_the_missing_module_is_left_to_another_computer
        del test_an_object_of_another_version_of_a_library_is_not_given_to_a_task
        del test_a_module_that_fails_when_it_is_imported_says_how


if __name__ == "__main__":
    unittest.main()
