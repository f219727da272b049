"""Finds and loads a private key whose tasks an app version runs."""

import getpass
import os
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from pymw_packager import launcher_config, private_keys, project_folder, task_keys
from pymw_packager.errors import PackagerError, UsageError
from pymw_packager.files import error_context
from pymw_packager.private_keys import PASSPHRASE, TaskKey
from pymw_packager.project_folder import ProjectFolder
from pymw_packager.try_out.process import CannotRunError


def find(folder: Path, named: Sequence[Path]) -> Path | None:
    """Return the file of a private key for an app version, judging by the public key beside it.

    It looks at the named keys, those of the app version's project and of projects nearby, and the user's.
    """
    trusted = launcher_config.of_app_version(folder).valid_keys
    projects = [*map(ProjectFolder, folder.resolve().parents), *project_folder.nearby()]
    of_projects = [project.key_file for project in projects if project.exists()]
    for file in [*named, *of_projects, *sorted(private_keys.folder().glob("*.pub"))]:
        private = file.with_suffix(".pem")
        with suppress(PackagerError):
            if os.access(private, os.R_OK) and task_keys.read_public(file.with_suffix(".pub")) in trusted:
                return private
    return None


class Keys:
    """The private keys of one command, which asks for each passphrase only once."""

    def __init__(self, named: Sequence[Path]) -> None:
        """Load the keys of --key; NAME.pub stands for NAME.pem beside it. Raises PackagerError."""
        self._loaded = [_load(file.with_suffix(".pem") if file.suffix == ".pub" else file) for file in named]

    def for_app_version(self, folder: Path) -> TaskKey | None:
        """Return the key to sign with; None if it runs unsigned tasks. Raises CannotRunError."""
        trusted = launcher_config.of_app_version(folder).valid_keys
        if not trusted:
            return None
        for key in self._loaded:
            if key.public.hex() in trusted:
                return key
        file = find(folder, ())
        if file is None:
            ids = " or ".join(map(task_keys.id_of, trusted))
            raise CannotRunError(f"the private key {ids}: name its .pem file with --key")
        try:
            self._loaded.append(_load(file))
        except PackagerError as error:
            raise CannotRunError(f"its private key, but {str(error).rstrip('.')}") from error
        return self._loaded[-1]


def _load(file: Path) -> TaskKey:
    with error_context(file, "read"):
        is_encrypted = b"BEGIN ENCRYPTED" in file.read_bytes()
    return private_keys.load(file, _passphrase(file) if is_encrypted else "")


def _passphrase(file: Path) -> str:
    if passphrase := os.environ.get(PASSPHRASE):
        return passphrase
    if sys.stdin is not None and sys.stdin.isatty():
        with suppress(EOFError):
            return getpass.getpass(f"Passphrase of {file}: ")
    raise UsageError(f"the key {file} has a passphrase: set {PASSPHRASE}")
