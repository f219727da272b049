"""BOINC's keys, its signatures of application files, and the certificates that let clients upload files.

A key's text is a line with the number of bits, then its numbers one after the other as fixed-width big-endian
hexadecimal, 64 digits a line, then a line with a single dot. Public: modulus and exponent, 128 bytes each.
Private: also d (128), p, q, d mod p-1, d mod q-1, q^-1 mod p (64 each). BOINC's own crypt_prog reads and
writes the same bytes. Clients have room for 1024 bits, and no more.

The signature covers the MD5 of the data, as 32 hexadecimal ASCII digits, in a PKCS #1 v1.5 block without
the name of the hash. Clients expect exactly that; MD5 and 1024 bits are their choice.

An upload certificate goes from the server to a client and back, and only the server checks it. So it needs
no public key: it is an HMAC, which is stronger than BOINC's signature, and a hundred times faster.
"""

from __future__ import annotations

import hashlib
import hmac
import re
from dataclasses import dataclass

from cryptography.hazmat.primitives.asymmetric import padding, rsa, utils
from pymw.errors import ProjectError

BITS = 1024
SIZE = BITS // 8  # bytes of a modulus, and of a signature
EXPONENT = 65537
_LINE = 64  # hexadecimal digits
_SIGNED = re.compile(rb"\x00\x01\xff+\x00([0-9a-f]{32})")
_PRIVATE_WIDTHS = (SIZE, SIZE, SIZE, *[SIZE // 2] * 5)  # n e d p q dp dq qi


@dataclass(frozen=True)
class PublicKey:
    """A key that checks signatures: modulus and exponent."""

    n: int
    e: int

    def text(self) -> str:
        """Return the key in BOINC's format."""
        return f"{BITS}\n{hex_block(self.n.to_bytes(SIZE, 'big') + self.e.to_bytes(SIZE, 'big'))}"


@dataclass(frozen=True)
class PrivateKey:
    """A key that signs."""

    rsa: rsa.RSAPrivateKey

    @property
    def public(self) -> PublicKey:
        """The public key of this pair."""
        numbers = self.rsa.public_key().public_numbers()
        return PublicKey(numbers.n, numbers.e)

    def text(self) -> str:
        """Return the key in BOINC's format. It is a secret."""
        key = self.rsa.private_numbers()
        public = key.public_numbers
        numbers = (public.n, public.e, key.d, key.p, key.q, key.dmp1, key.dmq1, key.iqmp)
        widths = zip(numbers, _PRIVATE_WIDTHS, strict=True)
        return f"{BITS}\n{hex_block(b''.join(number.to_bytes(width, 'big') for number, width in widths))}"


def generate() -> PrivateKey:
    """Create a new key."""
    return PrivateKey(rsa.generate_private_key(public_exponent=EXPONENT, key_size=BITS))


def read_private(text: str) -> PrivateKey:
    """Read a private key in BOINC's format. Raises ProjectError."""
    n, e, d, p, q, dp, dq, qi = _numbers(text, _PRIVATE_WIDTHS)
    try:
        return PrivateKey(
            rsa.RSAPrivateNumbers(p, q, d, dp, dq, qi, rsa.RSAPublicNumbers(e, n)).private_key()
        )
    except ValueError as error:
        raise ProjectError("the numbers of the private key do not match: the file is damaged") from error


def read_public(text: str) -> PublicKey:
    """Read a public key in BOINC's format. Raises ProjectError."""
    return PublicKey(*_numbers(text, (SIZE, SIZE)))


def hex_block(data: bytes) -> str:
    """Write bytes as lines of 64 hexadecimal digits and a line with a dot."""
    digits = data.hex()
    lines = [digits[at : at + _LINE] for at in range(0, len(digits), _LINE)]
    return "\n".join([*lines, ".", ""])


def unhex(text: str) -> bytes:
    """Return the bytes that `hex_block` wrote; b"" if there is anything except digits before the dot."""
    digits = re.sub(r"\s", "", text.partition(".")[0])
    try:
        return bytes.fromhex(digits)
    except ValueError:
        return b""


def _numbers(text: str, widths: tuple[int, ...]) -> list[int]:
    bits, _, block = text.strip().partition("\n")
    data = unhex(block)
    if bits.strip() != str(BITS) or len(data) != sum(widths):
        raise ProjectError(f"this is not a BOINC key of {BITS} bits with {sum(widths)} bytes")
    numbers = []
    for width in widths:
        numbers.append(int.from_bytes(data[:width], "big"))
        data = data[width:]
    return numbers


def sign_digest(md5: str, key: PrivateKey) -> str:
    """Sign data by its MD5 (32 lower-case digits). Returns four lines of digits and one with a dot."""
    return hex_block(key.rsa.sign(md5.encode("ascii"), padding.PKCS1v15(), utils.NoDigestInfo()))


def signed_digest(signature: str, key: PublicKey) -> str:
    """Return the MD5 that a key has signed with this signature; "" if it is not a signature of that key."""
    number = int.from_bytes(unhex(signature), "big")
    if not 0 < number < key.n:
        return ""
    match = _SIGNED.fullmatch(pow(number, key.e, key.n).to_bytes(SIZE, "big"))
    return match[1].decode("ascii") if match else ""


def sign_key(new: PublicKey, old: PrivateKey) -> str:
    """Return the signature for which a client that has the old key accepts the new one."""
    text = new.text().strip()  # as the client reads it (client/scheduler_op.cpp)
    return sign_digest(hashlib.md5(text.encode("ascii"), usedforsecurity=False).hexdigest(), old)


def certificate(name: str, max_nbytes: int, secret: bytes) -> str:
    """Return the certificate that lets a client upload a file of this name, and of at most this size."""
    return hex_block(_hmac(name, max_nbytes, secret))


def is_certified(name: str, max_nbytes: int, shown: str, secret: bytes) -> bool:
    """Return whether `shown`, untrusted text from a client, is this file's certificate."""
    return hmac.compare_digest(unhex(shown), _hmac(name, max_nbytes, secret))


def _hmac(name: str, max_nbytes: int, secret: bytes) -> bytes:
    signed = f"<name>{name}</name><max_nbytes>{max_nbytes}</max_nbytes>"
    return hmac.new(secret, signed.encode("latin-1"), "sha256").digest()
