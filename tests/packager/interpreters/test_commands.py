"""Packages' commands start, and their data files are found, wherever a runtime is unpacked."""

import shutil
import subprocess
from pathlib import Path

import pymw_platforms
from pymw_packager.interpreters import Runtime, debian, installation, library, requirements, runtime
from pymw_packager.interpreters.runtime import Prefix

from tests.bench.wine import Wine
from tests.packager.interpreters import small_wheels

FILES = {
    "tool/__init__.py": "def main():\n    import sys\n    print(sys.executable, sys.argv[1:])\n",
    "tool-1.0.dist-info/entry_points.txt": "[console_scripts]\ntool = tool:main\n",
    "tool-1.0.data/scripts/old-tool": "#!python\nimport tool\ntool.main()\n",
    "tool-1.0.data/data/share/tool/table.txt": "1 2 3",
}


def install(wheel: Path, platform: str, prefix: Prefix) -> None:
    installation.unpack(wheel, pymw_platforms.load(platform), prefix)
    assert (prefix.folder / "share/tool/table.txt").read_text() == "1 2 3"


def test_on_linux(x86_64_runtime: Runtime, tmp_path: Path) -> None:
    tree = tmp_path / "a runtime"
    shutil.copytree(x86_64_runtime.folder, tree)
    prefix = Prefix(tree, tree / debian.DIST_PACKAGES, tree / "python")
    install(small_wheels.make(tmp_path, "tool", files=FILES), "x86_64-pc-linux-gnu", prefix)
    (prefix.scripts / "old-tool").chmod(0o755)  # as it is in wheels that were built on Unix
    where = "import sysconfig; print(sysconfig.get_path('scripts'), sysconfig.get_path('data'))"
    for command, printed in (
        (["tool", "two words", "-x"], f"{tree}/python ['two words', '-x']\n"),
        (["old-tool"], f"{tree}/python []\n"),
        ([str(tree / "python"), "-c", where], f"{prefix.scripts} {tree}\n"),
    ):
        done = subprocess.run(
            command,
            env={"PATH": f"{prefix.scripts}:/usr/bin:/bin"},
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.stdout == printed, done.stderr


CERTIFICATES = """
import requests, ssl
print(ssl.create_default_context(cafile=requests.certs.where()).cert_store_stats()["x509_ca"] > 50)
"""


def test_on_windows_where_requests_finds_its_certificates_too(windows_runtime: Runtime, wine: Wine) -> None:
    platform, minor = pymw_platforms.load("windows_intelx86"), library.RUNNING
    shutil.copytree(windows_runtime.folder, wine.c / "a runtime")
    prefix = runtime.prefix(wine.c / "a runtime", platform, minor)
    install(small_wheels.make(wine.c, "tool", files=FILES), platform.name, prefix)
    requirements.install(platform, minor, ["requests"], prefix, lambda step: None)
    done = wine.run(["C:\\a runtime\\Scripts\\tool.exe", "two words"])
    assert done.stdout.strip().lower().endswith("python.exe ['two words']"), done.stderr
    done = wine.run(["C:\\a runtime\\python.exe", "-c", CERTIFICATES])
    assert done.stdout.strip() == "True", done.stderr
