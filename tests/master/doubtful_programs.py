"""Writes programs by chance whose calls do what may make them differ from a loop's.

Each call must give the loop's value and effects, or raise DoubtError. No warning excuses anything else, and
an honest call must not raise, even beside others that do. `python doubtful_programs.py FOLDER SEED CASES`
writes one program.
"""

from __future__ import annotations

import random
import sys
from pathlib import Path

_SETTINGS = "Path('s{i}.json').write_text('500')"
_TABLES = "os.mkdir('d{i}'); Path('d{i}/a.csv').write_text('1')"
REMEMBERED = "cached lookup"  # it fails all calls of its process
# The program's preparation, the statements of the call with the number n, and an expression for its effects.
DOUBTFUL = {
    "optional file": (_SETTINGS, "return os.path.exists('s{i}' + SUFFIX)", "0"),
    "caught error": (_SETTINGS, "try: return open('s{i}' + SUFFIX).read()\n    except OSError: pass", "0"),
    "library's lookup": (_SETTINGS, "return size('s{i}')", "0"),
    "saved state": (
        _SETTINGS,
        "if os.path.exists('s{i}' + SUFFIX): return 500\n    open('s{i}' + SUFFIX, 'w').close()",
        "0",
    ),
    "settings of a module": (
        "Path('s{i}.json').write_text('[a]')",
        "return configparser.ConfigParser().read('s{i}' + SUFFIX)",
        "0",
    ),
    REMEMBERED: (
        _SETTINGS + "\n@functools.cache\ndef has{i}(): return os.path.exists('s{i}' + SUFFIX)",
        "return has{i}()",
        "has{i}.cache_clear()",
    ),
    "glob": (_TABLES, "return len(glob.glob('d{i}/*.csv'))", "0"),
    "walk": (_TABLES, "return [names for _, _, names in os.walk('d{i}')]", "0"),
    "computed name": ("V{i} = 500", "return repr(globals().get('V' + str({i}), 10))", "0"),
    "caught name": ("V{i} = 500", "try: return eval('V' + str({i})) + 0\n    except Exception: pass", "0"),
    "left file": ("", "Path(f'r{i}-{{n}}.txt').write_text('1')", "taken('r{i}-*')"),
    "left array": ("", "np.save(f'r{i}-{{n}}', n)", "taken('r{i}-*')"),
    "appended file": ("", "print(n, file=open('r{i}-all', 'a'))", "taken('r{i}-*')"),
    "generator": ("V{i} = random.Random({i})", "return V{i}.random()", "V{i}.seed({i})"),
    "raw array": ("V{i} = multiprocessing.RawArray('i', 9)", "V{i}[n] = 1", "emptied(V{i})"),
    "large memmap": (
        "V{i} = np.memmap('m{i}', 'i4', 'w+', shape=400_000)",
        "V{i}[n] = 1",
        "emptied(V{i}[:9])",
    ),
    "memmap": ("V{i} = np.memmap('m{i}', 'i4', 'w+', shape=9)", "V{i}[n] = 1", "emptied(V{i})"),
}
HONEST = {
    "file that none has": ("", "return os.path.exists('s{i}' + SUFFIX)", "0"),
    "removed file": (_SETTINGS, "if os.path.exists('s{i}' + SUFFIX): os.remove('s{i}' + SUFFIX)", _SETTINGS),
    "announced removal": (
        _SETTINGS,
        "for path in [Path('s{i}' + SUFFIX)]:\n        if path.is_file(): print(end=''); path.unlink()",
        _SETTINGS,
    ),
    "scratch file": ("", "open(f'x{i}-{{n}}', 'w').close(); os.remove(f'x{i}-{{n}}')", "0"),
    "temporary file": ("", "os.close(tempfile.mkstemp(dir='.')[0])", "0"),
    "made directory": (_TABLES, "os.path.isdir('d{i}') or os.makedirs('d{i}')", "0"),
    "variable of PyMW": ("", "return bool(os.environ.get('HOME')), os.environ.get('UNSET{i}')", "0"),
    "own generator": ("", "return random.Random(n).random()", "0"),
    "read memmap": ("V{i} = np.memmap('m{i}', 'i4', 'w+', shape=9)", "return int(V{i}[n])", "0"),
}
WAYS = {
    "submit": "[outcome(future) for future in [master.submit(call{i}, n) for n in NUMBERS]]",
    "map": "list(master.map(call{i}, NUMBERS, errors='return'))",
    "chunks": "list(master.map(call{i}, NUMBERS, chunksize=2, errors='return'))",
}
HEAD = """\
import configparser, functools, glob, multiprocessing, os, random, sys, tempfile
from pathlib import Path
import numpy as np
import pymw
NUMBERS, SUFFIX = range(3), ".json"
def size(stem):
    try: return float(np.loadtxt(stem + SUFFIX))
    except OSError: return 10
def taken(pattern):
    return sorted(os.remove(name) or name for name in glob.glob(pattern))
def emptied(array):
    values, array[:] = list(array), [0] * len(array)
    return values
def outcome(future):
    return future.exception() or future.result()
def compare(case, honest, wanted, effects, found, found_effects):
    has_raised = [type(each) is pymw.DoubtError for each in found]
    differing = [n for n in NUMBERS if not has_raised[n] and found[n] != wanted[n]]
    if differing or any(has_raised[n] for n in honest) or not (any(has_raised) or found_effects == effects):
        print(f"{case}: {found!r} and {found_effects!r}, not {wanted!r} and {effects!r}")
master = pymw.Master(sys.argv[1], max_workers=1, **eval(sys.argv[2]))
"""


def write(folder: Path, seed: int, cases: int) -> None:
    """Write program.py, which takes an interface and options, and prints each wrong case and then "end"."""
    chance = random.Random(seed)
    kinds = DOUBTFUL | HONEST
    lines = [HEAD]
    for i, kind in enumerate(chance.sample([*kinds], min(cases, len(kinds)))):
        preparation, statements, effects = (text.format(i=i) for text in kinds[kind])
        way = chance.choice([*WAYS])
        skipped = chance.choice([[], [], [0], [0, 1], [1, 2]])
        lines += preparation, f"def call{i}(n):\n    if n in {skipped}: return n\n    {statements}"
        lines += f"wanted = list(map(call{i}, NUMBERS))", f"effects = {effects}"
        lines += f"found = {WAYS[way].format(i=i)}", f"found_effects = {effects}"
        case = f"case {i}: {kind}, {way}, except {skipped}"
        honest = [0, 1, 2] if kind in HONEST else [] if kind == REMEMBERED else skipped
        lines.append(f"compare({case!r}, {honest}, wanted, effects, found, found_effects)")
    lines.append("master.shutdown()\nprint('end')\n")
    (folder / "program.py").write_text("\n".join(lines), encoding="utf-8")


if __name__ == "__main__":
    write(Path(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3]))
