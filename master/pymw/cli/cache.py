"""`pymw cache`: shows and clears the downloads, layers and builds that this computer keeps."""

from __future__ import annotations

import argparse
from typing import Any

from pymw_packager import cache, store_python
from pymw_packager.command import OK
from pymw_packager.sizes import size

from pymw.errors import PyMWError

DESCRIPTION = """\
Shows how much disk space PyMW's cache takes. The cache holds downloads, layers (archives of the packages that
tasks need) and parts of app versions, so that the next program or build is faster. PyMW downloads or builds
them again when it needs them. Don't clear the cache while a program or a build is running."""

_CONTENTS = {
    "published": "lists of what volunteers can read, and the guessed files that you have allowed",
    "layers": "packages and Pythons for tasks; removed two weeks after their last use",
    "wheels": "downloads from the package index",
    "conda": "downloads from conda-forge",
    "debs": "downloads from Debian",
    "apt": "Debian's lists of packages",
    "boinc": "BOINC's client for `serve --compute`, where it is not installed",
    "sources": "source code for the wasi runtime",
    "pythons": "Pythons that builds run",
    "tools": "programs that builds run",
    "zig": "compiled C libraries",
    cache.BUILT: "payloads, runtimes and other built files",
}


def add_to(commands: Any) -> None:
    """Add the command `cache` to the subparsers of `pymw`."""
    parser = commands.add_parser("cache", help="show or clear PyMW's cache", description=DESCRIPTION)
    parser.set_defaults(command=_show)
    actions = parser.add_subparsers(metavar="ACTION")
    actions.add_parser("dir", help="print the cache's directory").set_defaults(command=_directory)
    clear = actions.add_parser("clear", help="remove everything in the cache, or some kinds of files")
    clear.add_argument(
        "kinds",
        metavar="KIND",
        nargs="*",
        help="a kind that `pymw cache` lists, such as layers (default: all kinds)",
    )
    clear.set_defaults(command=_clear)


def _show(options: argparse.Namespace) -> int:
    sizes = {kind: cache.size(kind) for kind in cache.kinds()}
    print(f"{size(sum(sizes.values()))} in {store_python.shown(cache.root())}")
    for kind, nbytes in sizes.items():
        print(f"{size(nbytes):>9}  {kind:8} {_CONTENTS.get(kind, '')}".rstrip())
    return OK


def _directory(options: argparse.Namespace) -> int:
    print(store_python.shown(cache.root()))
    return OK


def _clear(options: argparse.Namespace) -> int:
    present = cache.kinds()
    for kind in options.kinds:
        if kind not in present and kind not in _CONTENTS:
            raise PyMWError(f"the cache has no {kind!r}: choose among {', '.join(_CONTENTS)}")
    freed = 0
    for kind in present:
        if kind in options.kinds or not options.kinds:
            freed += cache.size(kind)
            cache.clear(kind)
    print(f"removed {size(freed)} from {store_python.shown(cache.root())}")
    return OK
