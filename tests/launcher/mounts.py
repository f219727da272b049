"""File systems that a test mounts for the launcher."""

from pathlib import Path

from tests.support.chroot import as_root, can_be_root
from tests.support.require import require


def mounted(*commands: str) -> list[str]:
    """Return the prefix that runs a command after these, in its own mount namespace."""
    require(can_be_root(), "root, or a sudo that asks for no password, and private mounts")
    return [*as_root(), "unshare", "--mount", "sh", "-ec", "\n".join([*commands, 'exec "$@"']), "sh"]


def read_only(folder: Path) -> str:
    """Return the command that makes a folder read-only, for root as well."""
    return f"mount --bind '{folder}' '{folder}' && mount -o remount,ro,bind '{folder}'"
