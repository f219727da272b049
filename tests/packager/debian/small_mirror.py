"""A mirror of Debian with a few tiny packages, which a key of the tests has signed."""

import hashlib
import io
import lzma
import tarfile
from pathlib import Path

from pymw_packager import tools

DEPENDS = {
    "boinc-client": "libc6 (>= 2.38), adduser | passwd",
    "libc6": "",
    "base-files": "",
    "python3-minimal": "python3.13-minimal",
    "python3.13-minimal": "libc6",
    "libpython3.13-minimal": "",
    "libpython3.13-stdlib": "",
}


def sequoia():
    return tools.load("pysequoia", "pysequoia")


def deb(members):
    """Return a package. A member is a name with the bytes of a file, or with the target of a link."""
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w:xz", preset=0) as archive:
        for name, content in members:
            member = tarfile.TarInfo(name)
            if isinstance(content, str):
                member.type, member.linkname = tarfile.SYMTYPE, content
                archive.addfile(member)
            else:
                member.size = len(content)
                archive.addfile(member, io.BytesIO(content))
    parts = {b"debian-binary": b"2.0\n", b"data.tar.xz": data.getvalue()}
    return b"!<arch>\n" + b"".join(
        b"%-48s%-10d`\n%s" % (name, len(part), part) for name, part in parts.items()
    )


class SmallMirror:
    """Debian 13 in a folder. `url` is set while a server offers it; that demands `login`, if there is one."""

    def __init__(self, folder: Path, suite="trixie", label="Debian"):
        self.suite, self.label = suite, label
        self.folder = folder
        self.key = sequoia().Tsk.generate("tests")
        self.in_release = folder / f"dists/{suite}/InRelease"
        self.url = self.login = ""
        self.is_away = False
        self.publish()

    def publish(self, version="1", codename="", date="Sat, 01 Jan 2050 00:00:00 UTC", key=None, more=""):
        index = "\n".join(self._add_package(name, version) for name in DEPENDS).encode()
        text = f"Origin: Debian\nLabel: {self.label}\nCodename: {codename or self.suite}\n"
        text += f"Date: {date}\n{more}SHA256:\n"
        for architecture in ("amd64", "arm64", "i386"):
            for suffix, content in (("", index), (".xz", lzma.compress(index, preset=0))):
                name = f"main/binary-{architecture}/Packages{suffix}"
                text += f" {self._write(f'dists/{self.suite}/{name}', content)} {len(content)} {name}\n"
        signer = (key or self.key).signer()
        self.in_release.write_bytes(sequoia().sign(signer, text.encode(), mode=sequoia().SignatureMode.CLEAR))

    def _add_package(self, name, version):
        content = deb([(f"usr/share/doc/{name}/copyright", version.encode())])
        path = f"pool/{name}_{version}+b1~x_all.deb"
        return (
            f"Package: {name}\nVersion: {version}\nArchitecture: all\nSection: libs\n"
            f"Depends: {DEPENDS[name]}\nFilename: {path}\nSize: {len(content)}\n"
            f"SHA256: {self._write(path, content)}\n"
        )

    def _write(self, name, content):
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / name).write_bytes(content)
        return hashlib.sha256(content).hexdigest()
