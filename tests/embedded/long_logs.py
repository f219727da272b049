"""Checks that the logs of a private client, which is running, do not grow for ever."""

from collections.abc import Callable
from pathlib import Path

from tests.support.waiting import wait_for

_MONTHS_OF_LINES = "".join(f"line {number} of a busy computer\n" for number in range(40_000))
_SECONDS = 240.0


def assert_trimmed(folder: Path, make_client_write: Callable[[], object]) -> None:
    """Lengthen the logs in a client's folder, and check that only their ends stay."""
    # A client names its job log as it does its account.
    (account,) = folder.glob("account_*.xml")
    job_log = folder / f"job_log_{account.stem.removeprefix('account_')}.txt"
    logs = [folder / "client.log", job_log, folder / "time_stats_log"]
    for log in logs:
        with log.open("a") as file:
            file.write(_MONTHS_OF_LINES)
        log.chmod(0o666)  # the client may be another user's
    make_client_write()  # so that its position is far behind the future end

    def is_trimmed(log: Path) -> bool:
        return log.stat().st_size < 200_000 and "line 39999 of a busy computer\n" in log.read_text()

    wait_for(lambda: all(map(is_trimmed, logs)), "shorter logs", _SECONDS)
    assert job_log.read_text().startswith("line ")
    length = logs[0].stat().st_size
    make_client_write()
    wait_for(lambda: logs[0].stat().st_size > length, "a further line", _SECONDS)
    assert is_trimmed(logs[0]) and "\0" not in logs[0].read_text()
