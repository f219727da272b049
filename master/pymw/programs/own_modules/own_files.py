"""Checks quickly, because each import asks, whether a module's file may belong to the program."""

import os

_STANDARD_LIBRARY = os.path.dirname(os.__file__) + os.sep  # noqa: PTH120  pathlib takes a while to import
_SITE_FOLDERS = tuple(f"{os.sep}{name}{os.sep}" for name in ("site-packages", "dist-packages"))
# cloudpickle, which every worker has, is imported by the code that asks: so it cannot be checked itself.
_OUR_PACKAGES = ("pymw.", "pymw_worker.", "pymw_packager.", "pymw_platforms.", "pymw_server.", "cloudpickle.")


def may_be_own(name: str, path: str) -> bool:
    """Return whether this module may belong to the program; module_origin.is_own has the exact answer."""
    if path.startswith(_STANDARD_LIBRARY) or f"{name}.".startswith(_OUR_PACKAGES):
        return False
    return not any(folder in path for folder in _SITE_FOLDERS)


def is_installed_library(name: str, path: str) -> bool:
    """Return whether this is the top-level module of a package in site-packages."""
    if "." in name or f"{name}.".startswith(_OUR_PACKAGES):
        return False
    return any(folder in path for folder in _SITE_FOLDERS)
