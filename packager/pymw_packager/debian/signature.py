"""Checks an OpenPGP signature with Sequoia.

Where Sequoia has no wheel for the running Python, another one runs this file, so it imports nothing of PyMW:

    python signature.py FOLDER_OF_SEQUOIA KEY_FILE SIGNED_FILE     prints `signed_text` in hexadecimal
"""

import importlib
import sys
from pathlib import Path
from types import ModuleType


def signed_text(sequoia: ModuleType, key_file: Path, message: bytes) -> bytes:
    """Return the part of a message that a key has signed; nothing if its signature is not valid."""
    key = sequoia.Cert.from_bytes(key_file.read_bytes())
    try:
        return bytes(sequoia.verify(bytes=message, store=lambda key_ids: [key]).bytes)
    except (RuntimeError, OSError):
        return b""


def _main(folder: str, key_file: str, signed_file: str) -> None:
    sys.path.insert(0, folder)
    sequoia = importlib.import_module("pysequoia")
    print(signed_text(sequoia, Path(key_file), Path(signed_file).read_bytes()).hex())


if __name__ == "__main__":
    _main(*sys.argv[1:])
