"""Builds app versions as pymw-package does, and prints what a volunteer downloads.

python -m benchmarks.payload_sizes [PLATFORM ...]      (default: the three first platforms)
"""

import sys
import tempfile
from pathlib import Path

from pymw_packager import app_version
from pymw_packager.app_version import AppVersion, Recipe
from pymw_packager.progress import Progress
from pymw_platforms import load

from benchmarks.tables import print_head, print_row

FIRST_PLATFORMS = ("windows_intelx86", "i686-pc-linux-gnu", "i686-apple-darwin")


def build(platform: str, lean: bool) -> AppVersion:
    """Return the description of an app version, and discard its files."""
    recipe = Recipe(platform=load(platform), version="1.00", lean=lean)
    with tempfile.TemporaryDirectory() as folder:
        return app_version.build(recipe, Path(folder), Progress())


def main() -> None:
    """Print a row for each platform."""
    print_head("platform", "embedded Python", "download", "with `--lean`")
    for platform in sys.argv[1:] or FIRST_PLATFORMS:
        usual = build(platform, lean=False)
        lean = build(platform, lean=True) if usual.python else usual
        sizes = [f"{built.download / 1e6:.1f} MB" for built in (usual, lean)]
        print_row(f"`{platform}`", usual.python or "none", *sizes)


if __name__ == "__main__":
    main()
