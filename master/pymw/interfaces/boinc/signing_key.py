"""Finds the key that signs a project's tasks, or says how to get it for that kind of project."""

from __future__ import annotations

import os
from collections.abc import Sequence
from pathlib import Path

from pymw_packager import store_python
from pymw_packager.private_keys import PASSPHRASE, TaskKey
from pymw_worker.formats import signatures

from pymw.boinc.protocol.backend import Backend
from pymw.errors import InterfaceError, KeyFileError
from pymw.tasks import task_keys


def load_key(backend: Backend, path: Path | None) -> TaskKey | None:
    """Load the key from `path`, the project or the user's directory of keys; None if tasks are unsigned.

    Raises InterfaceError, KeyFileError.
    """
    trusted, secret = backend.task_keys()
    if not trusted and path is None:
        return None
    key_ids = [str(signatures.key_id(public)) for public in trusted]
    trust = f"the project's volunteers trust the task key {' or '.join(key_ids)}"
    usual = [*map(_copy_of, key_ids), task_keys.path_of()]
    path = path or secret or next(filter(os.path.exists, usual), None)
    if path is None:
        raise KeyFileError(f"{trust}, which this computer lacks: {_remedy(backend, key_ids, has_key=False)}")
    key = task_keys.load(path, os.environ.get(PASSPHRASE, ""))
    if trusted and key.public not in trusted:
        raise InterfaceError(f"{trust}, not {key.id}: {_remedy(backend, key_ids, has_key=True)}")
    return key


def _copy_of(key_id: str) -> Path:
    """Return where a project's key is kept, so that it replaces neither the user's own nor another's."""
    return task_keys.path_of(f"{task_keys.DEFAULT}-{key_id}")


def _remedy(backend: Backend, key_ids: Sequence[str], has_key: bool) -> str:
    if backend.is_embedded:  # it trusts only one key, so a new one would be refused
        copy = store_python.shown(_copy_of(key_ids[0]))
        return (
            f"name its file with key=, or copy that to {copy}. The file is keys/task.pem in "
            "the project's directory, unless the owner has made the key on another computer"
        )
    own = "send your key's .pub file" if has_key else "run `pymw keys create`, and send the new .pub file"
    return f"name its file with key=. Or {own} to the project's owner, who adds it with pymw_setup"
