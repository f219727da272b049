"""The README's programs, and what a new system needs to reach the package index."""

from tests.docs.blocks import ROOT, blocks_of

CERTIFICATES = "etc/ssl/certs/ca-certificates.crt"  # made while Debian's package is configured
INSTALL, PROGRAM, PROJECT, PROGRAM_ON_VOLUNTEERS = (
    next(block.text for block in blocks_of(ROOT / "README.md") if beginning in block.text)
    for beginning in ("git clone", 'Master("multicore")', "pymw project create", 'Master("boinc"')
)
