"""Real app versions, jobs for them, and their results: each package is built once per run of the tests."""

import hashlib
import pickle
import sys
from collections.abc import Callable
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from unittest import mock

import pymw_platforms
from pymw.programs import code_bundle
from pymw_packager import app_version, payload, worker_archive
from pymw_packager.app_version import Recipe
from pymw_packager.client_folder import Job
from pymw_packager.launcher_config import Prefer
from pymw_packager.progress import Progress
from pymw_worker import names
from pymw_worker.formats import log, outcome

from tests.support.once import once

VERSION = "1.04"
# Compressing a payload as pymw-package does takes half a minute of CPU time, longer than everything else.
LEVEL = 3
QUICK_PACKAGE = f"""
import sys
from pymw_packager import cli, payload
payload.LEVEL = {LEVEL}
sys.exit(cli.main())
"""  # the code of a pymw-package that makes larger payloads


def _compiled_worker(
    embedded: str = "{}.{}".format(*sys.version_info), network: bool = False, build=worker_archive.build
) -> tuple[str, bytes]:
    """Compile the worker even without an embedded Python, as in a usual app version: tasks start sooner."""
    return build(embedded, network)


def earlier_release() -> AbstractContextManager[object]:
    """App versions that are built in this block have a worker that differs from today's."""

    def sources(package: str, todays=worker_archive.sources) -> dict[str, bytes]:
        return {**todays(package), f"{package}/since_removed.py": b""}

    return mock.patch.object(worker_archive, "sources", sources)


@dataclass(frozen=True)
class Packages:
    """Builds app versions into a folder that all processes of a run share, each kind once."""

    folder: Path

    def get(
        self,
        platform: str,
        interpreter: str = "auto",
        prefer: Prefer = "system",
        trust: tuple[str, ...] = (),
        lean: bool = False,
        runtime: str = "",
        version: str = VERSION,
        runtime_packages: tuple[str, ...] = (),
        requirements: tuple[str, ...] = (),
    ) -> Path:
        """Return the folder of an app version; the arguments are those of pymw-package."""
        recipe = Recipe(
            platform=pymw_platforms.load(platform),
            version=version,
            interpreter=interpreter,
            prefer=prefer,
            trust=trust,
            lean=lean,
            runtime=runtime,
            runtime_packages=runtime_packages,
            requirements=requirements,
        )

        def build(folder: Path) -> Path:
            with (
                mock.patch.object(payload, "LEVEL", LEVEL),
                mock.patch.object(worker_archive, "build", _compiled_worker),
            ):
                return app_version.build(recipe, folder, Progress()).folder

        return once(self.folder / hashlib.sha256(repr(recipe).encode()).hexdigest()[:16], build)


def job_of(function: Callable[..., Any], *args: Any) -> Job:
    """Return the job that calls the function, as source, so that it runs in any Python of a volunteer."""
    bundle = code_bundle.from_source(function)
    inputs = {names.BUNDLE: bundle.data, names.ARGUMENTS: bundle.arguments("test", args)}
    return Job(inputs, (names.RESULT, names.LOG), f"--python {bundle.python}")


def value_in(result: Path) -> Any:
    """Return the value in a result file."""
    what = outcome.read(str(result))
    assert what.status == outcome.VALUE, f"{what.status}: {what.type}: {what.message}"
    return pickle.loads(what.value_bytes)


def log_facts(path: Path) -> dict[str, str]:
    """Return the facts in a log file."""
    return dict(log.read(str(path)).facts)
