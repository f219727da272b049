"""A program whose tasks change variables and settings. Each case is called several times in one process."""

import importlib
import sys
import types
import warnings
from pathlib import Path

import pymw

HEADER = (
    "import collections, dataclasses, decimal, functools, itertools, os, threading, types\nimport numpy\n"
)
# Definitions, and the body of a function whose calls must all return what the first one does.
UNDONE = [
    ("total = 0", "global total; total += 5; return total"),
    ("SEEN = []", "SEEN.append(1); return len(SEEN)"),
    ("SEEN = set()", "old = 1 in SEEN; SEEN.add(1); return old"),
    ("SEEN = []", "old = 1 in SEEN; SEEN.append(1); return old"),
    ("SEEN = {}", "SEEN[len(SEEN)] = 1; return len(SEEN)"),
    ("COUNTS = collections.Counter()", "COUNTS['a'] += 1; return COUNTS['a']"),
    ("GROUPS = collections.defaultdict(list)", "GROUPS['a'].append(1); return len(GROUPS['a'])"),
    ("STACK = [1, 2, 3, 4]", "return STACK.pop()"),
    ("QUEUE = collections.deque([1, 2, 3, 4])", "return QUEUE.popleft()"),
    ("NUMBERS = iter(range(9))", "return next(NUMBERS)"),
    ("GRID = numpy.zeros(3)", "GRID[0] += 1; return float(GRID[0])"),
    ("GRID = numpy.zeros(300_000)", "GRID[-1] += 1; return float(GRID[-1])"),
    ("ROWS = [[n] for n in range(2000)]", "ROWS[-1][0] += 1; return ROWS[-1][0]"),
    ("CONFIG = {'a': ({'b': 1},)}", "CONFIG['a'][0]['b'] += 1; return CONFIG['a'][0]['b']"),
    ("BOX = types.SimpleNamespace(n=1)", "BOX.n += 1; return BOX.n"),
    ("class K:\n __slots__ = ('n',)\nBOX = K(); BOX.n = 1", "BOX.n += 1; return BOX.n"),
    ("class K: made = 0", "K.made += 1; return K.made"),
    ("def f(seen=[]): seen.append(1); return len(seen)", "return f()"),
    ("def f(): pass\nf.calls = 0", "f.calls += 1; return f.calls"),
    ("def make(n):\n def f():\n  nonlocal n; n += 1; return n\n return f\nf = make(0)", "return f()"),
    ("A = [0]; B = {'a': A}", "A[0] += 1; return B['a'][0]"),
    ("last = None", "global last; old, last = last, 1; return old"),
    ("best = None", "global best\n if best is None or best < 1: best = 1; return 'new'\n return 'old'"),
    ("", "globals()[f'a{_}'] = 1; return len(globals())"),
    ("class K: pass", "size = len(dir(K)); K.last = _; return size"),
    ("def f(): pass", "size = len(dir(f)); setattr(f, f'a{_}', 1); return size"),
    ("D = {1: 0, 2: 0}", "first = next(iter(D)); D[first] = D.pop(first); return first"),
    ("D = collections.OrderedDict(a=0, b=0)", "first = next(iter(D)); D.move_to_end(first); return first"),
    ("class K: n = 0\nGRAPH = {K(): 1}", "(node,) = GRAPH; node.n += 1; return node.n"),
    ("n = 0", "global n, scratch; n += 1; scratch = _; return n"),
    ("def f(): pass", "f.calls = getattr(f, 'calls', 0) + 1; return f.calls"),
    ("BOX = types.SimpleNamespace()", "old = getattr(BOX, 'n', 1); BOX.n = 2; return old"),
    ("BOX = types.SimpleNamespace()", "old = getattr(BOX, 'n', None); BOX.n = 2; return old"),
    ("class K: pass\nB = K()", "old = B.n if hasattr(B, 'n') else 1; B.n = 2; return old"),
    ("class K: pass\nB = K()", "n = 1\n if getattr(B, 'on', False): n = 2\n if not _: B.on = 1\n return n"),
    ("def f(): pass\nRULES = [f]", "(rule,) = RULES; size = len(vars(rule)); rule.last = 1; return size"),
    ("import enum\nclass E(enum.Enum): A = 1; B = 1", "size = len(vars(E.B)); E.B.last = 1; return size"),
    ("A = numpy.ma.ones(2); A.scale = 1", "A.scale += 1; return A.scale"),
    ("A = numpy.ma.ones(2); A.part = numpy.ones(1)", "A.part[0] += 1; return float(A.part[0])"),
    ("F = functools.partial(len, numpy.ma.ones(2))", "A, = F.args; n = len(dir(A)); A.n = 1; return n"),
    ("C = collections.Counter(); C.scale = 1", "C.scale += 1; return C.scale"),
    ("", "old = os.environ.get('STEP'); os.environ['STEP'] = '1'; return old"),
    ("", "old = os.getcwd(); os.chdir('..'); return old"),
    ("LOCK = threading.Lock(); n = 0", "global n\n with LOCK: n += 1\n return n"),
    ("", "decimal.getcontext().prec -= 1; return decimal.getcontext().prec"),
    ("", "numpy.set_printoptions(precision=(n := numpy.get_printoptions()['precision'] - 1)); return n"),
    ("", "old = numpy.seterr(divide='raise'); return old['divide']"),
]
# Caches: `os.urandom` must be called only once in a process, without a warning.
KEPT = [
    ("MODEL = None", "global MODEL\n if MODEL is None: MODEL = os.urandom(8)\n return MODEL"),
    ("A = B = None", "global A, B\n if not A: A, B = os.urandom(8), os.urandom(8)\n return A, B"),
    ("A = None; ready = False", "global A, ready\n if not ready: A = os.urandom(8); ready = True\n return A"),
    ("CACHE = {}", "if 1 not in CACHE: CACHE[1] = os.urandom(8)\n return CACHE[1]"),
    ("CACHE = {}", "return CACHE.setdefault(1, os.urandom(8))"),
    ("C = {}", "try: return C[1]\n except KeyError: C[1] = os.urandom(8)\n return C[1]"),
    ("S = {'model': None}", "if S['model'] is None: S['model'] = os.urandom(8)\n return S['model']"),
    ("HOLDER = []", "if not HOLDER: HOLDER.append(os.urandom(8))\n return HOLDER[0]"),
    ("class K: one = None", "if K.one is None: K.one = os.urandom(8)\n return K.one"),
    ("def f(): pass", "if not hasattr(f, 'model'): f.model = os.urandom(8)\n return f.model"),
    ("A = numpy.ma.ones(2)", "if not hasattr(A, 'tree'): A.tree = os.urandom(8)\n return A.tree"),
    ("def f(): pass", "m = getattr(f, 'm', None)\n if m is None: m = f.m = os.urandom(8)\n return m"),
    ("def f(): pass", "if not getattr(f, 'm', 0): f.m = os.urandom(8)\n return f.m"),
    ("def f(): pass", "f.m = getattr(f, 'm', None) or os.urandom(8); return f.m"),
    ("def f(): pass", "if getattr(f, 'key', 0) != (1, 2): f.key, f.m = (1, 2), os.urandom(8)\n return f.m"),
    ("def f(): pass", "m = getattr(f, 'm', 0); new = m == 0\n if new: f.m = os.urandom(8)\n return f.m"),
    ("def f(): pass", "if hasattr(f, 'm'): return f.m\n f.m = os.urandom(8); return f.m"),
    ("def f(): pass", "if not hasattr(f, 'm') or not f.m: f.m = os.urandom(8)\n return f.m"),
    ("def f(): pass", "f.m = f.m if hasattr(f, 'm') else os.urandom(8); return f.m"),
    ("def f(): f.m = os.urandom(8)", "if not hasattr(f, 'm'): f()\n f.m = f.m[:8]; return f.m"),
    ("def f(): return getattr(f, 'm', None)", "if f() is None: f.m = os.urandom(8)\n return f.m"),
    ("def f(memo={}): return memo.setdefault(1, os.urandom(8))", "return f()"),
    ("class K:\n @functools.cached_property\n def p(self): return os.urandom(8)\nX = K()", "return X.p"),
    ("", "global M\n if 'M' not in globals(): M = os.urandom(8)\n return M"),
    ("", "global M\n try: return M\n except NameError: M = os.urandom(8)\n return M"),
    ("@functools.cache\ndef load(): return os.urandom(8)", "return load()"),
]
# What stays beside a cache, and the variable that the warning names.
LOUD = [
    ("M = None; n = 0", "global M, n\n if M is None: M = 1\n n += 1; return n", "n"),
    ("COUNTS = {}", "COUNTS[1] = COUNTS.get(1, 0) + 1; return COUNTS[1]", "COUNTS"),
    ("", "global n\n try: n += 1\n except NameError: n = 1\n return n", "n"),
    ("class K: pass", "if not hasattr(K, 'log'): K.log = []\n K.log.append(1); return len(K.log)", "log"),
    (
        "BIG = types.SimpleNamespace(rows=list(range(20_000)))",
        "if not hasattr(BIG, 'n'): BIG.n = 0\n BIG.n += 1; return BIG.n",
        "BIG",
    ),
]
# Settings beside a cache that a new process would make in the same way, and that need no warning.
SAME_SETTINGS = [
    ("M = None\ndef load(): numpy.seterr(over='raise'); return 1", "global M\n if not M: M = load()"),
    ("@functools.cache\ndef load(): os.environ['STEP'] = '1'; os.umask(0o27)", "load()"),
    ("@functools.cache\ndef f(n): return n", "import sys; sys.path.append('a'); os.umask(0o27); x = f(_)"),
    ("@functools.cache\ndef f(n): return n", "decimal.getcontext().prec = 5; x = f(_)"),
    ("@functools.cache\ndef f(): numpy.random.seed(1)", "f(); x = numpy.random.seed(_); numpy.random.rand()"),
    ("@functools.cache\ndef f(): os.environ['A'] = '1'", "x = f(), os.environ['A'], os.environ.get('B')"),
    ("import sys", "if 'b' not in sys.path: sys.path.append('b')"),
]
# Large variables that only a late call changes, and an expression that reads them.
LARGE = [
    ("BIG = list(range(100_000))", "BIG[5] = -1", "BIG[5]"),
    ("BIG = dict.fromkeys(range(50_000), 0)", "BIG[-1] = 0", "len(BIG)"),
    ("BIG = {'a': numpy.ones(300_000), 'b': list(range(9000))}", "BIG['a'][-1] = 2", "BIG['a'][-1]"),
    ("BIG = dict.fromkeys(range(5000), 0)", "del BIG[7]", "len(BIG)"),
    ("BIG = numpy.ones(300_000)", "BIG[0] = 2", "BIG[0]"),
]
# The same for changes that a library makes inside an expression.
IN_LIBRARIES = [
    ("BIG = -numpy.arange(300_001.0)", "numpy.median(BIG, overwrite_input=True)", "BIG[0]"),
    ("import random; BIG = list(range(20_000))", "random.Random(1).shuffle(BIG)", "BIG[0]"),
    ("BIG = iter(list(range(20_000)))", "max(BIG)", "BIG.__length_hint__()"),
    ("BIG = collections.Counter(range(20_000))", "BIG.subtract([0])", "BIG[0]"),
]
SEEN = {}
total = 0


