"""A volunteer on this computer: a separate, unmodified BOINC client, attached to a project.

The class is for tests and benchmarks: its client has hardly any limits, and logs each step. The client of
`pymw project serve --compute` is in own_client.py.
"""

from __future__ import annotations

import secrets
from collections.abc import Sequence
from pathlib import Path

from pymw_packager import client_folder
from pymw_packager.client_process import ClientProcess

from pymw_server.embedded.private_client import RETRY_DELAYS, account, account_name, configuration

# A user waits for its tasks; at a client's default priority they stall while the computer is busy.
_PRIORITY = "<no_priority_change>1</no_priority_change>"
_FLAGS = "<sched_op_debug>1</sched_op_debug><file_xfer_debug>1</file_xfer_debug>"


class Volunteer(ClientProcess):
    """A client in its own folder, which attaches to a project when it starts."""

    def __init__(
        self, folder: Path, url: str, key: str, ncpus: int = 1, prefix: Sequence[str] = (), gpus: bool = False
    ) -> None:
        """Make the client's folder. Raises MissingToolError, OSError.

        Args:
            url: Of the project.
            key: Of an account there; "" to attach to nothing.
            ncpus: Tasks at once.
            prefix, gpus: As in ClientProcess.
        """
        super().__init__(folder, RETRY_DELAYS, prefix, gpus)
        self.url = url
        folder.mkdir(parents=True)
        password = folder / client_folder.PASSWORD_FILE
        password.touch(mode=0o600)
        password.write_text(secrets.token_hex(16))
        (folder / "global_prefs_override.xml").write_text(client_folder.preferences(1))
        (folder / "cc_config.xml").write_text(configuration(ncpus, _FLAGS, _PRIORITY))
        if key:
            (folder / account_name(url)).write_text(account(url, key))

    def update(self) -> None:
        """Ask it to contact the project now."""
        self.answer("--project", self.url, "update")

    def tasks(self) -> str:
        """Return what the client says about its tasks."""
        return self.answer("--get_tasks") or ""
