"""The command line of `pymw project`."""

from __future__ import annotations

import argparse
import os
from functools import partial
from importlib import import_module
from typing import Any

from pymw.terminal import typed
from pymw_packager.debian import named_mirror
from pymw_packager.user_path import user_path

DESCRIPTION = """\
Runs your own BOINC project from one directory, without a separate database or web server. Volunteers attach
their BOINC clients to it, and run the tasks of programs that use pymw.Master("boinc", project=DIR)."""

EXAMPLES = """\
examples:
  pymw project create lab --url http://192.0.2.7:8080/pymw/
      Create a project in the directory lab. Clients will reach this computer at that URL.
  pymw project serve lab --compute
      Serve the project until Ctrl-C, and let this computer run its tasks too.
  pymw project join-script lab --output join.sh
      Write a script with which any Linux computer joins, without root: `ssh desk7 sh < join.sh`.
  boinccmd --project_attach http://192.0.2.7:8080/pymw/ KEY
      On another computer: join the project, with the volunteers' key that `create` has printed.
  pymw project status lab
      Show the project's tasks, why they are waiting, and its computers."""

# What `pymw project COMMAND --help` says about each command.
_DESCRIPTIONS = {
    "create": """\
Creates a project with its settings and keys in a new directory, and prints how volunteers attach to it.
The project is closed unless you give --accounts: only computers with the volunteers' key can join.""",
    "serve": """\
Runs the project's server until Ctrl-C or SIGTERM. It builds the app versions (the files that clients download
to run tasks) in the background: for this computer's platform at once, and for another when the first computer
needs it. After an upgrade of PyMW, it builds them again. Your own build replaces only its platform.""",
    "join-script": """\
Writes a shell script that lends a computer to the project: run it with `ssh COMPUTER sh < join.sh`, or as a
batch job with `sbatch join.sh`. The computer needs Linux on x86-64 or 64-bit ARM, but no root, Python, BOINC
or Internet. `sh join.sh --help` shows how to lend less. The script contains the volunteers' key.""",
    "backup": """\
Writes the project into one file, even while the server is running. It verifies the copy before that replaces
an older file.
The file contains all of the project's keys, so keep it private.""",
    "restore": "Restores a project into a new directory, from a file that the command backup has written.",
    "redirect": """\
After a project has moved, runs a small server at its old URL that sends clients to the new one.""",
    "status": """\
Shows the tasks of each function, why tasks are waiting, the computers, and any problems.
It also shows where the processors' time went, and why a computer doesn't stay.""",
    "key": """\
Prints the owner's key, which submits tasks from other computers and opens the owner's web page. Keep it
secret: volunteers need only the key that --volunteers prints. With --new, it replaces a key instead, even
while the server is running. Attached computers and their tasks continue.""",
    "task-key": """\
Changes the key with which programs sign tasks, and prints how to build app versions that trust it.""",
    "add-version": "Adds app versions from outside DIR/apps. The server finds those in DIR/apps by itself.",
    "cancel": """\
Cancels jobs, which BOINC calls workunits. Clients stop them at their next request. A name that matches
nothing is reported on stderr, and is not an error. If one matches several things, nothing is cancelled.""",
    "accounts": "Lists the project's accounts, with their numbers, computers and credit.",
    "ban": """\
Stops sending tasks to an account or a computer. Its unfinished tasks go to others, and its results stay.""",
    "remove": """\
Deletes an account or a computer. A removed computer returns as a new one if its account still exists; to keep
it out, use `pymw project ban`. With --batch, it deletes the jobs of a program, including the values that its
run has not collected. They must have ended, or be cancelled.""",
    "systemd": "Prints a systemd unit that starts the project's server with these options at boot.",
}

_ALL_PROCESSORS = "all"

# The modules of the commands that are not in project_commands.py.
_MODULES = {
    **dict.fromkeys(("serve", "redirect", "systemd"), "project_serve"),
    **dict.fromkeys(("key", "task_key"), "project_keys"),
    "join_script": "project_join",
}


