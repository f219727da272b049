"""Of an own package's data files, volunteers get only those that are named or asked for."""

import importlib
import os
import random
import sys
from importlib import resources
from pathlib import Path

import pymw
import pytest
from pymw.errors import LoadError
from pymw.files import module_listings, publishing
from pymw.programs import code_bundle
from pymw.tasks.options import Options
from pymw_packager.private_files import named_data
from pymw_worker.files import withheld
from pymw_worker.formats import bundle

from tests.master.programs import write

SOON = 120  # seconds, on a busy machine
FILES = "units.json patients.json run_1.npy notes.txt tables/a.csv tables/b.json libs/libm.so.6"


@pytest.mark.parametrize(
    ("source", "named"),
    [
        ("open(HERE / 'units.json')", "units.json"),
        ("open(os.path.join(os.path.dirname(__file__), 'tables', 'a.csv'))", "tables/a.csv"),
        ("open('results/units.json')", ""),
        ("Path(__file__).with_name('units.json')", "units.json"),
        ("resources.files('lab').joinpath('units.json')", "units.json"),
        ("pkgutil.get_data(__name__, 'tables/a.csv')", "tables/a.csv"),
        ("HERE.glob('*.json')", "units.json patients.json"),
        ("DATA = HERE / 'tables'\nDATA.glob('*.json')", "tables/b.json"),
        ("glob.glob(f'{HERE}/tables/*')", "tables/a.csv tables/b.json"),
        ("HERE.rglob('*.csv')", "tables/a.csv"),
        ("folder.glob('*.json')", ""),
        ("np.load(HERE / ('run_%d.npy' % seed))", "run_1.npy"),
        ("def load(name): return open(HERE / f'{name}.json')\nload('units')", "units.json"),
        ("open(f'{seed}.json', 'w').write(row['patients'])", ""),
        ("open(HERE / 'tables' / f'{name}.csv')", "tables/a.csv"),
        ("DATA = HERE / 'tables'\nopen(DATA / name), print(DATA)", ""),
        ("os.listdir(HERE / 'tables')", "tables/a.csv tables/b.json"),
        ("(resources.files('lab') / 'tables').iterdir()", "tables/a.csv tables/b.json"),
        ("os.listdir(HERE), row['tables'], row['patients'], name.endswith('.json'), f'p{x}'", ""),
        ("'''notes.txt'''  # 'patients.json'\nif __name__ == '__main__': open('units.json')", ""),
    ],
)
def test_the_files_that_code_names(source, named):
    names = ["lab/__init__.py", *(f"lab/{name}" for name in FILES.split())]
    templates = named_data.templates_in((f"HERE = Path(__file__).parent\n{source}".encode(),))
    sent = set(names[1:-1]) - named_data.unnamed(names, templates)
    assert sent == {f"lab/{name}" for name in named.split()}


def test_a_search_is_refused_whenever_it_would_find_a_withheld_file(tmp_path):
    names = ["lab/a.json", "lab/b.txt", "lab/x/a.txt", "lab/x/y/b.json", "lab/x/plain"]
    for name in names:
        (tmp_path / "program" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "program" / name).touch()
    (tmp_path / withheld.FOLDER).mkdir(parents=True)
    allowed = 0
    for seed in range(300):
        chance = random.Random(seed)
        kept = chance.sample(names, chance.randint(1, 2))
        folder = chance.choice(["lab", "lab/x", "lab/*", "lab/**", "*/x", "lab/x/y"])
        pattern = f"{folder}/{chance.choice(['*', '*.json', 'a*.txt', '?.txt', 'b*', 'y*'])}"
        (tmp_path / withheld.FOLDER / "list").write_bytes(withheld.pack(withheld.GUESSES, kept, [pattern]))
        try:
            withheld.Lists(str(tmp_path)).check_pattern(pattern, withheld.KINDS)
        except RuntimeError:
            withheld.refusals.clear()
            continue
        allowed += 1
        for found in (tmp_path / "program").glob(pattern):
            assert not any((tmp_path / "program" / name).is_relative_to(found) for name in kept), seed
    assert allowed > 100


