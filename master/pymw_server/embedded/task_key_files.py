"""The files of the key that signs a project's tasks: task.pem, which may be kept elsewhere, and task.pub."""

from __future__ import annotations

import tempfile
from pathlib import Path

from pymw.errors import ProjectError
from pymw.system import files
from pymw.tasks import task_keys
from pymw_worker.system import durable

from pymw_server.embedded.layout import Layout


def make(path: Path, public: Path | None) -> None:
    """Make a key in `path` and the file beside it, or take this public half. Raises KeyFileError, OSError."""
    if public is None:
        task_keys.create(path)
    else:
        files.write(path.with_suffix(".pub"), [task_keys.read_public(public).line.encode()])


def change(layout: Layout, public: Path | None) -> Path | None:
    """Replace the key by a new one, or by this public half; return the earlier public key's file.

    Raises ProjectError, KeyFileError.
    """
    key, earlier = layout.task_key, None
    with (
        files.error_context(key.parent, "written"),
        # Layout.remove_temporary_keys finds this name after a kill.
        tempfile.TemporaryDirectory(prefix="task.", suffix=".tmp", dir=key.parent) as folder,
    ):
        new = Path(folder) / key.name
        make(new, public)
        if key.with_suffix(".pub").exists():
            old = task_keys.read_public(key)
            if task_keys.read_public(new).public == old.public:
                raise ProjectError(f"the project's tasks are signed with the key {old.id} already")
            earlier = _by_id(key, old.id).with_suffix(".pub")
        # With a copy under its id, `secret_half` finds the right key after each of these steps.
        if earlier is not None:
            _copy(key, earlier)
        staged = _by_id(key, task_keys.read_public(new).id)
        _copy(new, staged)
        key.unlink(missing_ok=True)
        durable.rename(staged.with_suffix(".pub"), key.with_suffix(".pub"))
        if staged.exists():
            durable.rename(staged, key)
        files.sync_folder(key.parent)
    return earlier


def secret_half(layout: Layout) -> Path | None:
    """Return the file of the secret half; None if it is kept elsewhere. Raises KeyFileError."""
    key = layout.task_key
    paths = (key, _by_id(key, task_keys.read_public(key).id))
    return next((path for path in paths if path.exists()), None)


def _by_id(key: Path, identity: str) -> Path:
    return key.with_name(f"task-{identity}.pem")


def _copy(source: Path, target: Path) -> None:
    """Copy the halves of a key that exist. Raises OSError."""
    for suffix in (".pem", ".pub"):
        if source.with_suffix(suffix).exists():
            content = source.with_suffix(suffix).read_bytes()
            files.write_durably(target.with_suffix(suffix), content, files.PRIVATE)