def add_to(commands: Any) -> None:
    """Add the command `project` to the subparsers of `pymw`."""
    project = commands.add_parser(
        "project",
        help="create, serve and manage your own BOINC project",
        description=DESCRIPTION,
        epilog=EXAMPLES,
    )
    actions = project.add_subparsers(metavar="COMMAND", required=True)
    _add_create(actions)
    _add_serve(actions)
    join = _command(actions, "join-script", "write a script with which computers join", "join_script")
    join.add_argument("--output", metavar="FILE", type=user_path, help="the file to write (default: stdout)")
    join.add_argument(
        "--shared-disk",
        action="store_true",
        help="also run calls that have shared_disk=True: under your account, and without a sandbox",
    )
    named_mirror.add_option(join.add_argument)
    _add_moves(actions)
    status = _command(actions, "status", "show the tasks, computers and problems", "status")
    status.add_argument(
        "--computers", action="store_true", help="list all computers, not only the 20 most recently seen"
    )
    status.add_argument("--json", action="store_true", help="print the status as JSON")
    _add_key(actions)
    task_key = _command(actions, "task-key", "change the key that signs tasks", "task_key")
    task_key.add_argument(
        "--key",
        metavar="FILE",
        type=user_path,
        help="the .pub file of the new key (default: create a new key)",
    )
    add = _command(actions, "add-version", "add app versions that pymw-package built", "add_version")
    add.add_argument(
        "versions",
        type=user_path,
        nargs="+",
        metavar="FOLDER",
        help="the directory of an app version, such as apps/pymw/1.00/windows_x86_64",
    )
    cancel = _command(actions, "cancel", "cancel jobs", "cancel")
    cancel.add_argument("names", metavar="NAME", nargs="*", help="a job, as the owner's page shows it")
    cancel.add_argument(
        "--batch",
        help="cancel all jobs of this program, as `pymw project status` shows it: sweep, or 'sweep #3f2a'",
    )
    _add_accounts(actions)
    text = "print a systemd unit that starts the server at boot"
    unit = _command(actions, "systemd", text, "systemd")
    _add_listening(unit)
    named_mirror.add_option(unit.add_argument)


def _add_key(actions: Any) -> None:
    key = _command(actions, "key", "print or replace one of the project's keys", "key")
    key.add_argument("--new", action="store_true", help="replace the key (default: the owner's)")
    which = key.add_mutually_exclusive_group()
    which.add_argument("--volunteers", action="store_true", help="the key with which volunteers attach")
    which.add_argument("--code-signing", action="store_true", help="the key that signs app versions")
    which.add_argument("--upload", action="store_true", help="the secret that certifies uploads")
    key.add_argument(
        "--lost",
        action="store_true",
        help="replace the code signing key without the old one; all volunteers must then attach again",
    )


def _add_create(actions: Any) -> None:
    create = _command(actions, "create", "create a project", "create")
    create.add_argument("--name", help="the name that clients show (default: the directory's name)")
    create.add_argument(
        "--url",
        help="the URL at which clients reach the project (default: http://ADDRESS:8080/pymw/, with this "
        "computer's IP address)",
    )
    create.add_argument("--description", default="", help="what the project is for; its web page shows this")
    signing = create.add_mutually_exclusive_group()
    signing.add_argument(
        "--key",
        metavar="FILE",
        type=user_path,
        help="sign tasks with an existing key: name the .pub file of `pymw keys create` (default: create a "
        "new key)",
    )
    signing.add_argument(
        "--unsigned",
        action="store_true",
        help="don't sign tasks; anyone who controls the server can then run code on volunteers' computers",
    )
    create.add_argument(
        "--accounts",
        action=argparse.BooleanOptionalAction,
        default=False,
        help="let anyone who reaches the server create an account, and get tasks with their data; browsers "
        "need that. A project without it is closed: computers attach only with a key that you give them, "
        "and the limits suffice for 512 processors behind one IP address",
    )


def _add_serve(actions: Any) -> None:
    server = _command(actions, "serve", "run the server until Ctrl-C", "serve")
    server.add_argument(
        "--compute",
        metavar="N",
        nargs="?",
        type=_processors,
        const=_ALL_PROCESSORS,
        help="let this computer run tasks, on N processors (default: all); this starts a private BOINC "
        "client, which needs no root",
    )
    _add_listening(server)
    server.add_argument(
        "--log",
        metavar="FILE",
        type=user_path,
        help="write the log to this file; a new one is started every day, and old ones are kept for 30 days",
    )
    named_mirror.add_option(server.add_argument)
    browsers = server.add_mutually_exclusive_group()
    browsers.add_argument(
        "--browser",
        action="store_true",
        help="build the app version for web browsers instead of the usual ones, and print the URL that "
        "volunteers open",
    )
    browsers.add_argument(
        "--no-browsers",
        dest="browsers",
        action="store_false",
        help="don't let web browsers run tasks",
    )
    builds = server.add_mutually_exclusive_group()
    builds.add_argument("--no-build", dest="build", action="store_false", help="don't build app versions")
    builds.add_argument(
        "--build-all",
        action="store_true",
        help="build the app versions for all usual platforms now, as for a project that will be offline",
    )
    server.add_argument(
        "--files",
        action="store_true",
        help="serve only downloads and uploads, to relieve the main server (see the setting files_url)",
    )


