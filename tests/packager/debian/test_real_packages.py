"""Debian's own packages and keys, from the mirror of this machine's apt."""

import subprocess
import sys
import tarfile
from pathlib import Path
from types import SimpleNamespace

import pytest
from pymw_packager import client_archive, payload
from pymw_packager.debian import apt, choice, release_file, releases
from pymw_packager.debian.index import Index
from pymw_packager.errors import FormatError

from tests.packager.debian.small_mirror import deb
from tests.support.packages import QUICK_PACKAGE
from tests.support.require import require
from tests.support.soak import more

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def url():
    found = apt.is_installed() and apt.archives("amd64").get(apt.MAIN)
    require(found, "a source of Debian's in apt")
    return found


@pytest.mark.parametrize("release", releases.BY_PYTHON.values(), ids=lambda release: release.codename)
def test_the_pinned_key_accepts_only_debian_s_text(release, url, tmp_path):
    apt.download_file(f"{url}/dists/{release.codename}/InRelease", tmp_path / "InRelease", 10**6)
    signed = (tmp_path / "InRelease").read_bytes()
    index = release_file.verified(signed, release, print).files["main/binary-i386/Packages.xz"]
    with pytest.raises(FormatError, match="no valid signature"):
        release_file.verified(signed.replace(index.sha256.encode(), b"0" * 64), release, print)


@pytest.mark.parametrize("release", releases.BY_PYTHON.values(), ids=lambda release: release.codename)
def test_the_pinned_key_accepts_the_security_archive(release):
    url = apt.archives("amd64").get(apt.SECURITY)
    require(url, "Debian's security archive in apt")
    assert Index(url, release.security, "amd64", print, apt.download_file).entries("linux-libc-dev")


@pytest.mark.parametrize("minor", ["3.11", *more("3.13")])
def test_32_bit_linux_is_built_without_any_program_of_the_system(minor, url, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    options = ["--platform", "i686-pc-linux-gnu", "--python-version", minor, "--debian-mirror", url]
    subprocess.run([sys.executable, "-c", QUICK_PACKAGE, *options], cwd=tmp_path, check=True, timeout=500)
    archive = max(tmp_path.glob("apps/pymw/*/*/*"), key=lambda file: file.stat().st_size)
    for member, content in payload.read(archive):
        if content is None:
            continue
        file = tmp_path / "runtime" / member.name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content.read())
        file.chmod(0o755)
    code = "import lzma, sqlite3, ssl, sys; print(sys.maxsize, sys.version)"
    said = subprocess.check_output([tmp_path / "runtime/python", "-E", "-c", code], text=True, timeout=60)
    assert said.startswith(f"{2**31 - 1} {minor}.")


def test_the_client_of_boinc_s_own_apt_source_is_packed(url, tmp_path):
    package, program = tmp_path / "boinc-client.deb", Path("/bin/true").read_bytes()
    package.write_bytes(deb([("usr/local/bin/boinc", program)]))
    debian = choice.for_client("amd64", print)
    source = SimpleNamespace(fetch=lambda names: [package, *debian.fetch(names)])
    client_archive._pack(source, ["libc6"], tmp_path / "client.tar.gz")
    with tarfile.open(tmp_path / "client.tar.gz") as archive:
        assert archive.extractfile("bin/boinc").read() == program
