"""Reads a private task key, and signs with it: for programs (`pymw.tasks.task_keys`), and for `--try`."""

from __future__ import annotations

import os
import stat
from pathlib import Path
from typing import TYPE_CHECKING

import platformdirs
from pymw_worker.formats import manifest, signatures

from pymw_packager.errors import UsageError
from pymw_packager.files import decoded
from pymw_packager.private_files import own_keys

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

PASSPHRASE = "PYMW_PASSPHRASE"  # environment variable, for programs that run unattended


class TaskKey:
    """A key that can sign.

    Attributes:
        public: 32 bytes.
    """

    def __init__(self, secret: Ed25519PrivateKey) -> None:
        self._secret = secret
        self.public: bytes = secret.public_key().public_bytes_raw()

    @property
    def id(self) -> str:
        """Return the key's id in signatures and configurations: 16 hexadecimal digits."""
        return str(signatures.key_id(self.public))

    def sign(self, message: bytes) -> bytes:
        """Return the 64 bytes of a signature."""
        return self._secret.sign(message)


def folder() -> Path:
    """Return the default folder for keys."""
    return platformdirs.user_config_path("pymw") / "keys"


def load(path: Path, passphrase: str) -> TaskKey:
    """Return the key in a file. Raises UsageError."""
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey  # noqa: PLC0415
    from cryptography.hazmat.primitives.serialization import load_pem_private_key  # noqa: PLC0415

    try:
        pem = decoded(path.read_bytes()).encode()
        mode = path.stat().st_mode
    except FileNotFoundError as error:
        raise UsageError(
            f"cannot find the key {path}: check its path, or create it with `pymw keys create`"
        ) from error
    except OSError as error:
        raise UsageError(f"the key {path} cannot be read: {error.strerror}") from error
    except ValueError as error:
        raise UsageError(f"{path} is not a private key: {error}") from error
    if os.name == "posix" and stat.S_IMODE(mode) & 0o077:
        raise UsageError(
            f"others may read the key {path}: run chmod 600 on it, and create a new key if they have read it"
        )
    try:
        secret = load_pem_private_key(pem, passphrase.encode() if passphrase else None)
    except TypeError as error:
        needs = "needs its passphrase" if not passphrase else "has no passphrase, and one was given"
        raise UsageError(f"the key {path} {needs}") from error
    except ValueError as error:
        raise UsageError(f"the key {path} is damaged, or the passphrase is wrong") from error
    if not isinstance(secret, Ed25519PrivateKey):
        raise UsageError(f"the key {path} is not an Ed25519 key")
    own_keys.remember(pem)
    return TaskKey(secret)


def sign_head(data: bytes, kind: str, key: TaskKey) -> bytes:
    """Return a container, or its beginning, with a signature added. Raises the worker's FormatError."""
    head = manifest.parse(data, kind, "the data")
    seal = signatures.line(key.public, key.sign(signatures.message(kind, head.digest)))
    return data if seal in head.signatures else bytes(manifest.sealed(data, seal))
