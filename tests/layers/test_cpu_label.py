"""A build with the label +cpu yields to the public release on the platforms that lack it."""

import pytest
from pymw_packager.errors import IncompleteError

from tests.layers.index import Index, install
from tests.layers.planning import FOR_LINUX, FOR_WINDOWS, LINUX, WINDOWS, files_for, packages_for, plan
from tests.support.soak import more

pytestmark = [pytest.mark.usefixtures("quick_pip", "index", "site"), pytest.mark.slow]

OURS = {"fitter/model.py": "ours", "fitter/layers.py": "ours, too"}


@pytest.fixture
def labelled(site, tmp_path):
    """Installs a release for Linux that no index has."""
    return lambda version: install(
        site, Index(tmp_path / "own").add("fitter", version, tag=FOR_LINUX, files=OURS)
    )


def test_windows_gets_the_public_release_with_its_dependencies(index, labelled):
    labelled("2.0+cpu")
    index.add("tint")
    for version in ("2.0", "2.1"):
        index.add("fitter", version, tag=FOR_LINUX, files={**OURS, "fitter/cuda.py": "gigabytes"})
        index.add("fitter", version, tag=FOR_WINDOWS, files=OURS, needs=["tint"])
    with pytest.raises(IncompleteError, match="packages="):
        plan(LINUX, WINDOWS)
    made = plan(LINUX, WINDOWS, packages=["fitter"])
    assert packages_for(made, WINDOWS) == {"fitter-2.0", "tint-1.0"}
    assert packages_for(made, LINUX) == {"fitter-2.0+cpu"}
    assert "lib/fitter/cuda.py" not in files_for(made, LINUX)


@pytest.mark.parametrize(
    ("version", "public"),
    [
        ("2.0+cu130", {"files": OURS}),
        ("2.0+cpu", {"files": {"fitter/model.py": "a stranger's"}}),
        ("2.0+cpu", {"files": OURS, "needs": ["nvidia-cublas"]}),
        *more(("2.0+cpu.lab", {"files": OURS}), ("2.0.1+cpu", {"files": OURS})),
    ],
)
def test_no_other_build_takes_its_place(index, labelled, version, public):
    labelled(version)
    index.add("nvidia-cublas")
    index.add("fitter", "2.0", tag=FOR_WINDOWS, **public)
    assert list(plan(LINUX, WINDOWS, packages=["fitter"]).platforms) == [LINUX.platform]


def test_nor_does_a_release_that_its_authors_have_withdrawn(index, labelled):
    labelled("2.0+cpu")
    page = index.add("fitter", "2.0", tag=FOR_WINDOWS, files=OURS).with_name("index.html")
    page.write_text(page.read_text().replace("<a ", "<a data-yanked "))
    assert list(plan(LINUX, WINDOWS, packages=["fitter"]).platforms) == [LINUX.platform]
