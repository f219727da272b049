"""The Visual C++ runtime travels once, whole, with what packages are linked to."""

import zipfile
from pathlib import Path

from pymw_packager.interpreters import wheels


def test_packages_get_the_libraries_that_they_and_these_are_linked_to(tmp_path: Path) -> None:
    wheel, tree = tmp_path / "runtime.whl", tmp_path / "tree"
    with zipfile.ZipFile(wheel, "w") as archive:
        archive.writestr("data/vcruntime140.dll", b"new VCRUNTIME140.dll")
        archive.writestr("data/msvcp140.dll", b"linked to VCRUNTIME140_1.dll and VCRUNTIME140.dll")
        archive.writestr("data/vcruntime140_1.dll", b"linked to VCRUNTIME140.dll")
        archive.writestr("data/concrt140.dll", b"asked for by nobody")
    packages = tree / "Lib/site-packages"
    packages.mkdir(parents=True)
    (tree / "VCRUNTIME140.dll").write_bytes(b"CPython's own")
    (packages / "module.pyd").write_bytes(b"linked to MSVCP140.dll")
    wheels.install_visual_cpp(packages, tree, wheel)
    files = {path.name: path.read_bytes() for path in tree.iterdir() if path.is_file()}
    assert sorted(files) == ["VCRUNTIME140.dll", "msvcp140.dll", "vcruntime140_1.dll"]
    assert files["VCRUNTIME140.dll"] == b"new VCRUNTIME140.dll", "one set of libraries, not two"
