"""Programs that need what no import statement shows run on a real client, with one project for all."""

import ctypes
import json
import os
import random
import re
import shutil
import subprocess
import sys
import zlib
from collections.abc import Iterator
from pathlib import Path

import pymw
import pytest
from pymw.tasks.options import HERE

from tests.embedded.conftest import opened
from tests.layers import late_imports
from tests.layers.late_imports import correlate, instantiate, notes_of, save
from tests.layers.two_programs import SOON, add_python
from tests.support.packages import Packages

pytestmark = pytest.mark.slow

LINUX = "x86_64-pc-linux-gnu"


@pytest.fixture(scope="module")
def volunteer(
    boinc_client: None, packages: Packages, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Path]:
    """The folder of a signed project whose app version has a Python but no packages, with one client."""
    with opened(tmp_path_factory.mktemp("project"), packages, signed=True) as lab:
        add_python(lab, packages, LINUX)
        lab.add_client(ncpus=4)
        yield lab.project.folder
        print(lab.tell())


def align():
    return subprocess.run(["mafft"], check=True, capture_output=True, text=True).stdout


@pytest.fixture
def libraries(index, site, installed_in_site, monkeypatch):
    """Install the stand-ins for pandas, scipy and hydra."""
    late_imports.publish(index, site)
    # Otherwise tasks get this package of tests, and with it all that its modules import.
    for function in (align, correlate, instantiate, save):
        monkeypatch.setattr(function, "__module__", "__main__")


def test_late_imports_are_repaired_and_an_own_module_gets_its_note(
    volunteer, libraries, tmp_path, monkeypatch, caplog
):
    (tmp_path / "program").mkdir()
    (tmp_path / "program" / "fish_models.py").write_text("def ricker():\n    return 'grown'\n")
    monkeypatch.syspath_prepend(tmp_path / "program")
    with pymw.Master("boinc", project=volunteer) as master:
        spearman, parquet = master.submit(correlate, 1), master.map(save, [1])
        hydra = master.submit(instantiate, "fish_models.ricker")
        with_consent = master.options(files=True).submit(instantiate, "fish_models.ricker")
        assert notes_of(hydra.exception(SOON), caplog).count("set modules=['fish_models']") == 1
        assert (spearman.result(SOON), spearman.repairs) == (-1, 1)
        assert list(parquet) == ["1 saved by columns"]
        assert (with_consent.result(SOON), with_consent.attempts) == ("grown", 1)
    assert "correlate needs ranks" in caplog.text and "save needs columns" in caplog.text


def rarely_imports(number, name):
    return __import__(name[::-1]).rank(number) if number == 1400 else number


