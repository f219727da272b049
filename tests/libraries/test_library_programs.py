"""Programs with real libraries, for which other tests have stand-ins."""

import os
import subprocess
from pathlib import Path

import pytest

from tests.support.require import require

pytestmark = pytest.mark.slow

HOME = Path(__file__).parents[2] / "build" / "libraries" / "locked"
PROGRAMS = {
    "tqdm's bar moves": """
import io, pymw
from tqdm.contrib.concurrent import process_map
if __name__ == "__main__":  # tqdm passes a lock, so multiprocessing starts the processes
    bar = io.StringIO()
    with pymw.replace_pools():
        assert process_map(abs, [-1, -2], max_workers=2, file=bar) == [1, 2]
    assert "2/2" in bar.getvalue()
""",
    "a formula says what was left out": """
import pandas, pytest, statsmodels.formula.api as formulas
from pymw import results
from pymw_worker import values
table = pandas.DataFrame({"x": [1.0, 2, 3], "y": [2.0, 4, 6]})
model = results.read_untrusted(values.dumps(formulas.ols("y ~ x", table).fit()))
with pytest.raises(AttributeError, match="transform=False"):
    model.predict(table)
assert model.predict([[1, 5]], transform=False) == pytest.approx([10])
""",
    "looking for settings opens no figure": """
import matplotlib.pyplot as plt, pymw
with pymw.Master(1) as master:
    master.submit(abs, 1).result()
assert not plt.get_fignums()
plt.get_current_fig_manager().set_window_title("result")
""",
    "molecules keep their state": """
import pickle, subprocess, sys, pymw, pytest
from pymw import results
from pymw.programs.changes.key_pickler import Hashing, KeyPickler
from pymw_worker.pickling import values
from rdkit import Chem
from rdkit.Chem import rdDistGeom, rdPartialCharges

def state(molecule):
    owners = [molecule, *molecule.GetAtoms(), *molecule.GetBonds(), *molecule.GetConformers()]
    charge = molecule.GetAtomWithIdx(0).GetDoubleProp("_GasteigerCharge")
    entries = [owner.GetPropsAsDict(True, False, False).items() for owner in owners]
    properties = [{entry for entry in each if "Gasteiger" not in entry[0]} for each in entries]
    return type(molecule), properties, charge, vars(molecule), molecule.GetConformer().GetPositions().tolist()

drawn = Chem.MolFromSmiles("C[C@H](O)/C=C/c1ccccc1")
supplier = Chem.SDMolSupplier()
supplier.SetData(Chem.MolToMolBlock(drawn) + ">  <id>\\n007\\n\\n$$$$\\n")
MOLECULE = next(supplier)
MOLECULE.GetConformer().SetAtomPosition(0, (0.1, 0.2, 0.3))
MOLECULE.GetConformer().SetDoubleProp("energy", -1.5)
MOLECULE.GetBondWithIdx(0).SetUnsignedProp("mask", 2**32 - 1)
MOLECULE.label = "lead"
MOLECULE.__sssAtoms = [0]  # as after a search for a substructure in a notebook
rdPartialCharges.ComputeGasteigerCharges(MOLECULE)
assert MOLECULE.GetProp("id") == "007"
assert state(results.read_untrusted(values.dumps(MOLECULE))) == state(MOLECULE)
with pymw.Master(1) as master:
    for name in ("first", "second"):
        MOLECULE.SetProp("_Name", name)
        assert state(master.submit(lambda: MOLECULE).result()) == state(MOLECULE)
    editable = Chem.RWMol(MOLECULE)
    assert state(master.submit(lambda each: each, editable).result()) == state(editable)
assert state(pickle.loads(values.dumps(editable))) == state(editable)

forged = values.dumps(MOLECULE).replace(b"X\\4\\0\\0\\0mask", b"X\\x19\\0\\0\\0_TraversalRingClosureBond")
with pytest.raises(pymw.UntrustedResult, match="impossible property"):  # MolToSmiles would crash
    results.read_untrusted(forged)

key, plain = Hashing(KeyPickler).hash, Chem.MolFromSmiles("CCO")
before = key(plain)
plain.SetProp("id", "1")
assert key(plain) != before
text = "from rdkit import Chem; from pymw_worker import values; values.dumps(Chem.MolFromSmiles('C'))"
subprocess.run([sys.executable, "-c", text], check=True)  # nothing has imported numpy there
""",
    "an earlier program gets molecules in the form that it reads": """
import pymw, pytest
from pymw_worker.formats import bundle
from rdkit import Chem

def alanine():
    molecule = Chem.MolFromSmiles("C[C@H](N)C(=O)O")  # rdkit adds properties to a chiral atom
    molecule.SetProp("id", "007")
    molecule.label = "lead"
    return molecule

with pymw.Master("generic", max_workers=1) as master:
    molecule = master.submit(alanine).result()
assert (molecule.GetProp("id"), molecule.label) == ("007", "lead")
""",
    "a pattern without properties has the key of rdkit's own pickle, as in earlier runs": """
import copyreg
from pymw.programs.changes.key_pickler import Hashing, KeyPickler
from rdkit import Chem

molecules = [Chem.MolFromSmarts("[#6][OX2H]"), Chem.MolFromSmiles("C[C@H](N)C(=O)O")]
keys = [Hashing(KeyPickler).hash(each) for each in molecules]
copyreg.pickle(Chem.Mol, Chem.Mol.__reduce__)
assert [Hashing(KeyPickler).hash(each) for each in molecules] == keys
""",
    "a molecule comes back from an rdkit that cannot list its properties as they are": """
from pymw import results
from pymw_worker.pickling import omitted_attributes, values
from rdkit import Chem

listing, lost = Chem.Atom.GetPropsAsDict, []
Chem.Atom.GetPropsAsDict = lambda atom, private, computed: listing(atom, private, computed)  # as in 2022.09
omitted_attributes.report_to(lost.append)
molecule = Chem.MolFromSmiles("CCO")
molecule.GetAtomWithIdx(0).SetProp("id", "007")
assert Chem.MolToSmiles(results.read_untrusted(values.dumps(molecule))) == "CCO"
assert set(lost) == {"Atom.id"}
""",
    "a mistyped formula can be printed": """
import patsy, pymw
with pymw.Master(1) as master:
    error = master.submit(lambda: patsy.dmatrix("weihgt", {"weight": [1]})).exception()
assert isinstance(error, patsy.PatsyError) and "weihgt" in str(error)
""",
    "a filter waits for scipy": """
import warnings, pymw
from scipy.integrate import IntegrationWarning
warnings.simplefilter("error", IntegrationWarning)
def diverge():
    from scipy.integrate import quad
    return quad(lambda x: 1 / x, 0, 1)
with pymw.Master(1) as master:
    assert isinstance(master.submit(diverge).exception(), IntegrationWarning)
""",
}


@pytest.mark.parametrize("name", PROGRAMS)
def test_a_program_with_a_real_library(tmp_path: Path, name: str) -> None:
    require((HOME / ".pymw-stamp").exists(), "the described libraries (scripts/libraries locked)")
    (tmp_path / "main.py").write_text(PROGRAMS[name])
    done = subprocess.run(
        [HOME / "bin" / "python", "main.py"],
        cwd=tmp_path,
        env={**os.environ, "MPLBACKEND": "agg", "OPENBLAS_NUM_THREADS": "1"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr


def test_the_libraries_of_a_warm_process_are_safe_to_fork(tmp_path: Path) -> None:
    require((HOME / ".pymw-stamp").exists(), "the described libraries (scripts/libraries locked)")
    threads = {"OPENBLAS_NUM_THREADS": "1", "OMP_NUM_THREADS": "2", "OMP_WAIT_POLICY": "passive"}
    done = subprocess.run(
        [HOME / "bin" / "python", Path(__file__).with_name("check_warm.py")],
        cwd=tmp_path,
        env={**os.environ, **threads, "HOME": str(tmp_path)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr
