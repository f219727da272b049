"""Checks that the logs of a private client, which is running, do not grow for ever."""

from collections.abc import Callable
from pathlib import Path

from pymw_packager.client_process import LARGEST_LOG

from tests.support.waiting import wait_for

_LINE, _LAST_LINE = "line of a busy computer\n", "the last line of months on a busy computer\n"
_SECONDS = 240.0


def assert_trimmed(folder: Path, make_client_write: Callable[[], object]) -> None:
    """Lengthen the logs in a client's folder, and check that only their ends stay."""
    # A client names its job log as it does its account.
    (account,) = folder.glob("account_*.xml")
    job_log = folder / f"job_log_{account.stem.removeprefix('account_')}.txt"
    logs = [folder / "client.log", job_log, folder / "time_stats_log"]
    for log in logs:
        log.touch()
        log.chmod(0o666)  # the client may be another user's
        with log.open("a") as file:
            file.write(_LINE * ((LARGEST_LOG - log.stat().st_size) // len(_LINE)))
            file.flush()
            file.write(_LAST_LINE)  # only this passes the limit: a log may be cut during a long write
    make_client_write()  # so that its position is far behind the future end

    def is_trimmed(log: Path) -> bool:
        return log.stat().st_size < 200_000 and _LAST_LINE in log.read_text()

    wait_for(lambda: all(map(is_trimmed, logs)), "shorter logs", _SECONDS)
    assert job_log.read_text().startswith(_LINE)
    length = logs[0].stat().st_size
    make_client_write()
    wait_for(lambda: logs[0].stat().st_size > length, "a further line", _SECONDS)
    assert is_trimmed(logs[0]) and "\0" not in logs[0].read_text()
