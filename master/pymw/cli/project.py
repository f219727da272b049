"""The command line of `pymw project`."""

from __future__ import annotations

import argparse
from functools import partial
from importlib import import_module
from typing import Any

from pymw_packager.user_path import user_path

DESCRIPTION = """\
Your own BOINC project, in one folder and one process. BOINC clients attach to it and run the tasks of
programs that use the interface "boinc" with this folder."""

EXAMPLES = """\
examples:
  pymw project create lab --url http://192.0.2.7:8080/pymw/
      Create the project. The URL is where clients will reach this machine.
  pymw project serve lab
      Serve it, until Ctrl-C; at first it builds what clients download. Then, on another computer:
      boinccmd --project_attach http://192.0.2.7:8080/pymw/ KEY
  pymw project status lab
      Show its workunits, results and computers."""


def add_to(commands: Any) -> None:
    """Add the command `project` to the subparsers of `pymw`."""
    project = commands.add_parser(
        "project", help="run a BOINC project", description=DESCRIPTION, epilog=EXAMPLES
    )
    actions = project.add_subparsers(metavar="COMMAND", required=True)
    create = _command(actions, "create", "create a project", "create")
    create.add_argument("--name", help="the name that clients show (default: the folder's name)")
    create.add_argument("--url", help="where clients reach it (default: this computer, port 8080)")
    create.add_argument("--description", default="", help="what the work is for, as its web pages say it")
    signing = create.add_mutually_exclusive_group()
    signing.add_argument(
        "--key",
        metavar="FILE",
        type=user_path,
        help="public key that signs its tasks (default: a new key)",
    )
    signing.add_argument("--unsigned", action="store_true", help="volunteers also run unsigned tasks")
    create.add_argument("--no-accounts", action="store_true", help="only the owner's key attaches")
    _add_serve(actions)
    _add_moves(actions)
    status = _command(actions, "status", "show its workunits, results and computers", "status")
    status.add_argument("--computers", action="store_true", help="list all computers, not only the last 20")
    status.add_argument("--json", action="store_true", help="print it as JSON")
    key = _command(actions, "key", "print your account key, or the volunteers' key", "key")
    which = key.add_mutually_exclusive_group()
    which.add_argument("--volunteers", action="store_true", help="the key with which volunteers attach")
    which.add_argument("--new", action="store_true", help="replace your own key first")
    task_key = _command(actions, "task-key", "change the key that signs its tasks", "task_key")
    task_key.add_argument("--key", metavar="FILE", type=user_path, help="public half (default: a new key)")
    add = _command(actions, "add-version", "add app versions that pymw-package built", "add_version")
    add.add_argument("versions", type=user_path, nargs="+", metavar="FOLDER", help="…/pymw/VERSION/PLATFORM")
    cancel = _command(actions, "cancel", "cancel workunits", "cancel")
    cancel.add_argument("names", metavar="NAME", nargs="*", help="name of a workunit")
    cancel.add_argument("--batch", help="all workunits of this batch")
    accounts = _command(actions, "accounts", "list the accounts", "accounts")
    accounts.add_argument("--json", action="store_true", help="print them as JSON")
    ban = _command(actions, "ban", "stop sending work to an account or a computer", "ban")
    ban.add_argument("--lift", action="store_true", help="lift the ban")
    remove = _command(actions, "remove", "remove an account or a computer", "remove")
    for parser in (ban, remove):
        target = parser.add_mutually_exclusive_group(required=True)
        target.add_argument(
            "--account", metavar="WHO", help="e-mail address or number, as `accounts` lists them"
        )
        target.add_argument("--computer", metavar="N", type=int, help="number, as `status` lists them")
    text = "print a systemd unit that starts its server at boot"
    _add_listening(_command(actions, "systemd", text, "systemd"))


def _add_serve(actions: Any) -> None:
    server = _command(actions, "serve", "serve it until Ctrl-C", "serve")
    _add_listening(server)
    server.add_argument(
        "--log",
        metavar="FILE",
        type=user_path,
        help="write the log to this file; one file per day is kept for 30 days",
    )
    browsers = server.add_mutually_exclusive_group()
    browsers.add_argument(
        "--browser", action="store_true", help="build only what web browsers need, and print their address"
    )
    browsers.add_argument(
        "--no-browsers",
        dest="browsers",
        action="store_false",
        help="don't let web browsers run tasks",
    )
    server.add_argument("--no-build", dest="build", action="store_false", help="don't build app versions")
    server.add_argument(
        "--files", action="store_true", help="serve only its files, in addition to another `serve`"
    )


def _add_listening(server: argparse.ArgumentParser) -> None:
    server.add_argument("--host", help="listen at this address (default: that of the project's URL)")
    server.add_argument(
        "--port", type=int, help="listen on this port (default: the port of the project's URL)"
    )
    server.add_argument("--certificate", metavar="FILE", type=user_path, help="certificate chain, for https")
    server.add_argument("--key", metavar="FILE", type=user_path, help="its private key")


def _add_moves(actions: Any) -> None:
    backup = _command(actions, "backup", "write a backup; the server may keep running", "backup")
    backup.add_argument("file", metavar="FILE", type=user_path, help="tar archive to write; .tar.gz: smaller")
    restore = actions.add_parser("restore", help="restore a project from a backup")
    restore.add_argument("file", metavar="FILE", type=user_path, help="a file from `backup`")
    restore.add_argument("folder", metavar="DIR", type=user_path, help="the project, a new folder")
    restore.add_argument("--url", help="where clients will reach it (default: as before)")
    restore.add_argument("--copy", action="store_true", help="the original project keeps running")
    restore.set_defaults(command=partial(_run, "restore"))
    redirect = actions.add_parser("redirect", help="send clients from an earlier URL to the project")
    redirect.add_argument("old", metavar="OLD_URL", help="the URL that clients attached to")
    redirect.add_argument("new", metavar="NEW_URL", help="the project's current URL")
    _add_listening(redirect)
    redirect.set_defaults(command=partial(_run, "redirect"))


def _command(actions: Any, name: str, text: str, function: str) -> argparse.ArgumentParser:
    parser: argparse.ArgumentParser = actions.add_parser(name, help=text)
    parser.add_argument("folder", metavar="DIR", type=user_path, help="the project")
    parser.set_defaults(command=partial(_run, function))
    return parser


def _run(function: str, options: argparse.Namespace) -> int:
    # Imported late: the web server takes longer to load than the other commands take to run.
    module = "project_serve" if function in ("serve", "redirect", "systemd") else "project_commands"
    status: int = getattr(import_module(f"pymw.cli.{module}"), function)(options)
    return status
