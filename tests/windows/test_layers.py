"""Layers on Windows: packages with their commands, under a worker that trusts no file of the server."""

from pathlib import Path

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from pymw.tasks.options import HERE
from pymw.tasks.task_keys import TaskKey
from pymw_packager.layers import targets
from pymw_packager.layers.plan import Environment, Plan
from pymw_packager.layers.planner import Planner
from pymw_packager.layers.wanted import Request
from pymw_packager.warn_once import WarnOnce
from pymw_server.embedded.volunteer import Volunteer
from pymw_worker import names

from tests.embedded.conftest import opened
from tests.layers import two_programs
from tests.layers.index import as_only_index, layers_of
from tests.support.packages import Packages, value_in
from tests.support.soak import only_soaking
from tests.support.wine import Wine
from tests.windows.debian_client import prefix_with_wine
from tests.windows.layer_jobs import PLATFORM, job_with
from tests.windows.volunteer import Windows

COMMAND = {
    "fitter/tool.py": "import fitter\ndef main(): print(fitter.VERSION)\n",
    "fitter-1.0.dist-info/entry_points.txt": "[console_scripts]\nfit = fitter.tool:main\n",
}


def norm():  # type: ignore[no-untyped-def]
    import sys

    import numpy

    return float(numpy.linalg.norm([3, 4])), numpy.__version__, ".layer" in sys.executable


@only_soaking("tests/layers has the same story on Linux")
def test_two_programs_share_a_client_that_is_killed_and_gets_an_altered_layer(
    boinc_client: None, wine: Wine, packages: Packages, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """BOINC's client for Windows is in no package index, so Debian's asks for Windows programs."""
    folder = wine.c / "BOINC"
    prefix = prefix_with_wine(wine, folder)
    with opened(tmp_path, packages, signed=True) as lab, lab.explaining():
        two_programs.add_python(lab, packages, PLATFORM.name)
        client = Volunteer(folder, lab.project.settings.url, lab.project.volunteer_key(), 2, prefix)
        config = folder / "cc_config.xml"
        options = f"<options><alt_platform>{PLATFORM.name}</alt_platform>"
        config.write_text(config.read_text().replace("<options>", options))
        lab.clients.append(client)
        client.start()
        two_programs.play(lab, PLATFORM.name, client, monkeypatch)


def test_a_layer_is_unpacked_once_and_again_if_the_server_has_changed_it(
    wine: Wine, windows_python: Path, packages: Packages, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    key = TaskKey(Ed25519PrivateKey.from_private_bytes(bytes([1]) * 32))
    windows = Windows(
        wine, windows_python, packages.get(PLATFORM.name, "none", trust=(key.public.hex(),)), key
    )
    windows.install_python(wine.c / "Python25")
    wheel = as_only_index(tmp_path, monkeypatch).add("fitter", files=COMMAND)
    job = job_with(Plan({PLATFORM.name: Environment(HERE, None, list(layers_of([wheel], PLATFORM)))}))

    def run() -> Path:
        assert windows.play_job("run", job) == {"exit": 0}, windows.stderr()
        assert value_in(windows.project / names.RESULT) == ("1.0", b"1.0")
        (windows.project / names.RESULT).unlink()
        windows.slot.rename(windows.slot.with_name(str(len(list(windows.slot.parent.iterdir())))))
        (compiled,) = windows.project.glob("*.layer*/lib/fitter/__pycache__/__init__.*.pyc")
        return compiled

    unpacked = run().stat().st_ctime_ns
    compiled = run()
    assert compiled.stat().st_ctime_ns == unpacked
    compiled.write_bytes(compiled.read_bytes().replace(b"1.0", b"bad"))
    run()


class TestRealPackages:
    pytestmark = only_soaking("packing a Python and numpy takes half a minute")

    @pytest.mark.python311(reason="this numpy has no wheels for the latest versions")
    def test_numpy_gets_a_whole_python_in_the_place_of_a_lean_one(
        self, wine: Wine, windows_python: Path, packages: Packages
    ) -> None:
        version = packages.get(PLATFORM.name, lean=True)
        target = targets.read(PLATFORM.name, *version.glob("*.exe"), *version.iterdir())
        # Later ones use `crealf`, which Wine lacks.
        plan = Planner(HERE, lambda: "", WarnOnce()).plan(Request(HERE, packages=("numpy==2.0.2",)), [target])
        windows = Windows(wine, windows_python, version)
        assert windows.play_job("run", job_with(plan, norm)) == {"exit": 0}, windows.stderr()
        assert value_in(windows.project / names.RESULT) == (5.0, "2.0.2", True)
