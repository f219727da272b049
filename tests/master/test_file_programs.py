"""Generated programs that use files do on generic what a direct call does, or PyMW names the difference."""

import logging
import os
import random
import shutil
import subprocess
import sys

import pymw
import pytest
from pymw.files.returning.file_report import inputs_of

from tests.support.soak import rounds

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("yes_to_guesses")]

EXISTING = ["top.txt", "data/one.txt", "data/two.txt", "logs/run.log", "results/last.txt"]
NEW = ["fresh.txt", "data/three.txt", "logs/other.log", "results/next.txt"]
DECOYS = ["patients.txt", "label_list.txt", "private/notes.txt", "top.sav", "decoy.log"]
DECOYS += ["mixed/patients.csv", "mixed/private/1.npy"]
MIXED = ["mixed/1.npy", "mixed/2.npy"]
# Only programs with these may differ: tasks remove no files, and no reading of the code finds a hidden path.
NOT_REPEATED = ["fromhex", "os.replace", "os.remove", "unlink", "raise"]
# A task lacks a file that its argument names, and a shell writes into a folder that the task lacks. These
# were found among the first statements, and keep to them.
HARD_SEEDS = {49: 18, 106: 18}
# {a} and {b} are expressions for paths, {folder} is one for a folder, and {word} is unique.
STATEMENTS = [
    "seen.append(Path({a}).read_text())",
    "seen.append(Path({a}).read_text() if os.path.exists({a}) else 'default')",
    "seen.append(sorted(os.listdir({folder})))",
    "seen.append(sorted(listdir({folder})))",
    "seen.append(os.access({a}, os.R_OK))",
    "seen.append(sorted(glob.glob(os.path.join({folder}, '*.txt'))))",
    "seen.append(sorted(path.name for path in Path({folder}).glob('*.log')))",
    "with open({a}, 'a') as file: file.write({word})",
    "with open({a}, 'w') as file: file.write({word})",
    "Path({a}).write_text(Path({a}).read_text() + {word})",
    "Path({a}).write_text({word} if Path({b}).exists() else 'none')",
    "if not os.path.exists({a}): Path({a}).write_text({word})",
    "shutil.copy({a}, {b})",
    "os.replace({a}, {b})",
    "os.remove({a})",
    "Path({a}).unlink(missing_ok=True)",
    "os.system('echo ' + {word} + ' >> ' + {a})",
    "seen.append({{'private': 1, 'patients.txt': 2}}['private'] and f'label_{{len(seen)}}')",
    "if len(argument) > 99: seen.append(Path('patients.txt').read_text())",
    "seen.append(Path(f'mixed/{{len(seen) % 2 + 1}}.npy').read_text())",
    "seen += sorted(Path('mixed', x).read_text() for x in os.listdir('mixed') if x.endswith('.npy'))",
]


def generated(seed):
    """Return the source of a function, and its argument."""
    chance = random.Random(seed)
    name = f"task{seed}"
    statements = STATEMENTS[: HARD_SEEDS.get(seed)]
    argument = chance.choice(EXISTING + NEW)

    def expression(paths):
        path = chance.choice(paths)
        folder, _, last = path.rpartition("/")
        hidden = f"bytes.fromhex({path.encode().hex()!r}).decode()"  # no reading of the code finds this path
        joined = f"os.path.join({folder!r}, {last!r})"
        return chance.choices([repr(path), joined, hidden], [5, 2, 1])[0]

    lines = ["seen = []"]
    for number in range(chance.randint(1, 3)):
        a, b = (chance.choice(["argument", *3 * [expression(2 * EXISTING + NEW)]]) for _ in range(2))
        folder, word = expression(["data", "logs", "results"]), repr(f"{name}_{number}")
        # The first statements take turns, so that the few seeds of `make test-all` run each of them.
        statement = chance.choice(statements) if number else statements[seed % len(statements)]
        lines.append(statement.format(a=a, b=b, folder=folder, word=word))
    lines.append("raise ValueError(seen)" if chance.random() < 0.2 else "return seen")
    body = "".join(f"    {line}\n" for line in lines)
    imports = "import glob, os, shutil\nfrom os import listdir\nfrom pathlib import Path\n"
    return f"{imports}def {name}(argument):\n{body}", argument


def tree(folder):
    paths = [path for path in folder.rglob("*") if path.is_file()]
    return {path.relative_to(folder).as_posix(): path.read_text() for path in paths}


def called_directly(function, argument):
    try:
        return function(argument), None
    except (OSError, ValueError) as error:
        return None, str(error)


@pytest.fixture(scope="module")
def kept(tmp_path_factory):
    return tmp_path_factory.mktemp("kept")


@pytest.fixture(scope="module")
def master(kept):
    with pymw.Master("generic", max_workers=1, files=True, doubts="warn", files_to=kept) as master:
        yield master


