"""`pymw keys`: creates and shows the scientist's task keys."""

from __future__ import annotations

import argparse
import getpass
import os
import sys
from typing import Any

from pymw_packager import store_python
from pymw_packager.private_keys import PASSPHRASE
from pymw_packager.user_path import user_path

from pymw.errors import KeyFileError
from pymw.tasks import task_keys

DESCRIPTION = f"""\
Volunteers run only tasks that are signed with your task key. An embedded project already has its
own key; use this command for a stock BOINC server, or to keep the key off the server. Create the key once, on
your own computer, and give its public half (FILE.pub) to the --key option of pymw_setup or pymw-package.

The passphrase is read from the terminal, or from the environment variable {PASSPHRASE}."""


def add_to(commands: Any) -> None:
    """Add the command `keys` to the subparsers of `pymw`; each sets `command`, as the others do."""
    keys = commands.add_parser("keys", help="create and show keys that sign tasks", description=DESCRIPTION)
    actions = keys.add_subparsers(metavar="ACTION", required=True)
    create = actions.add_parser("create", help="create a key")
    create.add_argument("--passphrase", action="store_true", help="encrypt the key with a passphrase")
    create.set_defaults(command=_create)
    show = actions.add_parser("show", help="show a key's id and public half")
    show.set_defaults(command=_show)
    default = store_python.shown(task_keys.path_of())
    for action in (create, show):
        action.add_argument(
            "--file", metavar="FILE", type=user_path, help=f"the key's file (default: {default})"
        )
    actions.add_parser("list", help="list the keys").set_defaults(command=_list)


def _ask(prompt: str) -> str:
    if passphrase := os.environ.get(PASSPHRASE):
        return passphrase
    if not sys.stdin.isatty():
        raise KeyFileError(f"cannot ask for a passphrase without a terminal: set {PASSPHRASE}")
    return getpass.getpass(prompt)


def _create(options: argparse.Namespace) -> int:
    passphrase = ""
    if options.passphrase:
        passphrase = _ask("Passphrase: ")
        if not passphrase:
            raise KeyFileError("an empty passphrase does not protect the key: omit --passphrase")
        if PASSPHRASE not in os.environ and getpass.getpass("Repeat it: ") != passphrase:
            raise KeyFileError("the two passphrases differ")
    key = task_keys.create(options.file, passphrase)
    print(f"key     {key.id}")
    print(f"secret  {store_python.shown(key.path.with_suffix('.pem'))}  (keep a copy in a safe place)")
    print(f"public  {store_python.shown(key.path)}  (for pymw-package --key)")
    return 0


def _show(options: argparse.Namespace) -> int:
    key = task_keys.read_public(options.file or task_keys.path_of())
    print(f"key     {key.id}")
    print(key.line, end="")
    return 0


def _list(options: argparse.Namespace) -> int:
    for key in task_keys.all_public():
        print(f"{key.id}  {key.name}  {store_python.shown(key.path)}")
    return 0
