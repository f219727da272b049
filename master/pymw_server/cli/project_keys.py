"""`pymw project key` and `task-key`. Only a key goes to stdout with `key`, so that scripts can read it."""

from __future__ import annotations

import argparse
import sys

from pymw.errors import ProjectError
from pymw.tasks import task_keys
from pymw.terminal import typed
from pymw_packager.command import OK
from pymw_packager.names import version_text
from pymw_packager.plurals import counted

from pymw_server.embedded.administration import Administration
from pymw_server.embedded.layout import Layout

_BACKUP = "Make a new backup: restoring an earlier one would bring the old key back."


def key(options: argparse.Namespace) -> int:
    """Print an account key, or replace a key and say what that means."""
    if (options.code_signing or options.upload) and not options.new:
        raise ProjectError("this key is never printed: add --new to replace it")
    if options.lost and not options.code_signing:
        raise ProjectError("--lost is only for --new --code-signing: the other keys are replaced without it")
    with Administration.open(options.folder) as project:
        if not options.new:
            print(project.volunteer_key() if options.volunteers else project.owner_key())
            return OK
        if options.code_signing:
            consequences = _new_signing_key(project, is_lost=options.lost)
        elif options.upload:
            consequences = _new_upload_secret(project)
        elif options.volunteers:
            consequences = _new_volunteer_key(project)
        else:
            consequences = _new_owner_key(project)
    print(*consequences, _BACKUP, sep="\n", file=sys.stderr)
    return OK


def _new_signing_key(project: Administration, *, is_lost: bool) -> list[str]:
    project.new_signing_key(is_lost=is_lost)
    if is_lost:
        clients = "Volunteers whose clients have the lost key must remove the project and attach again."
    else:
        clients = "Attached clients take the new key at their next request, and their tasks continue."
    return [
        "The project has a new code signing key, and its app versions are signed with it.",
        clients,
        "Until then a client still trusts the old key: a thief who has it, and can pose as your server, can "
        "run programs on that computer.",
    ]


def _new_upload_secret(project: Administration) -> list[str]:
    project.new_upload_secret()
    return [
        "The project has a new upload secret. No volunteer has to attach again.",
        "The old one counts only for jobs that have been sent, so that their results arrive. A thief who has "
        "one of those jobs can still upload larger outputs than it allows.",
    ]


def _new_volunteer_key(project: Administration) -> list[str]:
    print(project.new_volunteer_key())
    return ["Give this key to new volunteers.", _of_old_account(project)]


def _new_owner_key(project: Administration) -> list[str]:
    print(project.new_owner_key())
    return [
        "Give this key to programs on other computers: the old one can no longer submit, cancel or sign in.",
        _of_old_account(project),
    ]


def _of_old_account(project: Administration) -> str:
    return (
        "The old key attaches no more computers. Those that it has attached continue, including a thief's: "
        f"find them with `pymw project status {typed(project.folder)} --computers`, and ban them on the "
        "owner's page."
    )


def task_key(options: argparse.Namespace) -> int:
    """Change the key that signs its tasks, and say what that means for jobs and volunteers."""
    with Administration.open(options.folder) as project:
        earlier = project.change_task_key(options.key)
        layout, counts = Layout(project.folder), project.counts()
        public = layout.task_key.with_suffix(".pub")
        print(f"From their next start, programs sign tasks with the key {task_keys.read_public(public).id}.")
        keys = " ".join(f"--key {typed(path)}" for path in (public, earlier) if path)
        number = version_text(project.last_version() + 1)
        for version in project.distrusting():
            runtime = f" --runtime {version.runtime}" if version.runtime else ""
            print(
                f"Volunteers with {version.platform} refuse it until you add a new app version. Build it "
                f"with your options and: pymw-package --platform {version.platform}{runtime} {keys} "
                f"--app-version {number} --output {typed(layout.apps)}"
            )
        if earlier is not None:
            print(
                f"If the earlier key was stolen, build with --revoked {typed(earlier)} instead of giving "
                "that file to --key. Otherwise the new app versions still trust it."
            )
        unfinished = counts.workunits - counts.succeeded - counts.failed
        if earlier is not None and unfinished:
            print(
                f"{counted(unfinished, 'unfinished task is', 'unfinished tasks are')} "
                "signed with the earlier key. Running ones continue; "
                "waiting ones are refused by app versions that were built without --key "
                f"{typed(earlier)}."
            )
    return OK
