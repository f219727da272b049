"""`pymw account`: stores the account keys that programs need to submit to projects by URL."""

from __future__ import annotations

import argparse
import getpass
import sys
from typing import Any

from pymw_packager import store_python

from pymw.errors import KeyFileError

DESCRIPTION = """\
A program that names a project by its URL, as in project="https://project.example/", needs your account key
for that project. `pymw account add` asks for the key, or reads it from a pipe, and saves it on this computer.
You cannot pass the key as an argument, because other users of this computer could see it there."""


def add_to(commands: Any) -> None:
    """Add the command `account` to the subparsers of `pymw`; each sets `command`, as the others do."""
    account = commands.add_parser(
        "account",
        help="manage the account keys for projects on other computers",
        description=DESCRIPTION,
    )
    actions = account.add_subparsers(metavar="ACTION", required=True)
    add = actions.add_parser("add", help="check a key with its project, and save it")
    add.set_defaults(command=_add)
    remove = actions.add_parser("remove", help="remove a key from this computer")
    remove.set_defaults(command=_remove)
    for action in (add, remove):
        action.add_argument("url", metavar="URL", help="the project's URL, as your programs name it")


def _add(options: argparse.Namespace) -> int:
    # Connecting to a project needs many imports that the other commands do not.
    from pymw.boinc.remote.account_key import AccountKey, save_key, where_to_get  # noqa: PLC0415
    from pymw.boinc.remote.backend import check_account, is_embedded, read_facts  # noqa: PLC0415
    from pymw.boinc.remote.http import HttpClient  # noqa: PLC0415

    with HttpClient(options.url) as http:
        source = where_to_get(is_embedded(read_facts(http)))
        if sys.stdin.isatty():
            print(f"{source[0].upper()}{source[1:]}.", file=sys.stderr)
            text = getpass.getpass(f"Account key for {http.url}: ")
        else:
            text = sys.stdin.readline()
        try:
            key = AccountKey(text)
        except KeyFileError as error:
            raise KeyFileError(f"{error}: {source}") from error
        check_account(http, key)
    print(f"saved in {store_python.shown(save_key(http.url, key))}")
    return 0


def _remove(options: argparse.Namespace) -> int:
    from pymw.boinc.remote.account_key import key_path  # noqa: PLC0415
    from pymw.boinc.remote.http import HttpClient  # noqa: PLC0415

    path = key_path(HttpClient(options.url).url)
    shown = store_python.shown(path)
    try:
        path.unlink()
    except FileNotFoundError as error:
        raise KeyFileError(f"{shown} contains no account key") from error
    print(f"removed {shown}")
    return 0