def _processors(text: str) -> int:
    """Read the N of --compute."""
    if text == _ALL_PROCESSORS:
        from pymw.interfaces import cores  # noqa: PLC0415  the other commands start faster without it

        return cores.usable()
    if not text.isdecimal() or int(text) < 1:
        remedy = "give a whole number from 1 up, or none to use all"
        if os.path.isdir(text):  # noqa: PTH112  Path's raises an error without permission
            remedy = f"put the directory first, as in `serve {typed(text)} --compute`"
        raise argparse.ArgumentTypeError(f"{text!r} is not a number of processors; {remedy}")
    return int(text)


def _add_accounts(actions: Any) -> None:
    accounts = _command(actions, "accounts", "list the accounts", "accounts")
    accounts.add_argument("--json", action="store_true", help="print the accounts as JSON")
    ban = _command(actions, "ban", "stop sending tasks to an account or a computer", "ban")
    ban.add_argument("--lift", action="store_true", help="lift the ban")
    remove = _command(actions, "remove", "remove an account, a computer, or a program's results", "remove")
    for parser in (ban, remove):
        target = parser.add_mutually_exclusive_group(required=parser is ban)
        target.add_argument(
            "--account",
            metavar="WHO",
            help="the account's e-mail address, number or name, as `pymw project accounts` lists them",
        )
        target.add_argument(
            "--computer",
            metavar="WHICH",
            help="the computer's number or name, as `pymw project status` lists it",
        )
        if parser is remove:
            target.add_argument(
                "--batch", help="the program, as `pymw project status` shows it: sweep, or 'sweep #3f2a'"
            )


def _add_listening(server: argparse.ArgumentParser) -> None:
    server.add_argument(
        "--host",
        help="listen at this IP address (default: the one in the URL; all addresses if the URL has a host "
        "name, another computer's address or another port)",
    )
    server.add_argument("--port", type=int, help="listen on this port (default: the one in the URL)")
    server.add_argument(
        "--certificate", metavar="FILE", type=user_path, help="serve https with this certificate chain"
    )
    server.add_argument("--key", metavar="FILE", type=user_path, help="the certificate's private key")


def _add_moves(actions: Any) -> None:
    backup = _command(actions, "backup", "write a backup of the project", "backup")
    backup.add_argument(
        "file",
        metavar="FILE",
        type=user_path,
        help="the tar archive to write; it is compressed if its name ends with .gz",
    )
    backup.add_argument(
        "--allow-damage", action="store_true", help="copy a damaged project too, but only into a new file"
    )
    restore = actions.add_parser(
        "restore", help="restore a project from a backup", description=_DESCRIPTIONS["restore"]
    )
    restore.add_argument("file", metavar="FILE", type=user_path, help="the backup file")
    restore.add_argument("folder", metavar="DIR", type=user_path, help="a new directory for the project")
    restore.add_argument(
        "--url", help="the URL at which clients will reach the project (default: the same as before)"
    )
    restore.add_argument(
        "--copy",
        action="store_true",
        help="make a second project beside the original, without its computers; needs --url",
    )
    restore.add_argument(
        "--allow-damage", action="store_true", help="restore a project that was damaged when it was copied"
    )
    restore.set_defaults(command=partial(_run, "restore"))
    redirect = actions.add_parser(
        "redirect",
        help="send clients from the project's old URL to its new one",
        description=_DESCRIPTIONS["redirect"],
    )
    redirect.add_argument("old", metavar="OLD_URL", help="the URL that clients attached to")
    redirect.add_argument("new", metavar="NEW_URL", help="the project's current URL")
    _add_listening(redirect)
    redirect.set_defaults(command=partial(_run, "redirect"))


def _command(actions: Any, name: str, text: str, function: str) -> argparse.ArgumentParser:
    parser: argparse.ArgumentParser = actions.add_parser(name, help=text, description=_DESCRIPTIONS[name])
    parser.add_argument("folder", metavar="DIR", type=user_path, help="the project's directory")
    parser.set_defaults(command=partial(_run, function))
    return parser


def _run(function: str, options: argparse.Namespace) -> int:
    # Imported late: the web server takes longer to load than the other commands take to run.
    module = _MODULES.get(function, "project_commands")
    status: int = getattr(import_module(f"pymw_server.cli.{module}"), function)(options)
    return status
