"""The scientific packages that are used most, packaged for 64-bit Linux and imported on an empty system."""

import pymw_platforms
import pytest
from pymw_packager import interpreters
from pymw_packager.interpreters import library

from tests.reach.plugin import Reached
from tests.support.chroot import Chroot
from tests.support.soak import only_soaking

# By field: those of one are packaged together. Where a package's module has another name, or does its work in
# one below, that is named.
FIELDS = {
    "tables": """
        numpy scipy pandas pyarrow polars tables h5py numexpr bottleneck xarray dask zarr numcodecs
        netcdf4=netCDF4 cftime
    """,
    "statistics": """
        statsmodels scikit-learn=sklearn imbalanced-learn=imblearn lightgbm xgboost optuna hdbscan
        umap-learn=umap faiss-cpu=faiss patsy arviz emcee lmfit uncertainties pint
    """,
    "pictures": """
        matplotlib seaborn plotly pillow=PIL.Image scikit-image=skimage opencv-python-headless=cv2
        simpleitk=SimpleITK pydicom nibabel nilearn trimesh pywavelets=pywt pyfftw
    """,
    "optimisation": """
        cvxpy ortools=ortools.sat.python.cp_model pulp highspy casadi nlopt deap simpy control sympy
        mpmath networkx igraph autograd jax
    """,
    "sky and earth": """
        astropy photutils sunpy healpy pyerfa=erfa
        pyproj shapely pyogrio geopandas rasterio rtree cartopy obspy
    """,
    "life and chemistry": """
        biopython=Bio.Align pysam mdtraj mdanalysis=MDAnalysis mne
        rdkit=rdkit.Chem ase openmm spglib pymatgen=pymatgen.core gemmi pyscf qutip
    """,
    "language, sound, tools": """
        gensim nltk spacy onnxruntime tokenizers soundfile librosa numba
        joblib tqdm psutil requests pyyaml=yaml lxml=lxml.etree
        cryptography=cryptography.hazmat.bindings._rust catboost
    """,
}

pytestmark = only_soaking("downloads much")


@pytest.fixture(autouse=True)
def compiled_when_imported(monkeypatch: pytest.MonkeyPatch) -> None:
    """Leave it to the imports to compile what they need: a tenth of all."""
    monkeypatch.setattr(library, "compile_tree", lambda *args: None)


@pytest.mark.timeout(3000)
@pytest.mark.parametrize("field", FIELDS)
def test_they_are_built_and_imported(field: str, empty_chroot: Chroot, reached: Reached) -> None:
    entries = [entry.partition("=") for entry in FIELDS[field].split()]
    modules = {name: module or name for name, _, module in entries}
    reached(table="fields", field=field, packages=", ".join(modules))
    platform = pymw_platforms.load("x86_64-pc-linux-gnu")
    runtime = empty_chroot.path / "runtime"
    interpreters.build(platform, "auto", None, tuple(modules), runtime, lambda text: None)
    failed = {}
    for name, module in modules.items():
        # Some compile their kernels with numba when they are imported, as umap does.
        done = empty_chroot.run(["/runtime/python", "-c", f"import {module}"], timeout=1200)
        if done.returncode != 0:
            failed[name] = done.stderr[-1500:]
    reached(imported=f"{len(modules) - len(failed)} of {len(modules)}")
    assert not failed, "\n\n".join(f"{name}:\n{said}" for name, said in failed.items())
