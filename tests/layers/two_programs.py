"""Two programs with different Pythons and packages share one real client: a scenario for several systems."""

import glob
from collections.abc import Callable
from importlib import metadata
from pathlib import Path

import pymw
import pymw_platforms
import pytest
from pymw.boinc.remote import account_key
from pymw.tasks.options import HERE
from pymw_packager import task_keys
from pymw_packager.layers import pythons, store
from pymw_packager.progress import Progress
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.volunteer import Volunteer
from pymw_worker.layers import folders

from tests.embedded.conftest import Lab
from tests.layers.index import BALLAST, as_only_index, install
from tests.support.packages import Packages
from tests.support.waiting import wait_for

OTHER = "3.12" if HERE != "3.12" else "3.13"
SOON = 300.0
COMMAND = {
    "shared/tool.py": "import iniconfig\ndef main(): print(iniconfig.VERSION)\n",
    "shared-1.0.dist-info/entry_points.txt": "[console_scripts]\nshow = shared.tool:main\n",
}


def versions():  # type: ignore[no-untyped-def]
    import subprocess
    import sys

    import iniconfig

    printed = subprocess.check_output(["show"]).decode().strip()
    return iniconfig.VERSION, printed, "{}.{}".format(*sys.version_info[:2]), sys.platform


def add_python(lab: Lab, packages: Packages, platform: str) -> None:
    """Give a signed project an app version that has a Python."""
    trust = (task_keys.read_public(Layout(lab.project.folder).task_key.with_suffix(".pub")),)
    lab.project.add_version(packages.get(platform, trust=trust, version="2.00"))


def play(lab: Lab, platform: str, client: Volunteer, monkeypatch: pytest.MonkeyPatch) -> list[dict[str, str]]:
    """Run the programs on a client that has attached, and return the logs of their first tasks.

    The client is killed while it unpacks, and in the end one of its layers is altered, and is replaced.
    """
    own, downloads = metadata.version("iniconfig"), client.folder / "projects"
    monkeypatch.setattr(store, "folder", lambda: lab.folder / "cache")
    pythons.layer(pymw_platforms.load(platform), OTHER, Progress())  # while the real index is known
    index = as_only_index(lab.folder, monkeypatch)
    index.add("shared", files=BALLAST | COMMAND)
    for version in ("0.1", "99"):
        index.add("iniconfig", version, needs=["shared"])
    install(
        lab.folder / "site", index.add("iniconfig", own, needs=["shared"]), *index.folder.glob("shared/*.whl")
    )
    monkeypatch.syspath_prepend(lab.folder / "site")
    (lab.folder / "old.txt").write_text("iniconfig==0.1\n")
    monkeypatch.setenv(account_key.VARIABLE, lab.project.owner_key())
    wait_for(lambda: bool(lab.project.hosts()), "the client's first request", SOON, str)
    remote = pymw.BOINCInterface(lab.project.settings.url, key=Layout(lab.project.folder).task_key)
    with (
        pymw.Master("boinc", project=lab.project.folder) as first,
        pymw.Master(remote, environment=lab.folder / "old.txt", portable=True, python=OTHER) as second,
    ):
        futures = [first.submit(versions), second.submit(versions)]
        # The second program's Python is its first layer, and the only one that takes long to unpack. Any of
        # its files will do: the last ones are there for less than a tenth of a second.
        of_other = f"*.layer{OTHER.replace('.', '')}"
        unpacking = _matches(downloads, f"*/{of_other}.*{folders.TEMPORARY}/*")
        wait_for(lambda: bool(unpacking() or lab.project.hosts()[0].errors), "unpacking", SOON, str)
        client.kill()
        assert unpacking(), [future.state for future in futures]
        client.start()
        system = "win32" if platform.startswith("windows") else "linux"
        values = [future.result(SOON) for future in futures]
        assert values == [(own, own, HERE, system), ("0.1", "0.1", OTHER, system)]
        assert not _matches(downloads, f"*/*.layer*{folders.TEMPORARY}")()
        assert futures[0].log["packages"] == f"iniconfig=={own} shared==1.0"
        assert client.log().count("Finished download of large_") == 4  # a Python, `shared`, two versions

        (package,) = downloads.glob(f"*/*.layer*/lib/iniconfig-{own}.dist-info")
        (package.parent / "iniconfig/__init__.py").write_text("VERSION = 'altered'\n")
        archive = package.parents[1].with_suffix("")
        archive.write_bytes(archive.read_bytes()[::-1])
        assert first.submit(versions).result(SOON) == values[0]
        assert client.log().count(f"Finished download of {archive.name}") == 2
    return [future.log for future in futures]


def _matches(folder: Path, pattern: str) -> Callable[[], list[str]]:
    # Unlike Path.glob, this raises nothing if a folder is renamed meanwhile.
    return lambda: glob.glob(pattern, root_dir=folder)  # noqa: PTH207
