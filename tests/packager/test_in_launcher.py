"""The configuration in a launcher: put in by the packager, into a program that stays a good one."""

import hashlib
import struct

import pytest
from pymw_packager import in_launcher, native_programs
from pymw_packager.errors import FormatError
from pymw_packager.executables import macho_signature
from pymw_platforms import Platform, all_platforms

TEXT = b"format = 1\nworker = w.zip\n"
MACS = [p.name for p in all_platforms() if p.system == "macos"]


@pytest.mark.parametrize("platform", all_platforms(), ids=lambda platform: platform.name)
def test_every_launcher_has_one_place_for_it(platform: Platform) -> None:
    plain = native_programs.launcher(platform.name).read_bytes()
    assert in_launcher.text_in(plain) == b""
    assert (plain.count(in_launcher.BEGIN), plain.count(in_launcher.END)) == (1, 1)
    configured = in_launcher.put(plain, TEXT)
    assert in_launcher.text_in(configured) == TEXT
    assert in_launcher.put(in_launcher.put(configured, TEXT * 9), TEXT) == configured
    assert len(configured) == len(plain)


@pytest.mark.parametrize("name", ["x86_64-pc-linux-gnu", *MACS])
def test_later_damage_is_found(name: str) -> None:
    plain = native_programs.launcher(name).read_bytes()
    launcher = in_launcher.sealed(plain, TEXT)
    assert not in_launcher.is_damaged(launcher)
    assert not in_launcher.is_damaged(in_launcher.put(plain, TEXT))  # of an earlier release
    spoilt = bytearray(launcher)
    spoilt[len(spoilt) // 2] ^= 1
    assert in_launcher.is_damaged(bytes(spoilt))


def test_one_that_is_too_long_is_refused() -> None:
    plain = b"program" + in_launcher.BEGIN + bytes(100) + in_launcher.END
    assert in_launcher.text_in(in_launcher.put(plain, b"x" * 100)) == b"x" * 100
    with pytest.raises(FormatError, match="has 101 bytes, and the launcher has room for 100"):
        in_launcher.put(plain, b"x" * 101)


def test_a_program_without_a_place_is_refused() -> None:
    assert in_launcher.text_in(b"program") is None
    with pytest.raises(FormatError, match="no place for a configuration"):
        in_launcher.put(b"program", TEXT)


def pages(content: bytes) -> list[tuple[bytes, bytes]]:
    """The hash of each page, as its signature has it and as it is, based only on Apple's `cs_blobs.h`."""
    start = content.rindex(struct.pack(">I", 0xFADE0C02))
    fields = struct.unpack_from(">IIIIIIIIIBBBB", content, start)
    first, number, limit, page = start + fields[4], fields[7], fields[8], 1 << fields[12]
    return [
        (
            content[first + 32 * index :][:32],
            hashlib.sha256(content[page * index : min(page * (index + 1), limit)]).digest(),
        )
        for index in range(number)
    ]


@pytest.mark.parametrize("name", MACS)
def test_a_signature_still_fits_the_program(name: str) -> None:
    plain = native_programs.launcher(name).read_bytes()
    assert macho_signature.renewed(plain) == plain  # as zig's linker has written it
    configured = in_launcher.put(plain, TEXT)
    if name == "arm64-apple-darwin" or struct.pack(">I", 0xFADE0C02) in plain:
        assert len(pages(configured)) > 10
        assert all(said == found for said, found in pages(configured))
        changed = configured.replace(b"w.zip", b"x.zip")
        assert macho_signature.renewed(changed) not in (changed, configured)


def test_a_signature_with_a_signer_is_not_renewed() -> None:
    plain = native_programs.launcher("arm64-apple-darwin").read_bytes()
    start = plain.rindex(struct.pack(">I", 0xFADE0CC0))
    more_parts = plain[: start + 8] + struct.pack(">I", 2) + plain[start + 12 :]
    with pytest.raises(FormatError, match="cannot be renewed: it is not only an ad-hoc one"):
        macho_signature.renewed(more_parts)
