"""Packages are unpacked as dpkg-deb does it, and never outside of their folder."""

import os
import random
import shutil
import subprocess
from contextlib import suppress

import pytest
from pymw_packager.debian import deb_file
from pymw_packager.errors import FormatError

from tests.packager.debian.small_mirror import deb
from tests.support.require import require
from tests.support.soak import rounds

pytestmark = pytest.mark.moderate


def contents(folder):
    def content(path):
        if path.is_symlink():
            return path.readlink()
        return path.is_dir() or (path.read_bytes(), os.access(path, os.X_OK))

    return {path.relative_to(folder): content(path) for path in folder.rglob("*")}


@pytest.mark.parametrize("compression", ["xz", "zstd", "gzip", "none"])
def test_it_unpacks_what_dpkg_deb_does_and_names_damage(compression, tmp_path):
    require(shutil.which("dpkg-deb"), "dpkg-deb")
    tree, package, chance = tmp_path / "tree", tmp_path / "tiny.deb", random.Random(1)
    for folder in ("DEBIAN", "usr/empty"):
        (tree / folder).mkdir(parents=True)
    (tree / "DEBIAN/control").write_text("Package: tiny\nVersion: 1\nArchitecture: all\n")
    (tree / "usr" / ("long" * 40)).write_bytes(chance.randbytes(301))
    (tree / "usr/program").touch(0o755)
    (tree / "usr/same").hardlink_to(tree / "usr/program")
    (tree / "usr/absolute").symlink_to(tmp_path / "elsewhere")
    (tree / "lib").symlink_to("usr/empty")
    subprocess.run(
        ["dpkg-deb", f"-Z{compression}", "--build", tree, package], check=True, capture_output=True
    )
    subprocess.run(["dpkg-deb", "-x", package, tmp_path / "theirs"], check=True)
    for _ in range(2):
        deb_file.unpack(package, tmp_path / "ours")
        assert contents(tmp_path / "ours") == contents(tmp_path / "theirs")

    whole = package.read_bytes()
    for number in range(rounds(40, 1000)):
        place = chance.randrange(len(whole) - 1)
        package.write_bytes(whole[:place])
        with pytest.raises(FormatError, match=r"tiny\.deb cannot be unpacked"):
            deb_file.unpack(package, tmp_path / "ours")
        package.write_bytes(whole[:place] + chance.randbytes(1) + whole[place + 1 :])
        with suppress(FormatError, OSError):  # only the index's hash reveals every change
            deb_file.unpack(package, tmp_path / str(number))


def test_no_member_is_written_outside(tmp_path):
    package, outside = tmp_path / "tiny.deb", tmp_path / "outside"
    for members in ([("../outside", b"x")], [(str(outside), b"x")], [("up", ".."), ("up/outside", b"x")]):
        package.write_bytes(deb(members))
        with pytest.raises(FormatError, match="would leave the directory"):
            deb_file.unpack(package, tmp_path / "tree")
    package.write_bytes(deb([("link", str(outside)), ("link", b"x")]))
    deb_file.unpack(package, tmp_path / "tree")
    assert not outside.exists()
