"""The commands of `pymw project`. Each returns the exit status, and may raise ProjectError."""

from __future__ import annotations

import argparse
import dataclasses
import json
import socket
import sys
from pathlib import Path

from pymw.errors import ProjectError
from pymw.terminal import typed
from pymw_packager.command import OK, complain
from pymw_packager.plurals import counted

from pymw_server.cli import attaching
from pymw_server.embedded import backup as backups
from pymw_server.embedded.administration import Administration
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project, existing_project
from pymw_server.embedded.settings import limits_for

_KEPT_DAYS = 365  # in new projects; earlier ones keep everything
_OWN_PROCESSORS = 512  # behind one address, for which a project without strangers has room
_COMPUTERS, _PROGRAMS = 20, 10  # that `status` shows


def create(options: argparse.Namespace) -> int:
    """Create a project."""
    url = options.url or f"http://{own_address()}:8080/pymw/"
    name = options.name or options.folder.absolute().name
    settings: dict[str, object] = {"name": name, "url": url, "create_accounts": options.accounts}
    settings |= {"description": options.description, "keep_batches": _KEPT_DAYS, "keep_computers": _KEPT_DAYS}
    if not options.accounts:
        settings |= limits_for(_OWN_PROCESSORS)
    with Project.create(options.folder, options.key, unsigned=options.unsigned, **settings) as project:
        if sys.stdout.isatty():
            _say_next_step(project, options.folder)
        else:
            _print_for_scripts(project)
    if not options.url and (warning := attaching.warning_for_own_address(url)):
        print(warning, file=sys.stderr)
    return OK


def _say_next_step(project: Project, folder: Path) -> None:
    """Tell a person what to do with a new project."""
    print(f"Start the server of the new project {project.settings.name}, with this computer as a volunteer:")
    print(f"\n    pymw project serve {typed(folder)} --compute\n")
    if sys.platform != "win32":  # it cannot pack the script's client
        print("Any Linux computer that you can log into joins with the script that this command writes:")
        print(f"\n    pymw project join-script {typed(folder)} --output join.sh\n")
    print("While the server runs, other computers that have BOINC attach with:")
    print(f"\n    boinccmd --project_attach {project.settings.url} {project.volunteer_key()}\n")
    print(attaching.on_other_systems(project.settings.url, project.volunteer_key()))
    print(f"\n{_who_can_join(project)}")


def _who_can_join(project: Project) -> str:
    if project.settings.create_accounts:
        return "Anyone who reaches the server can create an account, and get your tasks with their data."
    return (
        "The project is closed, so only computers with that key can join. To let in anyone, and browsers, "
        f"set create_accounts = true in {Layout(project.folder).settings}"
    )


def _print_for_scripts(project: Project) -> None:
    """Print all commands for a new project. Scripts read them by the words before the colon.

    The owner's key is not among them, because such output ends up in logs.
    """
    print(f"{project.folder}: the project {project.settings.name}")
    print(f"serve it with: pymw project serve {typed(project.folder)}")
    print(f"to choose platforms yourself, first package with: {project.packaging_command()}")
    print("  (you rarely need that: serve builds for each platform that you have not built yourself)")
    attach = f"boinccmd --project_attach {project.settings.url}"
    print(f"start the server first; then volunteers attach with: {attach} {project.volunteer_key()}")
    print(f"your programs on other computers need your own key: pymw project key {typed(project.folder)}")


def backup(options: argparse.Namespace) -> int:
    """Write a backup."""
    layout = existing_project(options.folder)
    damage = backups.write(layout, options.file, allow_damage=options.allow_damage)
    for each in damage:
        print(f"warning: {each.text}")
    print(f"{options.file}: a backup of {options.folder}. It contains the project's keys: keep it private")
    return OK


