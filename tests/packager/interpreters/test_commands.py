"""Packages' commands start, and their data files are found, wherever a runtime is unpacked."""

import shutil
import ssl
import subprocess
from collections.abc import Iterator
from functools import partial
from http.server import HTTPServer, SimpleHTTPRequestHandler
from pathlib import Path
from threading import Thread

import pymw_platforms
import pytest
from pymw_packager.interpreters import Runtime, installation, library, requirements, runtime
from pymw_packager.interpreters.runtime import Prefix

from tests.embedded.conftest import make_certificate
from tests.packager.interpreters import small_wheels
from tests.support.wine import Wine

pytestmark = pytest.mark.slow

FILES = {
    "tool/__init__.py": "def main():\n    import sys\n    print(sys.executable, sys.argv[1:])\n",
    "tool-1.0.dist-info/entry_points.txt": "[console_scripts]\ntool = tool:main\n",
    "tool-1.0.data/scripts/old-tool": "#!python\nimport tool\ntool.main()\n",
    "tool-1.0.data/scripts/older-tool": (
        "#!python\n# coding: latin-1\n'It is é.'\nfrom __future__ import division\nprint(len(__doc__))\n"
    ),
    "tool-1.0.data/data/share/tool/table.txt": "1 2 3",
}


def install(wheel: Path, platform: str, prefix: Prefix) -> None:
    installation.unpack(wheel, pymw_platforms.load(platform), prefix)
    assert (prefix.folder / "share/tool/table.txt").read_text() == "1 2 3"


def test_on_linux(x86_64_runtime: Runtime, tmp_path: Path) -> None:
    tree = tmp_path / "a runtime"
    shutil.copytree(x86_64_runtime.folder, tree)
    prefix = Prefix(tree, tree / f"lib/python{x86_64_runtime.minor}/site-packages", tree / "python")
    install(small_wheels.make(tmp_path, "tool", files=FILES), "x86_64-pc-linux-gnu", prefix)
    for name in ("old-tool", "older-tool"):
        (prefix.scripts / name).chmod(0o755)  # as it is in wheels that were built on Unix
    where = "import sysconfig; print(sysconfig.get_path('scripts'), sysconfig.get_path('data'))"
    for command, printed in (
        (["tool", "two words", "-x"], f"{tree}/python ['two words', '-x']\n"),
        (["old-tool"], f"{tree}/python []\n"),
        (["older-tool"], "9\n"),  # é is two characters in that encoding
        ([str(tree / "python"), "-c", where], f"{prefix.scripts} {tree}\n"),
    ):
        done = subprocess.run(
            command,
            env={"PATH": f"{prefix.scripts}:/usr/bin:/bin"},
            capture_output=True,
            text=True,
            check=False,
        )
        assert (done.stdout, done.stderr) == (printed, "")


# Once with the authorities that came with requests, and once with the test's among them.
GET = """
import pathlib, requests, ssl, sys
authorities = pathlib.Path(requests.certs.where())
print(ssl.create_default_context(cafile=authorities).cert_store_stats()["x509_ca"] > 50, authorities)
try:
    requests.get(sys.argv[1], timeout=60)
except requests.exceptions.SSLError as error:
    print("CERTIFICATE_VERIFY_FAILED" in str(error))
authorities.write_bytes(authorities.read_bytes() + pathlib.Path(sys.argv[2]).read_bytes())
print(requests.get(sys.argv[1], timeout=60).text)
"""


@pytest.fixture
def https(tmp_path: Path) -> Iterator[tuple[str, Path]]:
    """The URL of a small file, and the certificate of its server."""
    certificate, key = make_certificate(tmp_path)
    (tmp_path / "served").mkdir()
    (tmp_path / "served/file").write_text("served")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    handler = partial(SimpleHTTPRequestHandler, directory=str(tmp_path / "served"))
    with HTTPServer(("127.0.0.1", 0), handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        Thread(target=server.serve_forever, daemon=True).start()
        yield f"https://127.0.0.1:{server.server_port}/file", certificate
        server.shutdown()


def test_on_windows_where_requests_finds_its_certificates_too(
    windows_runtime: Runtime, wine: Wine, https: tuple[str, Path]
) -> None:
    platform, minor = pymw_platforms.load("windows_intelx86"), library.RUNNING
    shutil.copytree(windows_runtime.folder, wine.c / "a runtime")
    prefix = runtime.prefix(wine.c / "a runtime", platform, minor)
    install(small_wheels.make(wine.c, "tool", files=FILES), platform.name, prefix)
    requirements.install(platform, minor, ["requests"], prefix, lambda step: None)
    done = wine.run(["C:\\a runtime\\Scripts\\tool.exe", "two words"])
    assert done.stdout.strip().lower().endswith("python.exe ['two words']"), done.stderr
    url, certificate = https
    shutil.copy(certificate, wine.c / "server.pem")
    done = wine.run(["C:\\a runtime\\python.exe", "-c", GET, url, "C:\\server.pem"])
    own = "C:\\a runtime\\Lib\\site-packages\\certifi\\cacert.pem"
    assert done.stdout.splitlines() == [f"True {own}", "True", "served"], done.stderr
