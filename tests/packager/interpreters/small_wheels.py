"""Makes wheels and projects that hold next to nothing, so that pip can install them without a network."""

import tarfile
import tempfile
import zipfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import pymw_platforms
from pymw_packager.interpreters import library, requirements
from pymw_packager.interpreters.runtime import Prefix


def installed(folder: Path, name: str, *wanted: str) -> set[str]:
    """Install packages for a platform below a folder, and return the names of what they consist of."""
    platform = pymw_platforms.load(name)
    packages = folder / name / "site-packages"
    prefix = Prefix(folder / name, packages, folder / name / platform.python)
    requirements.install(platform, f"{library.RUNNING}.9", wanted, prefix, lambda step: None)
    return {path.name for path in packages.glob("*") if not path.name.endswith(".dist-info")}


def make(
    folder: Path,
    name: str,
    version: str = "1.0",
    *,
    needs: Sequence[str] = (),
    python: str = ">=3",
    tag: str = "py3-none-any",
    files: Mapping[str, str | bytes] | None = None,
    about: Sequence[str] = (),
) -> Path:
    """Write a wheel of a project and return its path.

    Args:
        folder: where pip shall find it.
        name: the project's, and its package's.
        version: the project's.
        needs: its requirements, with markers.
        python: the versions of Python that it supports.
        tag: of Python, ABI and platform.
        files: more than an empty package: path -> text.
        about: more lines of its METADATA.
    """
    notes = f"{name}-{version}.dist-info"
    members = {
        f"{name}/__init__.py": "",
        **(files or {}),
        f"{notes}/METADATA": "".join(
            f"{line}\n"
            for line in [
                "Metadata-Version: 2.1",
                f"Name: {name}",
                f"Version: {version}",
                f"Requires-Python: {python}",
                *(f"Requires-Dist: {need}" for need in needs),
                *about,
            ]
        ),
        f"{notes}/WHEEL": f"Wheel-Version: 1.0\nGenerator: tests\nRoot-Is-Purelib: true\nTag: {tag}\n",
    }
    # Without quotes around names with a comma, as some tools write it.
    record = "".join(f"{member},,\n" for member in [*members, f"{notes}/RECORD"])
    wheel = folder / f"{name}-{version}-{tag}.whl"
    folder.mkdir(exist_ok=True)
    with zipfile.ZipFile(wheel, "w") as archive:
        for member, text in {**members, f"{notes}/RECORD": record}.items():
            archive.writestr(member, text)
    return wheel


# Hands out a wheel that is there already, so that pip needs nothing to build it.
_BACKEND = """\
import pathlib, shutil

def build_wheel(folder, config_settings=None, metadata_directory=None):
    (wheel,) = pathlib.Path("ready").glob("*.whl")
    shutil.copy(wheel, folder)
    return wheel.name
"""


def make_project(folder: Path, name: str, **wheel: Any) -> Path:
    """Write the sources of a project into a new folder and return it. wheel: as `make` has it."""
    folder.mkdir(parents=True)
    make(folder / "ready", name, **wheel)
    (folder / "backend.py").write_text(_BACKEND, encoding="utf-8")
    (folder / "pyproject.toml").write_text(
        '[build-system]\nrequires = []\nbuild-backend = "backend"\nbackend-path = ["."]\n', encoding="utf-8"
    )
    return folder


def make_sdist(folder: Path, name: str, **wheel: Any) -> Path:
    """Write a project's archive of sources, as an index has it, and return its path."""
    with tempfile.TemporaryDirectory() as work:
        project = make_project(Path(work, f"{name}-1.0"), name, **wheel)
        (project / "PKG-INFO").write_text(f"Metadata-Version: 2.1\nName: {name}\nVersion: 1.0\n")
        archive = folder / f"{name}-1.0.tar.gz"
        with tarfile.open(archive, "w:gz") as tar:
            tar.add(project, project.name)
    return archive
