"""Jobs with layers for Windows."""

import dataclasses
from collections.abc import Callable

import pymw_platforms
from pymw.programs import code_bundle
from pymw_packager.client_folder import Job
from pymw_packager.layers.plan import Plan
from pymw_worker import names
from pymw_worker.formats import bundle

PLATFORM = pymw_platforms.load("windows_intelx86")


def fit():  # type: ignore[no-untyped-def]
    import subprocess

    return __import__("".join(["fit", "ter"])).VERSION, subprocess.check_output(["fit"]).strip()


def job_with(plan: Plan, function: Callable[[], object] = fit) -> Job:
    """Return the job that calls a function in these layers."""
    code = code_bundle.from_source(function)
    data = plan.added_to(code.data, {})
    code = dataclasses.replace(code, data=data, digest=bundle.read(data).digest)
    inputs = {names.BUNDLE: data, names.ARGUMENTS: code.arguments("test")}
    inputs |= {layer.name: layer.path.read_bytes() for layer in plan.users}
    return Job(inputs, (names.RESULT, names.LOG), f"--python {plan.launchers_python(code.python)}")
