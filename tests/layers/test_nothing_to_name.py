"""Programs that need what no import statement shows run on a real client, with one project for all."""

import json
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pymw
import pytest
from pymw.tasks.options import HERE

from tests.bench.packages import Packages
from tests.embedded.conftest import opened
from tests.layers import late_imports
from tests.layers.late_imports import correlate, instantiate, notes_of, save
from tests.layers.test_conda import channel  # noqa: F401
from tests.layers.two_programs import SOON, add_python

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


def test_a_program_of_conda_forge_is_added(volunteer, libraries, channel, tmp_path, monkeypatch, caplog):  # noqa: F811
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
