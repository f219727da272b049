"""Gives one job different layers on different platforms, as "variants" (BOINC's sched/buda.cpp).

BOINC made variants for Docker applications, but its scheduler uses them for any workunit that names a folder
of buda_apps/: it chooses one that fits the computer, and adds that variant's files to the workunit. A variant
fits by its type of processor and its plan class, so each app version has a second class that recognizes its
platform.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path

from pymw_packager.names import APP

from pymw.boinc.protocol.backend import Job
from pymw.boinc.protocol.jobs import STICKY
from pymw.boinc.protocol.markup import block, element
from pymw.errors import ProjectError

FOLDER = "buda_apps"
PREFIX = f"{APP}_layers_"
# The scheduler appends a variant to a workunit's XML without checking that both fit into its 64 kB.
_LONGEST = 40_000
# Plan classes can't ask for a system's name, only for its version: "Debian 12 [6.1.0|libc 2.36]", with
# musl "Alpine Linux v3.19 [6.6.1-0-lts]", "Core x64 Edition, (10.00.22631.00)", or "23.1.0" on a Mac.
_SYSTEMS = {
    "linux": "[|[](libc )?[0-9]+[.][0-9]",
    "windows": "[(][0-9]{2}([.][0-9]+){3}[)]",
    "darwin": "^[0-9]+[.][0-9]+[.][0-9]+$",
}
# The scheduler takes both for the same, unknown type of processor.
_FEATURES = {"i686-pc-linux-gnu": "fpu", "aarch64-unknown-linux-gnu": "asimd"}


@dataclass(frozen=True)
class StagedFile:
    """A file in the download folder: name, URL, size in bytes, and MD5."""

    name: str
    url: str
    nbytes: int
    md5: str


def are_read_by(scheduler: Path) -> bool:
    """Return whether a scheduler knows variants, and finds new ones: with FastCGI it reads them only once."""
    try:
        program = scheduler.read_bytes()
    except OSError:
        return False
    return b"variant.json" in program and b"FCGI_Accept" not in program


def plan_class(platform: str, of_version: str) -> str:
    """Return the plan class of the variants for an app version, given that version's own."""
    return f"{of_version or APP}_on_{platform}"


def conditions(platform: str) -> dict[str, str]:
    """Return the entries of plan_class_spec.xml that, with the type of processor, recognize a platform."""
    (pattern,) = (pattern for system, pattern in _SYSTEMS.items() if system in platform)
    return {"os_regex": pattern} | ({"cpu_feature": _FEATURES[platform]} if platform in _FEATURES else {})


def folder_for(
    job: Job, staged: Mapping[str, StagedFile], versions: Iterable[tuple[str, str]]
) -> tuple[str, dict[str, str]]:
    """Return the name of the folder that describes a job's layers, and the texts of its files by their paths.

    Args:
        job: with layers, or for only some platforms.
        staged: its layers, by name.
        versions: the platform and plan class of each app version.

    Raises:
        ProjectError: the job has too many layers.
    """
    texts = {}
    for platform, of_version in sorted(versions):
        if platform in job.platforms:
            name = plan_class(platform, of_version)
            cpu_type = "intel" if "x86_64" in platform else "arm" if "arm" in platform else "other"
            variant = {"cpu_type": cpu_type, "plan_class": name, **_inputs(job, staged, platform)}
            texts[f"{name}/variant.json"] = json.dumps(variant)
    name = PREFIX + hashlib.sha256(json.dumps(texts).encode()).hexdigest()[:24]
    # The scheduler needs only the name; BOINC's page buda.php reads the rest.
    about = {"name": name, "long_name": "Packages of PyMW's tasks", "user_id": 0}
    return name, {**texts, "desc.json": json.dumps(about)}


def _inputs(job: Job, staged: Mapping[str, StagedFile], platform: str) -> dict[str, str]:
    """Return the XML that the scheduler adds to the workunit for a platform."""
    infos = references = ""
    layers = [layer for layer in job.layers if platform in layer.platforms]
    for layer in layers:
        file = staged[layer.file]
        facts = {"name": file.name, "url": file.url, "md5_cksum": file.md5, "nbytes": file.nbytes}
        infos += block("file_info", *(element(tag, value) for tag, value in facts.items()), STICKY)
        references += block(
            "file_ref", element("file_name", file.name), element("open_name", layer.logical_name)
        )
    if len(infos + references) > _LONGEST:
        raise ProjectError(
            f"the task has {len(layers)} layers, too many for BOINC's scheduler: build some of its packages "
            "in, with pymw_setup --upgrade --package"
        )
    return {"file_infos": infos, "file_refs": references}
