"""Builds app versions as pymw-package does, and prints what a volunteer downloads.

python benchmarks/payload_sizes.py      (the goals are for Python 3.11; exit status 1 if one is missed)
"""

import sys
import tempfile
from pathlib import Path

from pymw_packager import app_version
from pymw_packager.app_version import Recipe
from pymw_packager.progress import Progress
from pymw_platforms import load

# Platform, whether its Python is lean, and the most bytes that its payload should have.
PAYLOADS = [
    ("windows_intelx86", False, 5_200_000),
    ("windows_intelx86", True, 3_000_000),
    ("windows_x86_64", False, 8_000_000),
    ("x86_64-pc-linux-gnu", False, 8_000_000),
    ("aarch64-unknown-linux-gnu", False, 8_000_000),
    ("x86_64-apple-darwin", False, 8_000_000),
    ("arm64-apple-darwin", False, 8_000_000),
]


def main() -> int:
    """Print each line when it is known."""
    print(f"{'':27}{'Python':>8}{'payload':>12}{'goal':>12}{'download':>12}")
    missed = False
    for platform, lean, goal in PAYLOADS:
        recipe = Recipe(platform=load(platform), version="1.00", lean=lean)
        with tempfile.TemporaryDirectory() as folder:
            built = app_version.build(recipe, Path(folder), Progress())
        (size,) = (file.size for file in built.files if file.name.endswith(".tar.zst"))
        name, limit = f"{platform} --lean" if lean else platform, f"{goal:,}" if goal else ""
        print(f"{name:27}{built.python:>8}{size:>12,}{limit:>12}{built.download:>12,}", flush=True)
        missed |= goal is not None and size > goal
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