def restore(options: argparse.Namespace) -> int:
    """Restore a project from a backup."""
    if options.copy and not options.url:
        raise ProjectError("a copy beside the first project needs its own URL: give --url")
    folder, url = options.folder.absolute(), options.url or ""
    damage = backups.restore(
        options.file, folder, url, is_copy=options.copy, allow_damage=options.allow_damage
    )
    for each in damage:
        print(f"warning: {each.text}")
    with Project.open(options.folder) as project:
        print(f"{project.folder}: the project {project.settings.name}, for clients at {project.settings.url}")
    return OK


def status(options: argparse.Namespace) -> int:
    """Show workunits, results and computers."""
    with Project.open(options.folder, to_read=True) as project:
        hosts = project.hosts(-1 if options.computers or options.json else _COMPUTERS)
        counts, weaknesses, obstacles = project.counts(), project.weaknesses(), project.obstacles()
        layers = project.large_files()
        problems, account = project.problems(), project.account()
        programs = project.time_of_programs(-1 if options.json else _PROGRAMS)
        computers = project.time_of_computers([host.id for host in hosts])
        if options.json:
            facts = {
                "name": project.settings.name,
                "url": project.settings.url,
                "counts": dataclasses.asdict(counts),
                "hosts": [dataclasses.asdict(host) for host in hosts],
                "layers": layers._asdict(),
                "weaknesses": weaknesses,
                "delay": project.delay(),
                "problems": problems,
                "functions": [dataclasses.asdict(function) for function in account.functions],
                "waiting": [{"tasks": share.count, "reason": share.reason.text} for share in account.waits],
                "time": {
                    "programs": {name: dataclasses.asdict(each) for name, each in programs.items()},
                    "computers": {host: dataclasses.asdict(each) for host, each in computers.items()},
                },
            }
            print(json.dumps(facts, indent=2))
        else:
            from pymw_server.cli import project_tables  # noqa: PLC0415

            project_tables.print_status(project.settings, counts, hosts, obstacles, account)
            project_tables.print_time(programs, hosts, computers)
            if layers.files:
                print(project_tables.layers(layers))
            for sentence in [*problems, *weaknesses]:
                print(f"warning: {sentence}")
    return OK


def add_version(options: argparse.Namespace) -> int:
    """Add app versions."""
    with Project.open(options.folder) as project:
        for folder in options.versions:
            state = "added" if project.add_version(folder) else "was there already"
            print(f"{folder}: {state}")
    return OK


def cancel(options: argparse.Namespace) -> int:
    """Cancel workunits."""
    if not options.names and options.batch is None:
        raise ProjectError("name the workunits to cancel, or a --batch")
    with Administration.open(options.folder) as project:
        cancellation = project.cancel_named(options.names, options.batch)
    for sentence in cancellation.unknown:
        complain("pymw", sentence)
    print(f"cancelled {counted(cancellation.workunits, 'workunit')}")
    return OK


def accounts(options: argparse.Namespace) -> int:
    """List the accounts."""
    with Administration.open(options.folder, to_read=True) as project:
        every = project.accounts()
    if options.json:
        print(json.dumps([dataclasses.asdict(account) for account in every], indent=2))
    else:
        from pymw_server.cli import project_tables  # noqa: PLC0415

        project_tables.print_accounts(every)
    return OK


def ban(options: argparse.Namespace) -> int:
    """Ban an account or a computer, or lift the ban."""
    with Administration.open(options.folder) as project:
        project.ban(account=options.account or "", computer=options.computer or "", lift=options.lift)
    return OK


def remove(options: argparse.Namespace) -> int:
    """Remove an account, a computer, or a program's jobs."""
    if options.account is None and options.computer is None and options.batch is None:
        raise ProjectError("say what to remove, with --account, --computer or --batch")
    with Administration.open(options.folder) as project:
        if options.batch is None:
            project.remove(account=options.account or "", computer=options.computer or "")
        else:
            print(f"removed {counted(project.remove_program(options.batch), 'workunit')}")
    return OK


def own_address() -> str:
    """Return this computer's address in its network. Connecting a UDP socket sends no packet."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.connect(("192.0.2.1", 9))
            return str(probe.getsockname()[0])
        except OSError:
            return "127.0.0.1"
