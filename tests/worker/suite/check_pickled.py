"""Functions that travel by cloudpickle: with their program's classes, into this very version of Python."""

import os
import pickle
import subprocess
import sys
import unittest

import running
from pymw_worker import names, text
from pymw_worker.formats import bundle, outcome


class PickledCase(running.TaskCase):
    """A test that runs tasks whose functions and arguments were pickled by cloudpickle."""

    def pickled(self, source, entry="task", args="()"):
        """Bundle and arguments as a program makes them whose __main__ is this source."""
        maker = (
            "import sys; sys.path[0] = sys.argv[1]\nimport cloudpickle\n%s\n"
            "sys.stdout.buffer.write(cloudpickle.dumps([cloudpickle.dumps(%s), cloudpickle.dumps((%s, {}))]))"
        ) % (source, entry, args)
        process = subprocess.Popen([sys.executable, "-c", maker, running.archive()], stdout=subprocess.PIPE)
        function, given = pickle.loads(process.communicate()[0])
        code = bundle.pack(bundle.PICKLE, entry, "%d.%d" % sys.version_info[:2], function)
        return code, given


class PickledFunctions(PickledCase):
    def test_classes_of_the_program_arrive_by_value_and_leave_by_name(self):
        code, given = self.pickled(
            "class Point:\n"
            "    def __init__(self, x): self.x = x\n"
            "class Other(Point): pass\n"
            "def task(p): return [Point(p.x + 1), p]\n",
            args="(Other(3),)",
        )
        status, _, stderr = running.finish(self.start_bundle(code, given))
        self.assertEqual(status, 0, stderr)
        found = outcome.read(self.path(names.OUTCOME))
        self.assertEqual(found.status, outcome.VALUE, found.message)
        for name in ("Point", "Other"):
            self.assertTrue(text.to_bytes("c__main__\n%s\n" % name) in found.value_bytes)
        self.assertFalse(text.to_bytes("cloudpickle") in found.value_bytes)

    def test_a_checkpoint_holds_instances_of_the_programs_classes(self):
        code, given = self.pickled(
            "from pymw_worker import checkpoint\n"
            "class State:\n"
            "    i = 0\n"
            "def task():\n"
            "    state = checkpoint.load(State())\n"
            "    state.i += 1\n"
            "    checkpoint.save(state)\n"
            "    return [state.i, isinstance(state, State)]\n"
        )
        self.assertEqual(self.run_bundle(code, given)[1], [1, True])
        self.assertEqual(self.run_bundle(code, given)[1], [2, True])

    def test_another_minor_version_is_refused_before_anything_is_unpickled(self):
        trap = text.to_bytes("cos\nsystem\n(S'echo unpickled > unpickled'\ntR.")
        code = bundle.pack(bundle.PICKLE, "task", "3.99", trap)
        found = self.run_bundle(code, pickle.dumps(((), {}), 2))[0]
        self.assertEqual(found.status, outcome.UNLOADABLE)
        self.assertTrue("3.99" in found.message and "%d.%d" % sys.version_info[:2] in found.message)
        self.assertEqual(os.listdir(self.path(names.TASK_FOLDER)), [])

    def test_what_the_program_defines_is_in_main(self):
        code, given = self.pickled(
            "import doctest, pickle, sys\n"
            "class Point:\n"
            "    '>>> double(Point.x)\\n16'\n"
            "    x = 7\n"
            "def double(x):\n"
            "    '>>> double(2)\\n5'\n"
            "    return 2 * x\n"
            "class Given: pass\n"
            "def task(given):\n"
            "    copies = pickle.loads(pickle.dumps([Point(), double, given]))\n"
            "    main = sys.modules['__main__']\n"
            "    main.Point.x = 8\n"
            "    return [copies[1] is double, type(copies[2]) is type(given) is main.Given, Point.x,\n"
            "            tuple(doctest.testmod(main))]\n",
            args="(Given(),)",
        )
        found, value, stdout, _ = self.run_bundle(code, given)
        self.assertEqual(found.status, outcome.VALUE, found.message)
        self.assertEqual(value, [True, True, 8, (1, 2)], stdout)

    def test_a_class_within_another_is_found(self):
        code, given = self.pickled(
            "import pickle\n"
            "class Outer:\n"
            "    class Mid:\n"
            "        class Inner: pass\n"
            "Inner = Outer.Mid.Inner\n"
            "def task(): return type(pickle.loads(pickle.dumps(Inner()))) is Inner\n"
        )
        found, value, _, _ = self.run_bundle(code, given)
        self.assertEqual((found.status, value), (outcome.VALUE, True), found.message)

    def test_classes_of_a_module_that_travels_by_value_are_found_by_its_name(self):
        code, given = self.pickled(
            "import types\n"
            "package, inner = types.ModuleType('package'), types.ModuleType('package.inner')\n"
            "sys.modules['package'], sys.modules['package.inner'] = package, inner\n"
            "exec('''\n"
            "import functools, os.path, pickle\n"
            "class Point: pass\n"
            "@functools.wraps(os.path.join)\n"
            "def mine(): return 3\n"
            "def task(given):\n"
            "    import package.inner\n"
            "    copy = pickle.loads(pickle.dumps([Point(), given, task]))\n"
            "    assert type(copy[0]) is Point is package.inner.Point\n"
            "    assert type(copy[1]) is type(given) and copy[2] is task\n"
            "    try: package.inner.missing\n"
            "    except AttributeError: return [mine(), os.path.join('a', 'b')]\n"
            "class Given: pass\n"
            "''', inner.__dict__)\n"
            "cloudpickle.register_pickle_by_value(inner)\n",
            entry="inner.task",
            args="(inner.Given(),)",
        )
        found, value, _, _ = self.run_bundle(code, given)
        self.assertEqual(found.status, outcome.VALUE, found.message)
        self.assertEqual(value, [3, os.path.join("a", "b")])

    def test_multiprocessing_finds_the_functions_of_the_program(self):
        import multiprocessing  # novm: this test is for Python 3

        source = (
            "import multiprocessing\n"
            "def square(x): return x * x\n"
            "def task(method):\n"
            "    pool = multiprocessing.get_context(method).Pool(2)\n"
            "    try: return pool.map(square, [1, 2, 3])\n"
            "    finally: pool.terminate(); pool.join()\n"
        )
        for method in multiprocessing.get_all_start_methods():
            code, given = self.pickled(source, args="(%r,)" % method)
            found, value, _, stderr = self.run_bundle(code, given)
            self.assertEqual((found.status, value), (outcome.VALUE, [1, 4, 9]), stderr)

    if not running.HAS_CLOUDPICKLE:
        del test_classes_of_the_program_arrive_by_value_and_leave_by_name
        del test_a_checkpoint_holds_instances_of_the_programs_classes
        del test_what_the_program_defines_is_in_main
        del test_a_class_within_another_is_found
        del test_classes_of_a_module_that_travels_by_value_are_found_by_its_name
        del test_multiprocessing_finds_the_functions_of_the_program


if __name__ == "__main__":
    unittest.main()
