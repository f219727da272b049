"""`pytest --quick`: leaves out the tests that need a client, Wine, a chroot or a database, or take long."""

import pytest

# Tests with one of these fixtures wait for clients' own clocks, for Wine, or for a build.
SLOW_FIXTURES = {
    "boinc_client",
    "chroot",
    "empty_chroot",
    "guest",
    "mariadb",
    "packages",
    "small_disk",
    "wasi_runtime",
    "wheel",
    "windows_python",
}


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--quick", action="store_true", help="only tests that take no time: make quick")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "slow: not in make quick; for files that take 3 s of CPU time or more")


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if config.getoption("--quick"):
        config.hook.pytest_deselected(items=[item for item in items if is_slow(item)])
        items[:] = [item for item in items if not is_slow(item)]


def is_slow(item: pytest.Item) -> bool:
    """Whether a test is left out."""
    marked = any(item.get_closest_marker(name) for name in ("slow", "soak", "boinc_server"))
    return marked or not SLOW_FIXTURES.isdisjoint(getattr(item, "fixturenames", ()))
