"""The files of the key that signs a project's tasks: task.pem, which may be kept elsewhere, and task.pub."""

from __future__ import annotations

import tempfile
from pathlib import Path

from pymw.errors import ProjectError
from pymw.system import files
from pymw.tasks import task_keys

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
    with files.error_context(key.parent, "written"), tempfile.TemporaryDirectory(dir=key.parent) as folder:
        new = Path(folder) / key.name
        make(new, public)
        if key.with_suffix(".pub").exists():
            old = task_keys.read_public(key)
            if task_keys.read_public(new).public == old.public:
                raise ProjectError(f"the project's tasks are signed with the key {old.id} already")
            earlier = key.with_name(f"task-{old.id}.pub")
        for path, target in ((key, earlier), (new, key)):
            for suffix in (".pem", ".pub"):
                if target is not None and path.with_suffix(suffix).exists():
                    path.with_suffix(suffix).replace(target.with_suffix(suffix))
    return earlier