def test_only_the_call_that_lacks_a_package_ends(volunteer, libraries, tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(rarely_imports, "__module__", "__main__")
    with pymw.Master("boinc", project=volunteer, run=tmp_path / "sweep") as master:
        values = list(master.map(rarely_imports, range(1500), ["sknar"] * 1500, timeout=SOON))
    assert values == [*range(1400), -1400, *range(1401, 1500)]
    assert "rarely_imports needs ranks" in caplog.text and "smaller jobs" not in caplog.text
    tasks = list(pymw.load_run(tmp_path / "sweep"))
    assert sum(task.attempts for task in tasks) == 1501
    assert not [task for task in tasks if "doubts" in task.log], "the others have not lacked it"


def test_a_package_that_volunteers_lack_gives_a_pool_one_error_and_no_other_lines(
    volunteer, libraries, capfd
):
    pool = pymw.Executor(interface="boinc", project=volunteer, environment=False)
    with pool, pytest.raises(pymw.ModuleMissing, match="frames"):
        list(pool.map(correlate, range(8), timeout=SOON))
    printed = capfd.readouterr().err
    assert "stderr_txt" not in printed and len(printed.splitlines()) < 8, printed


def test_a_program_of_conda_forge_is_added(volunteer, libraries, channel, tmp_path, monkeypatch, caplog):
    # This Python stands in for conda's: it must take the layer's folder for its own.
    real = Path(sys.executable).resolve()
    python = f'#!/bin/bash\nPYTHONHOME="{sys.base_prefix}" exec -a "$0" "{real}" "$@"\n'
    records = [
        channel.add("linux-64", "python", f"{HERE}.0", {f"bin/python{HERE}": python}),
        channel.add("linux-64", "mafft", "7.5", {"bin/mafft": "#!/bin/sh\necho aligned\n"}),
    ]
    (tmp_path / "conda-meta").mkdir()
    for record in records:
        (tmp_path / f"conda-meta/{record['name']}.json").write_text(json.dumps(record))
    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    with pymw.Master("boinc", project=volunteer) as master:
        future = master.submit(align)
        assert (future.result(SOON), future.repairs) == ("aligned\n", 1)
    assert "align needs mafft" in caplog.text


FILES_PROGRAM = """
import ctypes, functools, glob, itertools, os, pathlib, sys
import pymw

HERE = pathlib.Path(__file__).parent
zlib = ctypes.CDLL(str(HERE / "libmine.so"))
GRID = str(HERE / "grid.nc")

def open_dataset(path):
    '''Stands for xarray and HDF5, which open files in compiled code.'''
    os.path.isfile(path)  # otherwise PyMW could only guess that the bytes below are this file's path
    libc = ctypes.CDLL(None, use_errno=True)
    descriptor = libc.open(os.fsencode(path), 0)
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), "unable to open file", str(path))
    return os.read(descriptor, 100).decode()

def thumbnail(path, flat_field):
    folder = bytes.fromhex("70686f746f73").decode()  # a listing that PyMW can see would send all photos
    return os.listdir(folder), os.path.getsize(path), os.path.getsize(flat_field)

def mean(path):
    return path, open_dataset(path), zlib.adler32(1, b"a", 1)

def regrid():
    assert os.path.dirname(GRID) == str(HERE)
    with open(HERE / "made.txt", "w") as file:
        print(os.path.abspath("made.txt"), file=file)
    return open_dataset(GRID), os.popen(f"cat '{GRID}'").read(), GRID

def embed():
    '''Stands for Hugging Face, and for nltk, which accepts only files that are really in its folder.'''
    cache = os.environ.get("XDG_CACHE_HOME", os.path.expanduser("~/.cache"))
    path = os.path.join(cache, "hub", "model", "snapshot", "weights")
    if not os.path.exists(path):
        raise LookupError("check your internet connection")
    assert os.stat(path).st_nlink == 1 and os.path.realpath(path).startswith(os.path.realpath(cache))
    return os.path.getsize(path)

def show(future):
    error = future.exception(300)
    print("".join(getattr(error, "__notes__", ())) if error else future.result(), flush=True)

with pymw.Master("boinc", project=sys.argv[1], files=True) as master:
    with_model = master.options(files=[True, "~/.cache/hub/model/"])
    futures = [
        master.submit(mean, HERE / "ocean.nc"),
        master.submit(functools.partial(mean, str(HERE / "ocean.nc"))),
        master.submit(regrid),
        master.submit(embed),
        with_model.submit(embed),
        with_model.submit(lambda: -embed()),
    ]
    lenient = master.options(doubts="warn")  # each call lists the photos, and finds only its own
    print(list(lenient.map(thumbnail, sorted(glob.glob("photos/*.jpg")), itertools.repeat("flat.tif"))))
    for future in futures:
        show(future)
"""


@pytest.fixture
def study(tmp_path):
    """The folder of FILES_PROGRAM, beside a home folder `me` with a model in Hugging Face's layout."""
    chance = random.Random(66)
    sizes = {"study/flat.tif": 2_000_000, "me/.cache/hub/model/blobs/1": 5_000_000}
    sizes |= {"study/photos/0.jpg": 1_000_000, "study/photos/1.jpg": 1_000_001}
    for name, size in sizes.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(chance.randbytes(size))
    (tmp_path / "me/.cache/hub/model/snapshot").mkdir()
    (tmp_path / "me/.cache/hub/model/snapshot/weights").symlink_to("../blobs/1")
    for name, text in {"ocean.nc": "warm", "grid.nc": "fine", "program.py": FILES_PROGRAM}.items():
        (tmp_path / "study" / name).write_text(text)
    ctypes.CDLL("libz.so.1")
    loaded_zlib = re.findall(r"/\S+/libz\.so\S*", Path("/proc/self/maps").read_text())[0]
    shutil.copy(loaded_zlib, tmp_path / "study/libmine.so")
    return tmp_path / "study"


def test_named_files_absolute_paths_and_the_home_folder(volunteer, study):
    done = subprocess.run(
        [sys.executable, "program.py", volunteer],
        cwd=study,
        env={**os.environ, "HOME": str(study.parent / "me")},
        capture_output=True,
        text=True,
        timeout=SOON,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    photos, mean, of_partial, regrid, without_model, *with_model = done.stdout.splitlines()
    assert photos == str([(["0.jpg"], 1_000_000, 2_000_000), (["1.jpg"], 1_000_001, 2_000_000)])
    assert mean == str((study / "ocean.nc", "warm", zlib.adler32(b"a")))
    assert with_model == ["5000000", "-5000000"]
    assert "  files: " in done.stderr and "ocean.nc" in done.stderr
    assert of_partial == str((str(study / "ocean.nc"), "warm", zlib.adler32(b"a")))
    assert regrid == str(("fine", "fine", str(study / "grid.nc")))
    assert (study / "made.txt").read_text() == f"{study / 'made.txt'}\n"
    assert "files=[True, '~/.cache/hub/model/']" in (without_model or done.stderr)
    # The flat field and the model travel once each, and photos only with their jobs. The client keeps the
    # first two, unless they have come to a worker that stays.
    assert shared_data(volunteer.glob("download/*/*")) == (0, 1, 1)
    photos_kept, *others_kept = shared_data(volunteer.parent.glob("client0/projects/*/*"))
    assert photos_kept == 0 and max(others_kept) <= 1


def shared_data(paths):
    """Count the files that are as large as a photo, the flat field and the model, except jobs' arguments."""
    not_data = ("arguments", "pymw_worker")  # the worker is about as large as the flat field
    files = [path for path in paths if path.is_file() and not path.name.startswith(not_data)]
    sizes = [path.stat().st_size // 100_000 for path in files]
    return sizes.count(10), sizes.count(20), sizes.count(50)