SOURCE = """
import glob, os, pkgutil
from importlib import resources
from pathlib import Path

HERE = Path(__file__).parent
AT_IMPORT = (HERE / (HERE / "index.txt").read_text()).read_text()

def ordinary():
    modules = [module.name for module in pkgutil.iter_modules(__path__)]
    runs = [path.name for path in HERE.glob("run_*.json")]
    return AT_IMPORT, pkgutil.get_data(__name__, "units.json"), modules, runs, (HERE / "absent").exists()

def caught(name):
    try:
        return (HERE / name).read_text()
    except Exception:
        return None

LOOKUPS = {
    "open": lambda name: (HERE / name).read_text(),
    "exists": lambda name: os.path.exists(HERE / name),
    "resources": lambda name: resources.files(__name__).joinpath(name).is_file(),
    "get_data": lambda name: pkgutil.get_data(__name__, name),
    "glob": lambda name: len(glob.glob(f"{HERE}/{name[0]}*{name[-5:]}")),
    "listdir": lambda name: name in os.listdir(HERE),
    "caught": caught,
}

def look(how, name):
    return LOOKUPS[how](name)
"""


@pytest.fixture
def lab(tmp_path, monkeypatch):
    texts = {"__init__.py": SOURCE, "index.txt": "listed.dat", "prepare.py": "open('patients.json')"}
    texts |= {"listed.dat": "1", "units.json": "2", "run_1.json": "3", "patients.json": "PRIVATE"}
    (tmp_path / "data_lab").mkdir()
    for name, text in texts.items():
        (tmp_path / "data_lab" / name).write_text(text)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.chdir(tmp_path)
    yield importlib.import_module("data_lab")
    del sys.modules["data_lab"]


def test_an_unnamed_file_leaves_only_if_an_option_asks_for_it(lab):
    def public(**options):
        code = code_bundle.pickled(lab.ordinary, modules=options.get("modules", ())).with_modules(["json"])
        return publishing.without_unnamed_data(code, Options(**options)).data

    assert b"PRIVATE" not in public()
    assert b"PRIVATE" in public(modules=["data_lab"])
    assert b"PRIVATE" in public(files=["data_lab/pat*.json"])


def test_asking_for_a_package_sends_no_data_of_one_with_a_longer_name(lab, monkeypatch):
    write(Path(), {"data_lab_2/__init__.py": "def nothing(): pass", "data_lab_2/cohort.json": "NEIGHBOUR"})
    importlib.invalidate_caches()
    neighbour = importlib.import_module("data_lab_2")
    monkeypatch.setitem(sys.modules, "data_lab_2", sys.modules.pop("data_lab_2"))  # removed after the test
    code = code_bundle.pickled(neighbour.nothing, modules=["data_lab"])
    public = publishing.without_unnamed_data(code, Options(modules=["data_lab"])).data
    assert b"NEIGHBOUR" in code.data
    assert b"PRIVATE" in public and b"NEIGHBOUR" not in public


def test_a_file_stays_if_only_an_import_that_no_task_makes_has_read_it(lab, monkeypatch):
    Path("data_lab/cohort.py").write_text("from . import HERE\nROWS = (HERE / 'patients.json').read_text()")
    Path("data_lab/units.py").write_text(
        "from . import HERE\nUNITS = (HERE / ('x.' + 'DAT'.lower())).read_text()"
    )
    Path("data_lab/x.dat").write_text("FOR THE IMPORT")
    for name in ("data_lab.cohort", "data_lab.units"):
        module = importlib.import_module(name)
        monkeypatch.setitem(sys.modules, name, sys.modules.pop(name))  # to be removed after the test
    code = code_bundle.pickled(lambda: module.UNITS is None).with_modules(["json"])
    files = bundle.read(publishing.without_unnamed_data(code, Options()).data).modules()
    assert "data_lab/x.dat" in files and "data_lab/patients.json" not in files


