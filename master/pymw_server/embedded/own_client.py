"""`pymw project serve --compute`: a private, unmodified BOINC client that computes while the server runs.

Its data folder is in the project's, so it is the same computer at each start. It shares no file and no port
with a client that is installed on this computer.
"""

from __future__ import annotations

import logging
import math
import secrets
import sys
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from pymw.errors import ProjectError
from pymw.system import files
from pymw_packager import client_folder, client_programs, usual
from pymw_packager.client_process import LOG_FILE, ClientProcess
from pymw_packager.errors import PackagerError
from pymw_worker.windows import short_path

from pymw_server.embedded import private_client
from pymw_server.embedded.layout import Layout

FOLDER = "client"  # in the project's
_STOP_SECONDS = 10.0  # for its tasks to save their checkpoints
_LOOK_SECONDS = 1.0  # between checks whether it still runs
_SILENCE_SECONDS = 30.0  # within which a new client has had its first reply
_REPLIES = "statistics_*.xml"  # it writes one for each reply; a failed request leaves a sched_reply_*.xml too
_FIRST_DELAY = 2.0  # seconds until it is started again; each further failure doubles them
# On Windows, a client asks the network for a proxy, and would use it even for a project on this computer.
_NO_PROXY = "<proxy_info><no_autodetect>1</no_autodetect></proxy_info>"

log = logging.getLogger("pymw.server")


@contextmanager
def computing(layout: Layout, url: str, processors: int) -> Iterator[None]:
    """Let this computer run the project's tasks while the block runs; log what keeps it from that.

    Hold the server's lock: two clients must never use one folder.
    """
    stopped = threading.Event()
    # The client ends with the thread that has started it, so one thread does all.
    thread = threading.Thread(target=_keep_running, args=(layout, url, processors, stopped), name="client")
    thread.daemon = True
    _adopt_orphans(True)
    thread.start()
    try:
        yield
    finally:
        stopped.set()
        thread.join(2 * _STOP_SECONDS)  # longer only while it downloads BOINC, when no client runs yet
        _adopt_orphans(False)


def _adopt_orphans(is_wanted: bool) -> None:
    """Each job leaves an orphan, which a container's first process may never collect."""
    if sys.platform == "linux":
        from pymw_worker.posix import process  # noqa: PLC0415  # Windows cannot import it

        process.adopt_orphans(is_wanted)


def _keep_running(layout: Layout, url: str, processors: int, stopped: threading.Event) -> None:
    """Run the client until `stopped` is set, and start it again whenever it ends or cannot start."""
    delay = _FIRST_DELAY
    while not stopped.is_set():
        began = time.monotonic()
        try:
            environment = client_programs.environment(log.info)
        except PackagerError as error:
            problem = f"{str(error).rstrip('.')}. If BOINC cannot be fetched, {client_programs.WHERE_TO_GET}"
        else:
            problem = _run(layout, url, processors, environment, stopped)
        if time.monotonic() - began > usual.LONGEST_DELAY:  # it has worked in between
            delay = _FIRST_DELAY
        if not stopped.is_set():
            log.error("this computer does not compute, and tries again in %g s: %s", delay, problem)
        stopped.wait(delay)
        delay = min(2 * delay, usual.LONGEST_DELAY)


def _run(
    layout: Layout, url: str, processors: int, environment: Mapping[str, str], stopped: threading.Event
) -> str:
    """Run the client until it ends or `stopped` is set; return why it has ended."""
    if stopped.is_set():
        return ""
    folder = layout.folder / FOLDER
    try:
        with files.error_context(folder, "written"):
            folder.mkdir(mode=0o700, exist_ok=True)
        # On Windows, a client without --dir takes the installed client's folder.
        options = ("--dir", _spelled_for_client(folder), *private_client.RETRY_DELAYS)
        client = ClientProcess(folder, options, gpus=True, environment=environment)
        client.stop_leftover(_STOP_SECONDS)
        _lay_out(folder, url, layout.read_key("volunteer_key"), processors)
        _write_first_state(client, url)
        client.launch()
    except (PackagerError, ProjectError, OSError) as error:
        return str(error)
    try:
        _watch(client, layout, url, stopped)
        return "" if stopped.is_set() else f"BOINC's client has ended. {client.last_words()}"
    finally:
        client.stop(_STOP_SECONDS)


def _spelled_for_client(folder: Path) -> str:
    """Return a path of an existing folder that the client can use. Raises ProjectError.

    On Windows, the client knows only the letters of the ANSI code page.
    """
    if sys.platform != "win32":
        return str(folder)
    path: str = short_path.of(str(folder))
    try:
        path.encode("mbcs")
    except UnicodeEncodeError:
        raise ProjectError(
            f"BOINC's client cannot open {folder}: move the project to a path that has only English letters"
        ) from None
    return path


def _watch(client: ClientProcess, layout: Layout, url: str, stopped: threading.Event) -> None:
    """Wake and tend the client, until it ends or `stopped` is set. Warn once if it gets no reply."""

    def wait(condition: Callable[[], bool], seconds: float) -> bool:
        """Return whether the condition holds, or does not matter any more, within `seconds`."""
        deadline = time.monotonic() + seconds
        while client.is_running and not condition() and not stopped.wait(_LOOK_SECONDS):
            client.wake()
            client.trim_logs()
            client.collect_orphans()
            if time.monotonic() > deadline:
                return False
        return True

    if not wait(client.is_answering, _SILENCE_SECONDS):
        log.info("this computer's client is still starting, which can take minutes on a slow disk")
        wait(client.is_answering, math.inf)
    client.answer("--project", url, "update")  # it may remember a long pause from its last run
    if not wait(lambda: any(client.folder.glob(_REPLIES)), _SILENCE_SECONDS):
        log.warning(
            "this computer's client has not reached %s: if that URL does not lead to this server, change "
            "url in %s and restart. %s may say more",
            url,
            layout.settings,
            client.folder / LOG_FILE,
        )
    wait(lambda: False, math.inf)


def _lay_out(folder: Path, url: str, key: str, processors: int) -> None:
    """Write the client's settings and its account; all that it has downloaded and computed stays."""
    account = private_client.account_name(url)
    contents = {
        client_folder.PASSWORD_FILE: secrets.token_hex(16),
        **private_client.files(url, key, processors, options=_NO_PROXY),
        LOG_FILE: "",
    }
    with files.error_context(folder, "written"):
        for earlier in folder.glob("account_*.xml"):
            if earlier.name != account:  # the project's URL has changed
                earlier.unlink()
        for reply in folder.glob(_REPLIES):
            reply.unlink()
        for name, text in contents.items():
            files.write_durably(folder / name, text.encode(), files.PRIVATE)


def _write_first_state(client: ClientProcess, url: str) -> None:
    """Let a new client ask for work at once, and not seven seconds later, after the front page."""
    if any(client.folder.glob("client_state*.xml")):  # it also reads its backups
        return
    with files.error_context(client.folder, "written"):
        for name, text in private_client.first_state(url, version=client.release()).items():
            files.write_durably(client.folder / name, text.encode(), files.PRIVATE)