def add():
    global total  # noqa: PLW0603
    total += 5
    return total


def is_new(word):
    if word in SEEN:
        return False
    SEEN[word] = True
    return True


def function_for(definitions, body, is_imported):
    name = f"case{len(sys.modules)}"
    source = f"{HEADER}{definitions}\ndef task(_):\n {body}\n"
    if is_imported:
        Path(__file__).with_name(f"{name}.py").write_text(source)
        importlib.invalidate_caches()
        return importlib.import_module(name).task
    module = sys.modules[name] = types.ModuleType(name)
    exec(source, vars(module))
    return module.task


def calls_of(function, items):
    """Return the values of calls that share a task, and the warnings."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        if pool == "joblib":
            parallel = joblib.Parallel(2, "pymw", batch_size=1)
            values = parallel(map(joblib.delayed(function), items))
        else:
            values = list(master.map(function, items, chunksize=len(items)))
    return values, [str(warning.message) for warning in caught]


def check_undone(cases):
    for definitions, body in cases:
        values, messages = calls_of(function_for(definitions, body, is_imported=False), range(3))
        assert values == values[:1] * 3 and not messages, (body, values, messages)


def check_kept(cases, is_imported):
    for definitions, body in cases:
        values, messages = calls_of(function_for(definitions, body, is_imported), range(4))
        assert len(set(values)) <= (2 if pool == "joblib" else 1) and not messages, (body, values, messages)


def check_loud(cases, is_imported, is_warned):
    for definitions, body, name in cases:
        values, messages = calls_of(function_for(definitions, body, is_imported), range(3))
        assert len(set(values)) > 1, (body, values)
        assert [f".{name}, which an earlier task" in text for text in messages] == [True] * is_warned, (
            body,
            messages,
        )


def check_large(is_imported):
    for definitions, change, read in LARGE:
        source = definitions, f"old = float({read})\n if _ == 5: {change}\n return old", is_imported
        function = function_for(*source)
        assert calls_of(function, range(3)) == ([function(0)] * 3, []), change
        values, messages = calls_of(function, range(8))
        assert len(set(values)) == 1 or is_imported, (change, values)
        assert len(set(values)) == 1 or ".BIG, which an earlier task" in messages[0], (change, values)
        if not is_imported:  # a task of one call is always compared
            function = function_for(*source)
            assert {master.submit(function, n).result() for n in range(8)} == {function(0)}, change


def check_table_as_argument():
    body = "old = BIG[0]; _[0] = 9; return old"
    function = function_for("BIG = list(range(50_000))", body, is_imported=False)
    assert calls_of(function, [[0], [0], function.__globals__["BIG"], [0]]) == ([0] * 4, [])


def check_in_libraries():
    for definitions, change, read in IN_LIBRARIES:
        function = function_for(definitions, f"return {read}, _ == 5 and {change}", is_imported=False)
        values, messages = calls_of(function, range(8))
        assert len({seen for seen, _ in values}) == 1 and not messages, (change, values, messages)


pool = sys.argv[1]
if pool == "joblib":
    import joblib
else:
    master = pymw.Executor(2) if pool == "Executor" else pymw.Master(pool, max_workers=1)
step = 1 if pool == "multicore" else 8
check_undone(UNDONE[::step] + UNDONE[10:12] + UNDONE[-3:-2])
check_kept(KEPT[::step], is_imported=False)
check_kept(KEPT[::step], is_imported=True)
check_loud(LOUD[::step], is_imported=False, is_warned=pool != "Executor")
in_modules = [(*UNDONE[0], "total"), (*UNDONE[1], "SEEN"), (*UNDONE[10], "GRID"), *LOUD]
check_loud(in_modules[::step], is_imported=True, is_warned=pool in ("multicore", "generic"))
setting_its_own = function_for("X = 0", "global X; X = _; return X", is_imported=True)
assert calls_of(setting_its_own, range(3)) == ([0, 1, 2], [])


def raise_on_singularity(_):
    import scipy.special  # the program has not imported it

    return scipy.special.seterr(singular="raise")["singular"]


if pool == "multicore":
    check_large(is_imported=False)
    check_large(is_imported=True)
    check_in_libraries()
    check_table_as_argument()
    source = "import enum\nclass E(enum.Enum): A = 1\ndef read(_): return getattr(E.A, 'last', None)"
    writer = function_for(source, "E.A.last = 1", is_imported=False)
    assert calls_of(writer, [0]) == calls_of(writer.__globals__["read"], [0]) == ([None], [])
    writer = function_for("def read(_): return last", "global last; last = _", is_imported=True)
    assert calls_of(writer, range(2)) == ([None] * 2, [])
    assert ".last, which an earlier" in calls_of(sys.modules[writer.__module__].read, [0])[1][0]
    assert calls_of(raise_on_singularity, range(3)) == (["ignore"] * 3, [])
if pool in ("multicore", "generic"):
    for definitions, body in SAME_SETTINGS:
        assert calls_of(function_for(definitions, body, False), range(3)) == ([None] * 3, []), body
lazy = "global M\n if M is None: M = 1; decimal.getcontext().prec = 5\n return decimal.getcontext().prec"
assert pool == "joblib" or calls_of(function_for("M = None", lazy, False), range(3)) == ([5] * 3, [])

for _ in range(3):
    total = 0
    SEEN.clear()
    assert calls_of(lambda _: add(), [0]) == ([5], [])
    assert calls_of(is_new, ["a"]) == ([True], [])
print("right")