@pytest.mark.slow
def test_a_task_that_looks_for_an_unnamed_file_fails_and_names_the_option(lab):
    calls = [(how, "patients.json") for how in lab.LOOKUPS]
    values = [lab.look(*call) for call in calls]
    with pymw.Master("generic", max_workers=1) as master:
        assert master.submit(lab.ordinary).result(SOON) == lab.ordinary()
        *errors, last = master.starmap(
            lab.look, [*calls[:-1], ("exists", "absent")], chunksize=9, errors="return"
        )
        assert last is False
        errors.append(master.submit(lab.look, "caught", "patients.json").exception(SOON))
        assert {type(error) for error in errors} == {pymw.DoubtError}
        assert ["modules=['data_lab']" in str(error) for error in errors] == [True] * len(calls)
        for options in ({"modules": ["data_lab"]}, {"files": ["data_lab/patients.json"]}):
            assert master.options(**options).starmap(lab.look, calls, chunksize=len(calls)) == values

        def read(path):
            return Path(path).read_text(), lab.AT_IMPORT

        assert master.options(files=True).submit(read, "data_lab/patients.json").result(SOON)[0] == "PRIVATE"
    with pymw.Master(1) as master:
        assert master.starmap(lab.look, calls) == values


@pytest.mark.slow
def test_the_name_of_a_package_does_not_send_its_directory(lab):
    def read(name):
        folder = resources.files("data_lab")
        return (folder / name[::-1]).read_text(), (folder / "run_1.json").read_text()

    with pymw.Master("generic", max_workers=1, files=True) as master:
        assert master.submit(read, "nosj.stinu").result(SOON) == ("2", "3")
        with pytest.raises(RuntimeError, match=r"looks for data_lab/patients\.json"):
            master.submit(read, "nosj.stneitap").result(SOON)


@pytest.mark.parametrize(
    ("source", "is_harmless"),
    [
        ("[f[:-3] for f in sorted(os.listdir(HERE)) if f[0] != '_' and f.endswith('.py')]", True),
        ("for path in HERE.iterdir():\n if path.suffix == '.py': load(path)", True),
        (
            "for e in scandir(HERE):\n if e.name[0] == '_' or not e.name.endswith('.py'): continue\n f(e)",
            True,
        ),
        ("[f for f in os.listdir(HERE) if not f.endswith('.py')]", False),
        ("[f for f in os.listdir(HERE) if f.endswith('.py') or f.endswith('.json')]", False),
        ("[f for f in os.listdir(HERE) if other.endswith('.py')]", False),
        ("for f in os.listdir(HERE):\n if f.endswith('.py'): load(f)\n else: read(f)", False),
        ("for f in os.listdir(HERE):\n if f.endswith('.py'): load(f)\n count += 1", False),
        ("for f in os.listdir(HERE):\n if f.endswith('.py'): continue\n read(f)", False),
        ("[f for f in os.listdir(HERE) if f.endswith('.py')], len(os.listdir(HERE))", False),
    ],
)
def test_the_listings_that_data_files_cannot_change(source, is_harmless):
    assert module_listings.finds_only_modules([source.encode()]) == is_harmless


PLUGINS = """
import importlib, os
HERE = os.path.dirname(__file__)
NAMES = [name[:-3] for name in os.listdir(HERE) if name.endswith(".py") and name[0] != "_"]
def sizes():
    return [importlib.import_module(f"{__name__}.{name}").SIZE for name in NAMES]
"""


@pytest.mark.slow
def test_a_package_may_list_its_directory_to_find_its_modules(tmp_path, monkeypatch):
    texts = {"__init__.py": PLUGINS, "cell.py": "SIZE = 3", "README.md": "PRIVATE"}
    write(tmp_path, {f"plugin_lab/{name}": text for name, text in texts.items()})
    monkeypatch.syspath_prepend(tmp_path)
    plugins = importlib.import_module("plugin_lab")
    try:
        with pymw.Master("generic", max_workers=1) as master:
            assert master.submit(plugins.sizes).result(SOON) == [3]
            with pytest.raises(LoadError, match="looks for plugin_lab,"):
                master.submit(lambda: len(os.listdir(plugins.HERE))).result(SOON)  # noqa: PTH208
    finally:
        del sys.modules["plugin_lab"]
