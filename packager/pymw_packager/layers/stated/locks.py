"""Turns a pylock.toml into the lines of a requirements file."""

import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

# A condition of pylock.toml that is not about the platform.
_CHOICE = re.compile(r"""["']([\w.-]+)["']\s+(not\s+)?in\s+(extras|dependency_groups)""")


def of_pylock(lock: Mapping[str, Any], folder: Path) -> Iterator[str]:
    """Yield the packages of a pylock.toml (PEP 751), with its default groups and without extras."""

    def decided(choice: re.Match[str]) -> str:
        is_in = choice[3] != "extras" and choice[1] in lock.get("default-groups", ())
        return "os_name != ''" if is_in != bool(choice[2]) else "os_name == ''"  # markers have no `True`

    for package in lock["packages"]:
        place = package.get("directory") or package.get("archive") or package.get("vcs")
        line = f"{package['name']}=={package.get('version')}"
        if place and place.get("editable"):
            continue  # its modules are the user's own, and travel with the function
        if place:
            url = place.get("url") or (folder / place["path"]).resolve().as_uri()
            if "vcs" in package:
                url = f"{place['type']}+{url}@{place['commit-id']}"
            line = f"{package['name']} @ {url}" + _subdirectory(place.get("subdirectory"))
        marker = f" ; {_CHOICE.sub(decided, package['marker'])}" if "marker" in package else ""
        yield line + marker + _hashes(package)


def _hashes(package: Mapping[str, Any]) -> str:
    """Return pip's options for the hashes of a package's files."""
    files = [*package.get("wheels", ()), package.get("sdist", {}), package.get("archive", {})]
    hashes = [f"{kind}:{digits}" for file in files for kind, digits in file.get("hashes", {}).items()]
    return "".join(f" --hash={each}" for each in hashes if each.startswith(("sha256", "sha384", "sha512")))


def _subdirectory(path: str | None) -> str:
    return f"#subdirectory={path}" if path else ""
