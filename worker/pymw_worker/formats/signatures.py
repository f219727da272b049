"""Writes, reads and verifies signatures, which are lines in the seals of a container.

    ed25519 3d4017c3e843895a <128 hexadecimal digits>

The signed message is short, and its first line has no other use. It contains the SHA-256 of the
manifest, which covers every byte of the file, its kind and its format version.
"""

import binascii
import re

from pymw_worker import text
from pymw_worker.formats import digests, ed25519

ALGORITHM = "ed25519"

# A file may have signatures of several keys. More are ignored, because each takes a few milliseconds.
MAX_VERIFIED = 8

_LINE = re.compile("ed25519 ([0-9a-f]{16}) ([0-9a-f]{128})\\Z")
_KEY = re.compile("[0-9a-f]{64}\\Z")

_last_valid = {}  # by kind: the key, message and signature; the jobs of a function have the same code bundle


def message(kind, digest):
    """Return the bytes that are signed, for a container's kind and its manifest's hexadecimal SHA-256."""
    return text.to_bytes("PyMW signature 1\n%s\nsha256 %s\n" % (kind, digest))


def key_id(public):
    """Return the id of a public key (32 bytes): the first 16 hexadecimal digits of its SHA-256."""
    return digests.sha256_of(public)[:16]


def line(public, signature):
    """Return the seal for a signature. Both arguments are bytes."""
    return "%s %s %s" % (ALGORITHM, key_id(public), binascii.hexlify(signature).decode("ascii"))


def signers(box, kind, keys):
    """Return the ids of those `keys` (public keys by id) that have signed a Container."""
    signer_ids = []
    matches = [match for match in [_LINE.match(each) for each in box.signatures] if match]
    for match in [match for match in matches if match.group(1) in keys][:MAX_VERIFIED]:
        signer = str(match.group(1))
        signature = binascii.unhexlify(match.group(2).encode("ascii"))
        if signer not in signer_ids and _is_valid(keys[signer], kind, box.digest, signature):
            signer_ids.append(signer)
    return signer_ids


def _is_valid(public, kind, digest, signature):
    claim = public, message(kind, digest), signature
    if claim != _last_valid.get(kind) and not ed25519.verify(*claim):
        return False
    _last_valid[kind] = claim
    return True


def is_signed_with(box, kind, digits):
    """Return whether the public key with these hexadecimal digits has signed a Container."""
    public = public_key(digits)
    return bool(signers(box, kind, {key_id(public): public}))


def claimed(box):
    """Return the key ids in a Container's signatures, without verifying these."""
    return [str(match.group(1)) for match in [_LINE.match(each) for each in box.signatures] if match]


def public_line(words):
    """Return (bytes, name) of the key in a public key file, `ed25519 HEX NAME`. Raises ValueError."""
    fields = words.split(None, 2)
    if len(fields) < 2 or fields[0].lower() != ALGORITHM:
        raise ValueError("it does not begin with %s" % ALGORITHM)
    return public_key(fields[1].lower()), "".join(fields[2:]).strip()


def public_key(digits):
    """Return the bytes of a public key from 64 hexadecimal digits. Raises ValueError."""
    if not _KEY.match(digits):
        raise ValueError("%r is not a public key, which has 64 hexadecimal digits" % (digits,))
    return binascii.unhexlify(digits.encode("ascii"))
