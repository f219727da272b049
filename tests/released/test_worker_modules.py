"""Stored bundles and values import the worker's modules by the paths that earlier releases had.

app_version_1.3.0.tar.xz is from commit 55ac0e7b, the last release whose worker had its modules at the top:
`pymw-package --platform x86_64-pc-linux-gnu --interpreter none --app-version 1.30`.
"""

import importlib
import re
import tarfile
import zipfile
from pathlib import Path

from pymw_worker import old_paths

HERE = Path(__file__).parent


def released_modules(release):
    """Return the source of each module at the top of a release's worker, by its import path."""
    with tarfile.open(HERE / f"app_version_{release}.tar.xz") as archive:
        (member,) = (member for member in archive if member.name.endswith(".zip"))
        with zipfile.ZipFile(archive.extractfile(member)) as worker:
            files = [file for file in map(Path, worker.namelist()) if file.match("pymw_worker/[a-z]*.py")]
            return {f"pymw_worker.{file.stem}": worker.read(file.as_posix()) for file in files}


def words(source):
    return set(re.findall(rb"\w+", source))


def test_each_path_of_a_released_worker_leads_to_the_module_that_is_most_like_the_released_one():
    released = released_modules("1.3.0")
    assert len(released) > 30
    todays = {path: words(Path(importlib.import_module(path).__file__).read_bytes()) for path in released}
    for path, source in released.items():
        old = words(source)
        likeness = {other: len(old & new) / len(old | new) for other, new in todays.items()}
        assert max(likeness, key=likeness.get) == path


def test_an_old_path_imports_the_moved_module_itself_and_no_copy():
    import pymw_worker.places
    from pymw_worker.files import redirection

    assert pymw_worker.places is redirection


def test_the_table_has_only_paths_that_a_release_had():
    names = "file_functions", "output_limits", "path_strings", "placed_files", "value_strings"
    only_in_bundles = {f"pymw_worker.{name}" for name in names} | {"pymw_parcels"}
    assert old_paths.MOVED.keys() - released_modules("1.3.0").keys() == only_in_bundles
