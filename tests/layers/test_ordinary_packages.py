"""Packages as indexes and distributors really publish them."""

import re
import zipfile

import pytest
from pymw_packager.errors import IncompleteError

from tests.layers.index import install
from tests.layers.planning import FOR_LINUX, FOR_WINDOWS, LINUX, WINDOWS, packages_for, plan

pytestmark = [pytest.mark.usefixtures("quick_pip"), pytest.mark.slow]


def test_debian_s_variant_of_a_release_without_a_wheel_gets_a_remedy_that_works(index, site):
    """As Debian 12's h5py 3.7.0: it has another name and another folder, and no wheel for Python 3.11."""
    modules = {f"fitter/{name}.py": name for name in "abcd"}
    index.add("fitter", tag="cp27-cp27m-manylinux1_x86_64", needs=["base"], files=modules)
    for version in ("0.9", "1.1rc1", "1.1", "1.2"):
        index.add("fitter", version, tag=FOR_LINUX, needs=["base"])
    install(site, index.add("base"))
    index.add("base", "2.0")
    files = {name.replace("/", "/_debian_serial/"): text for name, text in modules.items()}
    notes = "fitter._debian_serial-1.0.dist-info"
    files[f"{notes}/RECORD"] = "".join(f"{name},,\n" for name in files)
    files[f"{notes}/METADATA"] = "Name: fitter.-debian-serial\nVersion: 1.0\n"
    files[f"{notes}/WHEEL"] = "Tag: cp311-cp311-linux_x86_64\n"
    for name, text in files.items():
        (site / name).parent.mkdir(parents=True, exist_ok=True)
        (site / name).write_text(text)
    with pytest.raises(IncompleteError) as refusal:
        plan(LINUX)
    remedy = re.findall(r'packages=\["(.*?)"\]', str(refusal.value))
    assert packages_for(plan(LINUX, packages=remedy), LINUX) == {"fitter-1.1", "base-1.0"}


def test_a_wheel_that_only_names_dependencies_is_public(index, site):
    install(site, index.add("fitter", tag=FOR_LINUX))
    index.add("fitter", tag=FOR_WINDOWS, needs=["toolkit"])
    wheel = index.add("toolkit")
    with zipfile.ZipFile(wheel) as archive:
        notes = {name: archive.read(name) for name in archive.namelist() if ".dist-info/" in name}
    with zipfile.ZipFile(wheel, "w") as archive:
        for name, content in notes.items():
            archive.writestr(name, content)
    assert packages_for(plan(WINDOWS), WINDOWS) == {"fitter-1.0", "toolkit-1.0"}
