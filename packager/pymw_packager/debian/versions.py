"""Orders the versions of Debian's packages, as deb-version(7) describes it. Macs have no dpkg."""

import re

_Piece = tuple[list[int], int]  # the weights of some characters, and the number that follows them
_END = 0  # the weight of the end of a piece's characters
_AFTER_LETTERS = 256


def sort_key(version: str) -> tuple[list[_Piece], ...]:
    """Return a key that is greater for a newer version, such as ``1:3.5.4-1~deb13u2``."""
    epoch, rest = version.split(":", 1) if ":" in version else ("0", version)
    upstream, revision = rest.rsplit("-", 1) if "-" in rest else (rest, "0")
    return _pieces(epoch), _pieces(upstream), _pieces(revision)


def _pieces(text: str) -> list[_Piece]:
    pieces = []
    # The last match is empty. It makes `1` newer than `1~rc`.
    for characters, digits in re.findall(r"(\D*)(\d*)", text):
        weights = [*map(_weight, characters), _END]
        pieces.append((weights, int(digits or 0)))
    return pieces


def _weight(character: str) -> int:
    if character == "~":
        return _END - 1
    return ord(character) if character.isalpha() else ord(character) + _AFTER_LETTERS
