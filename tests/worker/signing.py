"""A task key, and jobs that are signed with it."""

from __future__ import annotations

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from pymw.tasks.task_keys import TaskKey, sign

from tests.worker.job import Job

OURS, OTHER = (TaskKey(Ed25519PrivateKey.from_private_bytes(bytes([n]) * 32)) for n in (1, 2))
TRUST = ("--trust", OURS.public.hex())
TASK = ("--task", "test")


def sign_files(job: Job, key: TaskKey = OURS, other: TaskKey | None = None) -> None:
    for name, by in (("pymw_bundle", key), ("pymw_arguments", other or key)):
        job.path(name).write_bytes(sign(job.path(name).read_bytes(), by))
