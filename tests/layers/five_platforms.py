"""A program that makes real layers for the five usual platforms. It runs on Linux and on Windows.

    python five_platforms.py FOLDER

FOLDER becomes the cache of layers. Its file layers.json lists the layers by kind and platform.
"""

import json
import sys
from pathlib import Path

from pymw_packager.layers import store
from pymw_packager.layers.planner import Planner
from pymw_packager.layers.targets import Target
from pymw_packager.layers.wanted import Request
from pymw_packager.warn_once import WarnOnce

PLATFORMS = (
    "x86_64-pc-linux-gnu",
    "aarch64-unknown-linux-gnu",
    "windows_x86_64",
    "x86_64-apple-darwin",
    "arm64-apple-darwin",
)


def main(folder: Path) -> None:
    store.folder = lambda: folder
    folder.mkdir()
    stated = folder / "environment.yml"
    stated.write_text("dependencies: [zlib, markupsafe]\n", "utf-8")
    minor = "{}.{}".format(*sys.version_info)
    requests = {
        "wheels": Request(minor, frozenset(["markupsafe"])),
        "conda": Request(minor, environment=str(stated)),
    }
    targets = [Target(name, f"{minor}.1", takes_layers=True) for name in PLATFORMS]
    layers = {}
    for kind, request in requests.items():
        plan = Planner(minor, str, WarnOnce()).plan(request, targets)
        layers[kind] = {name: each.all_layers for name, each in plan.platforms.items()}
    (folder / "layers.json").write_text(json.dumps(layers), "utf-8")


if __name__ == "__main__":
    main(Path(sys.argv[1]).absolute())
