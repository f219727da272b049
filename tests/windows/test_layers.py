"""Layers on Windows: packages with their commands, under a worker that trusts no file of the server."""

import dataclasses
from pathlib import Path

import pymw_platforms
import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from pymw.programs import code_bundle
from pymw.programs.task_keys import TaskKey
from pymw.tasks.options import HERE
from pymw_packager.client_folder import Job
from pymw_packager.layers import archives
from pymw_packager.layers.plan import Environment, Plan
from pymw_worker import bundle, names

from tests.bench.packages import Packages, value_in
from tests.bench.wine import Wine
from tests.layers.index import as_only_index
from tests.windows.volunteer import Windows

PLATFORM = pymw_platforms.load("windows_intelx86")
COMMAND = {
    "fitter/tool.py": "import fitter\ndef main(): print(fitter.VERSION)\n",
    "fitter-1.0.dist-info/entry_points.txt": "[console_scripts]\nfit = fitter.tool:main\n",
}


def fit():  # type: ignore[no-untyped-def]
    import subprocess

    return __import__("".join(["fit", "ter"])).VERSION, subprocess.check_output(["fit"]).strip()


def job_with(plan: Plan) -> Job:
    """Return the job that calls `fit` in these layers."""
    code = code_bundle.from_source(fit)
    data = plan.added_to(code.data, {})
    code = dataclasses.replace(code, data=data, digest=bundle.read(data).digest)
    inputs = {names.BUNDLE: data, names.ARGUMENTS: code.arguments("test")}
    inputs |= {layer.name: layer.path.read_bytes() for layer in plan.users}
    return Job(inputs, (names.RESULT, names.LOG), f"--python {plan.launchers_python(code.python)}")


def test_a_layer_is_unpacked_once_and_again_if_the_server_has_changed_it(
    wine: Wine, windows_python: Path, packages: Packages, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    key = TaskKey(Ed25519PrivateKey.from_private_bytes(bytes([1]) * 32))
    windows = Windows(
        wine, windows_python, packages.get(PLATFORM.name, "none", trust=(key.public.hex(),)), key
    )
    windows.install_python(wine.c / "Python25")
    wheel = as_only_index(tmp_path, monkeypatch).add("fitter", files=COMMAND)
    job = job_with(
        Plan({PLATFORM.name: Environment(HERE, None, list(archives.of_wheels([wheel], PLATFORM, print)))})
    )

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