@pytest.mark.soak
@pytest.mark.parametrize("seed", sorted({*range(rounds(20, 100)), *HARD_SEEDS}))
def test_values_and_files_are_equal_or_the_difference_is_named(
    seed, master, kept, tmp_path, monkeypatch, caplog
):
    caplog.set_level(logging.WARNING, "pymw")
    source, argument = generated(seed)
    names = {"__name__": "__main__"}
    (tmp_path / "source.py").write_text(source)
    exec(compile(source, str(tmp_path / "source.py"), "exec"), names)
    for name in EXISTING + DECOYS + MIXED:
        (tmp_path / "direct" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "direct" / name).write_text(f"{name} of {seed}\n")
    shutil.copytree(tmp_path / "direct", tmp_path / "generic")
    before = tree(tmp_path / "direct")

    monkeypatch.chdir(tmp_path / "direct")
    value, raised = called_directly(names[f"task{seed}"], argument)
    monkeypatch.chdir(tmp_path / "generic")
    sent = set()
    add = pymw.Master._add

    def note_and_add(self, task):
        sent.update(inputs_of(task))  # a finished task has dropped its function's files
        return add(self, task)

    monkeypatch.setattr(pymw.Master, "_add", note_and_add)
    future = master.submit(names[f"task{seed}"], argument)
    error = future.exception(120)

    expected, actual = tree(tmp_path / "direct"), tree(tmp_path / "generic")
    said = "\n".join([caplog.text, *getattr(error, "__notes__", ())])
    said += str(error) if isinstance(error, pymw.PyMWError) else ""
    story = f"{source}{argument!r}\n{error!r}\n{said}"
    is_equal = str(error) == raised if error else (future.result(), None) == (value, raised)
    assert is_equal or any(name.partition("/")[0] in said for name in EXISTING + NEW), story
    for name in expected.keys() | actual.keys():
        is_kept_aside = name in future.files and str(kept) in said
        # What a task writes may follow from a named difference in what it has read.
        is_explained = name in said or is_kept_aside or not is_equal or "in vain" in said
        assert expected.get(name) == actual.get(name) or is_explained, f"{name}\n{story}"
    assert not set(DECOYS) & sent and "mixed" not in said, story
    if raised is None and not any(word in source for word in NOT_REPEATED):
        assert is_equal and actual == expected, story
    everything = "".join([*actual.values(), *tree(kept).values()])
    for name, contents in before.items():
        is_replaced_by_program = raised is None and error is None and contents not in expected.get(name, "")
        assert contents in everything or is_replaced_by_program, f"{name}\n{story}"


KILLED = """
import os, sys, types
from pathlib import Path
from pymw.files.returning.output_files import OutputFiles
from pymw.files.returning.file_report import FileReport
from pymw.future import Future, Owner
from pymw.tasks import ending
from pymw.tasks.options import Options

def deliver(last_step):
    files = OutputFiles(Path("pymw_files"))
    options = Options(outputs="*", in_place=True)
    task = Future(types.SimpleNamespace(name="task"), None, None, options, Owner())
    files.count(task)
    (files.place(task) / "files").mkdir(parents=True)
    for name in ("anew", "appended", "changed", "open"):
        Path(name).write_text(f"old {name} ")
        (files.place(task) / "files" / name).write_text("new")
    log = open("open", "a")
    steps = iter(range(last_step))
    sys.addaudithook(lambda event, _: next(steps, None) is None and os._exit(9))
    report = FileReport(entries={"anew": {"anew": 0, "open": 0}, "appended": {"appended": 0}})
    files.keep(task, ending.Ending(ending.VALUE), report)
    os._exit(0)

for step in range(1000):
    os.mkdir(str(step))
    if not os.fork():
        os.chdir(str(step))
        deliver(step)
    if os.waitstatus_to_exitcode(os.wait()[1]) != 9:
        break
"""


@pytest.mark.only_if(hasattr(os, "fork"), reason="needs fork")
def test_a_program_that_is_killed_at_any_step_of_a_delivery_loses_nothing(tmp_path):
    subprocess.run([sys.executable, "-c", KILLED], cwd=tmp_path, check=True, timeout=300)
    trees = [tree(folder) for folder in sorted(tmp_path.iterdir(), key=lambda folder: int(folder.name))]
    for files in trees:
        assert files["anew"] in ("old anew ", "new")
        assert files["appended"] in ("old appended ", "old appended new")
        assert files["changed"] in ("old changed ", "new") and "old changed " in files.values()
        assert files["open"] == "new" or "old open " in files.values()
    assert trees[-1]["open"] == "new"
    assert len(trees) > 10 and trees[0]["changed"] == "old changed "
    assert [trees[-1][name] for name in ("anew", "appended", "changed")] == ["new", "old appended new", "new"]
