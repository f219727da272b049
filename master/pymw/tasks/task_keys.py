"""The scientist's task keys: their files, and signing code bundles and arguments with them.

key = task_keys.load()
data = task_keys.sign(code.data, key)

A key is two files. NAME.pem is secret: PKCS #8 in PEM, as openssl and ssh-keygen read it, with or without a
passphrase. NAME.pub beside it is public: a line `ed25519 HEX NAME`, as pymw-package --key takes it.
"""

from __future__ import annotations

import logging
import os
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from pymw_packager import private_keys, store_python
from pymw_packager.errors import UsageError
from pymw_packager.files import decoded
from pymw_packager.private_keys import TaskKey, folder
from pymw_worker.errors import FormatError
from pymw_worker.formats import arguments, bundle, container, manifest, signatures
from pymw_worker.system import durable

from pymw.errors import KeyFileError

DEFAULT = "task"
_SECRET, _PUBLIC = ".pem", ".pub"
_SIGNED_KINDS = (bundle.KIND, arguments.KIND)
_IN_STORE_FOLDER = (
    "warning: the key %s is in the private directory of a Python from the Microsoft Store. Other Pythons "
    "don't find it, and uninstalling or resetting this Python deletes it, so copy it to a safe place now"
)


@dataclass(frozen=True)
class PublicKey:
    """A public key.

    Attributes:
        name: the file's, without suffix.
        public: 32 bytes.
        path: of the file.
    """

    name: str
    public: bytes
    path: Path

    @property
    def id(self) -> str:
        """Return the key's id in signatures and configurations: 16 hexadecimal digits."""
        return str(signatures.key_id(self.public))

    @property
    def line(self) -> str:
        """Return the line in the public key's file."""
        return f"{signatures.ALGORITHM} {self.public.hex()} {self.name}\n"


def path_of(name: str = DEFAULT) -> Path:
    """Return the secret key file of this name."""
    return folder() / f"{name}{_SECRET}"


def create(path: Path | None = None, passphrase: str = "") -> PublicKey:
    """Create a key: `path`, which only its owner can read, and the public key beside it.

    Raises KeyFileError if the key exists already or cannot be written.

    Args:
        passphrase: encrypts the file; with "", anyone who gets the file can use the key.
    """
    from cryptography.hazmat.primitives import serialization as form  # noqa: PLC0415  # slow to import
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey  # noqa: PLC0415

    path = path or path_of()
    secret = Ed25519PrivateKey.generate()
    locked = form.BestAvailableEncryption(passphrase.encode()) if passphrase else form.NoEncryption()
    pem = secret.private_bytes(form.Encoding.PEM, form.PrivateFormat.PKCS8, locked)
    public_key = PublicKey(path.stem, secret.public_key().public_bytes_raw(), path.with_suffix(_PUBLIC))
    try:
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        # Never replace a key: what it has signed could no longer be revoked by name.
        descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        with os.fdopen(descriptor, "wb") as stream:
            stream.write(pem)
            stream.flush()
            durable.sync_descriptor(descriptor)
        public_key.path.write_text(public_key.line, encoding="utf-8")
    except FileExistsError as error:
        raise KeyFileError(f"the key file {path} already exists: choose another --file") from error
    except OSError as error:
        raise KeyFileError(
            f"the key {path} cannot be written: {error.strerror}; choose another --file"
        ) from error
    if store_python.is_redirected(path):
        logging.getLogger("pymw").warning(_IN_STORE_FOLDER, store_python.shown(path))
    return public_key


def load(path: Path | None = None, passphrase: str = "") -> TaskKey:
    """Return the key in a file; the default one if none is named.

    Raises KeyFileError if the file is missing, others can read it, the passphrase is wrong or missing, or
    it does not hold an Ed25519 key.
    """
    try:
        return private_keys.load(path or path_of(), passphrase)
    except UsageError as error:
        raise KeyFileError(str(error)) from error.__cause__


def read_public(path: Path) -> PublicKey:
    """Return the public key in NAME.pub, or in that beside NAME.pem. Raises KeyFileError."""
    path = path.with_suffix(_PUBLIC)
    try:
        public, name = signatures.public_line(decoded(path.read_bytes()))
    except FileNotFoundError as error:
        raise KeyFileError(f"cannot find the public key {path}: `pymw keys create` makes one") from error
    except OSError as error:
        raise KeyFileError(f"the public key {path} cannot be read: {error.strerror}") from error
    except ValueError as error:
        raise KeyFileError(f"{path} is not a public key: {error}") from error
    return PublicKey(name or path.stem, public, path)


def all_public() -> Iterator[PublicKey]:
    """Yield the public keys in the default folder, by name. Raises KeyFileError."""
    for path in sorted(folder().glob(f"*{_PUBLIC}")):
        yield read_public(path)


def sign(data: bytes, key: TaskKey) -> bytes:
    """Return a code bundle or an arguments file with a signature added to the existing ones.

    Signing twice with the same key changes nothing. Raises KeyFileError for other data.

    Args:
        data: the container's bytes.
    """
    for kind in _SIGNED_KINDS:
        if data.startswith(b"PYMW %d %s\n" % (manifest.VERSION, kind.encode())):
            break
    else:
        raise KeyFileError("only code bundles and arguments files can be signed, and this is neither")
    try:
        container.read(data, kind)
    except FormatError as error:
        raise KeyFileError(f"it cannot be signed: {error}") from error
    return sign_head(data, kind, key)


def sign_head(data: bytes, kind: str, key: TaskKey) -> bytes:
    """Do the same for the beginning of a container. Its head has the hashes of all that follows."""
    try:
        return private_keys.sign_head(data, kind, key)
    except FormatError as error:
        raise KeyFileError(f"it cannot be signed: {error}") from error
