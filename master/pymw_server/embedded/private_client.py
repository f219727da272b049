"""The settings of a private BOINC client, which works for one project on a computer of the project's users.

`pymw project serve --compute` (own_client.py) and the script of `pymw project join-script` both run such a
client. Values are inserted as they are, so that the script can pass its variables.
"""

from __future__ import annotations

import hashlib
import re

from pymw.boinc.protocol.markup import block, element
from pymw_packager import client_process
from pymw_packager.client_folder import STATE_FILE, WITHOUT_VIRTUAL_MACHINES

from pymw_server.embedded.scheduling.replies import ProjectUrls
from pymw_server.embedded.scheduling.request import BRAND, IDENTITY_PREFIX

# How long a client waits after an error: seconds here, up to hours otherwise.
RETRY_DELAYS = (
    *("--sched_retry_delay_min", "1", "--sched_retry_delay_max", "3"),
    *("--pers_retry_delay_min", "1", "--pers_retry_delay_max", "3"),
    # After ten failed requests it wants the project's front page, and would soon wait a day for that.
    *("--master_fetch_interval", "3"),
)
# Never add --no_gui_rpc: without a socket to wait on, the client sleeps for a second after each 64 kB that it
# verifies of a file above 10 MB, such as Python (BOINC's client/client_state.cpp, do_io_or_sleep).
ARGUMENTS = (*client_process.OPTIONS, *RETRY_DELAYS)

# These keep it from pausing. Its limits on disk space remain BOINC's own.
_PREFERENCES = {
    "run_on_batteries": 1,
    "run_if_user_active": 1,
    "run_gpu_if_user_active": 1,
}
_OPTIONS = {
    "dont_contact_ref_site": 1,
    **dict.fromkeys(WITHOUT_VIRTUAL_MACHINES, 1),
    # A client looks at its transfers once a second, and by default has two at a time.
    "max_file_xfers": 32,
    "max_file_xfers_per_project": 32,
}
# It asks every few seconds, for months: its log would grow by megabytes a day.
_QUIET = "<sched_ops>0</sched_ops><file_xfer>0</file_xfer>"


def files(
    url: str,
    key: str,
    processors: int | str,
    memory_percent: float | str | None = None,
    options: str = "",
    busy_percent: float | str = 0,
) -> dict[str, str]:
    """Return the texts of the client's settings and its account, by their names in its folder.

    Args:
        url, key: Of the project, and of an account there.
        processors: How many it uses.
        memory_percent: Its tasks' part of the computer's memory; None leaves that to BOINC.
        options: Further elements for the options in cc_config.xml.
        busy_percent: It pauses while other programs use more than this part of all processors; 0 is never.
    """
    preferences: dict[str, object] = dict(_PREFERENCES)
    # The second holds while the computer is not in use, which a client without a display may always think.
    preferences.update(suspend_cpu_usage=busy_percent, niu_suspend_cpu_usage=busy_percent)
    if memory_percent is not None:
        preferences.update(ram_max_used_busy_pct=memory_percent, ram_max_used_idle_pct=memory_percent)
    return {
        "cc_config.xml": configuration(processors, _QUIET, options),
        "global_prefs_override.xml": block("global_preferences", _elements(**preferences)),
        "client_brand.txt": f"{BRAND}\n",
        account_name(url): account(url, key),
    }


def first_state(url: str, signing_key: str = "", identity: str = "", version: str = "") -> dict[str, str]:
    """Return the state file for a new folder, by its name.

    Args:
        signing_key: The text of the project's public code signing key. The client then trusts no other.
        identity: Of a script's computer, as the function of that name returns it.
        version: As `boinc --version` prints it. A client that finds another one first reads the project's
            front page, and asks for work only five seconds later.
    """
    known = _elements(master_url=url, scheduler_url=ProjectUrls(url).scheduler)
    if identity:
        # Since 7.24, a client sends the first only if it has the others (BOINC's client/client_types.cpp).
        known += _elements(cross_project_id=identity, email_hash=identity, user_create_time=1)
    if signing_key:
        known += block("code_sign_key", f"{signing_key.strip()}\n")
    project = block("project", known)
    numbers = version.partition(" ")[0].split(".") if version else ()
    tags = ("core_client_major_version", "core_client_minor_version", "core_client_release")
    return {STATE_FILE: block("client_state", project, *map(element, tags, numbers))}


def identity(secret: str) -> str:
    """Return the name by which the project knows the computer that has this secret."""
    return IDENTITY_PREFIX + hashlib.sha256(secret.encode()).hexdigest()[:32]


def configuration(processors: int | str, log_flags: str, options: str = "") -> str:
    """Return the cc_config.xml of a client whose project is nearby, with further elements."""
    all_options = block("options", _elements(ncpus=processors, **_OPTIONS), options)
    return block("cc_config", element("log_flags", log_flags), all_options)


def account(url: str, key: str) -> str:
    """Return the text of the file that attaches a client to a project."""
    return f"<account><master_url>{url}</master_url><authenticator>{key}</authenticator></account>\n"


def account_name(url: str) -> str:
    """Return the name of that file, with the URL escaped as the client does it (client: lib/url.cpp)."""
    escaped = re.sub(r"[^A-Za-z0-9._-]", "_", url.partition("://")[2].rstrip("/"))
    return f"account_{escaped}.xml"


def _elements(**values: object) -> str:
    return "".join(element(name, value) for name, value in values.items())
