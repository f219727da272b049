"""Reads the settings of conda and mamba, from the same files and with the same priorities as they do.

See "Searching for .condarc" and "Conflict merging strategy" in conda's user guide.
"""

import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from pymw_packager import tools
from pymw_packager.errors import FormatError
from pymw_packager.files import read_text

_FINAL = re.compile(r"^(\w+)\s*:.*#!final\b", re.MULTILINE)  # with this, an administrator locks a setting


def settings() -> dict[str, Any]:
    """Return the settings. Later files override earlier ones, and the variable for a mirror overrides all.

    Raises:
        FormatError: a file is not YAML.
    """
    merged: dict[str, Any] = {}
    final: set[str] = set()
    # Not Path.is_file, which raises an error in a folder that only its owner may enter.
    for file in filter(os.path.isfile, _files()):
        text = read_text(file)
        for name, value in _parse(text, file).items():
            if name not in final:
                merged[name] = _merge(merged.get(name), value)
        final.update(_FINAL.findall(text))
    if alias := os.environ.get("CONDA_CHANNEL_ALIAS") or os.environ.get("MAMBA_CHANNEL_ALIAS"):
        return {"channel_alias": alias, "ssl_verify": merged.get("ssl_verify")}
    return merged


def folders_in(*variables: str) -> list[Path]:
    """Return the paths in those of these variables that are set."""
    return [Path(os.environ[name]) for name in variables if os.environ.get(name)]


def _files() -> Iterator[Path]:
    """Yield the search path, the lowest priority first."""
    home = Path.home()
    folders = [Path("/etc/conda"), Path("/var/lib/conda")]
    if os.name == "nt":
        folders = [Path(os.environ.get("PROGRAMDATA", "C:/ProgramData"), "conda")]
    # Only conda's own process has CONDA_ROOT. A shell knows that folder by the program ROOT/bin/conda.
    folders += folders_in("CONDA_ROOT") or [program.parent.parent for program in folders_in("CONDA_EXE")]
    folders += folders_in("MAMBA_ROOT_PREFIX")
    folders += [folder / "conda" for folder in folders_in("XDG_CONFIG_HOME")]
    # The activated environment need not be the program's, as in a venv or a notebook's kernel.
    folders += [home / ".config/conda", home / ".conda", home, Path(sys.prefix), *folders_in("CONDA_PREFIX")]
    for folder in folders:
        yield folder / ".condarc"
        if folder != home:
            yield folder / "condarc"
            yield from _yaml_files(folder / "condarc.d")
        yield folder / ".mambarc"
    for path in folders_in("CONDARC", "MAMBARC"):
        yield path
        yield from _yaml_files(path)


def _yaml_files(folder: Path) -> list[Path]:
    try:
        return sorted(path for path in folder.iterdir() if path.suffix in (".yml", ".yaml"))
    except OSError:
        return []


def _parse(text: str, file: Path) -> dict[str, Any]:
    yaml = tools.load("pyyaml", "yaml")
    try:
        return dict(yaml.safe_load(os.path.expandvars(text)) or {})
    except (yaml.YAMLError, TypeError, ValueError) as error:
        raise FormatError(f"{file} is not a valid file of conda's settings; correct it.") from error


def _merge(earlier: Any, later: Any) -> Any:
    """Return a setting that two files have. A list gets the later items first, and a map merges by key."""
    if isinstance(earlier, list) and isinstance(later, list):
        return later + [item for item in earlier if item not in later]
    if isinstance(earlier, dict) and isinstance(later, dict):
        return earlier | {key: _merge(earlier.get(key), value) for key, value in later.items()}
    is_empty = later is None and isinstance(earlier, list | dict)  # as "channels:" without items
    return earlier if is_empty else later
