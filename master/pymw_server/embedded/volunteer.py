"""A volunteer on this computer: a separate, unmodified BOINC client, attached to a project.

The class is for tests and benchmarks: its client has hardly any limits, and logs each step. The client of
`pymw project serve --compute` is in own_client.py.
"""

from __future__ import annotations

import re
import secrets
from collections.abc import Sequence
from pathlib import Path

from pymw_packager import client_folder
from pymw_packager.client_process import ClientProcess

# How long a client waits after an error: seconds here, up to hours otherwise.
RETRY_DELAYS = (
    *("--sched_retry_delay_min", "1", "--sched_retry_delay_max", "3"),
    *("--pers_retry_delay_min", "1", "--pers_retry_delay_max", "3"),
)
# A client looks at its transfers once a second, and by default has two at a time.
_TRANSFERS = "<max_file_xfers>32</max_file_xfers><max_file_xfers_per_project>32</max_file_xfers_per_project>"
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


def configuration(processors: int, log_flags: str, options: str = "") -> str:
    """Return the cc_config.xml of a client whose project is nearby, with further elements."""
    return (
        f"<cc_config><log_flags>{log_flags}</log_flags><options><ncpus>{processors}</ncpus>"
        f"<dont_contact_ref_site>1</dont_contact_ref_site>{options}{_TRANSFERS}</options></cc_config>\n"
    )


def account(url: str, key: str) -> str:
    """Return the text of the file that attaches a client to a project."""
    return f"<account><master_url>{url}</master_url><authenticator>{key}</authenticator></account>\n"


def account_name(url: str) -> str:
    """Return the name of that file, with the URL escaped as the client does it (client: lib/url.cpp)."""
    escaped = re.sub(r"[^A-Za-z0-9._-]", "_", url.partition("://")[2].rstrip("/"))
    return f"account_{escaped}.xml"
