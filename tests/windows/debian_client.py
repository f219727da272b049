"""BOINC's client for Windows is in no package index, so Debian's runs Windows programs through Wine."""

from pathlib import Path

from tests.reach.roots import Foreign
from tests.support.wine import Wine

# Under Wine, Python does not start if a standard stream is a file that Linux has opened, as the client's are.
# And Wine does not know the client's process id, so a worker would take it for dead after ten seconds.
WITH_PIPES = """#!/bin/bash
[ ! -f init_data.xml ] || sed -i '/<client_pid>/d' init_data.xml
exec wine "$@" < <(:) > >(cat >&2) 2>&1
"""


def prefix_with_wine(wine: Wine, folder: Path) -> list[str]:
    """Return the command that runs a 32-bit client in this folder, whose tasks may be Windows programs."""
    # For the client's processes only, the kernel hands programs that begin with MZ to Wine.
    system = Foreign(wine.chroot.path, f":windows:M::MZ::{wine.chroot.inside(wine.prefix / 'run')}:")
    (wine.prefix / "run").write_text(WITH_PIPES)
    (wine.prefix / "run").chmod(0o755)
    return [*system.prefix(folder, wine.environment()), "setarch", "i686"]
