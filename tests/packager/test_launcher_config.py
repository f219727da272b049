"""The launcher's configuration."""

import pytest
from pymw_packager.errors import FormatError
from pymw_packager.launcher_config import LauncherConfig, PayloadEntry, parse

SMALL = LauncherConfig(worker="pymw_worker_3f2a.zip", python_min="2.5")
FULL = LauncherConfig(
    worker="pymw_worker_3f2a.zip",
    python_min="2.5",
    python_max="3.14",
    bits=32,
    modules=("zlib", "ctypes"),
    prefer="embedded",
    payload=PayloadEntry(
        name="pymw_python3.11.9_windows_intelx86_91ab.tar.zst",
        sha256="91ab" * 16,
        size=26738688,
        python="python.exe",
        version="3.11",
    ),
)


@pytest.mark.parametrize("config", [SMALL, FULL], ids=["small", "full"])
def test_what_is_written_is_read_back(config: LauncherConfig) -> None:
    assert parse(config.text(), "its name") == config


def test_the_file_is_as_the_launcher_wants_it() -> None:
    assert FULL.text().splitlines() == [
        "format = 1",
        "worker = pymw_worker_3f2a.zip",
        "python_min = 2.5",
        "python_max = 3.14",
        "bits = 32",
        "modules = zlib,ctypes",
        "prefer = embedded",
        "payload = pymw_python3.11.9_windows_intelx86_91ab.tar.zst",
        "payload_sha256 = " + "91ab" * 16,
        "payload_size = 26738688",
        "payload_python = python.exe",
        "payload_version = 3.11",
    ]


def test_comments_and_empty_lines_say_nothing() -> None:
    assert parse("# by hand\n\n" + SMALL.text() + "\n# the end\n", "its name") == SMALL


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("format = 1", "format = 2", "another pymw-package wrote it"),
        ("format = 1\n", "", "another pymw-package wrote it"),
        ("bits = 32", "bits = 16", "bits that makes no sense: '16'"),
        ("bits = 32", "bit = 32", "unknown entry 'bit'"),
        ("bits = 32", "bits", "line 5 is not a new `name = value`"),
        ("bits = 32", "worker = other.zip", "line 5 is not a new"),
        ("pymw_worker_3f2a.zip", "../pymw_worker.zip", "worker that makes no sense"),
        ("worker = pymw_worker_3f2a.zip\n", "", "lacks the entry 'worker'"),
        ("payload_size = 26738688\n", "", "lacks the entry 'payload_size'"),
        ("payload = pymw", "# payload = pymw", "lacks the entry 'payload'"),
        ("payload_size = 2", "payload_size = -2", "payload_size that makes no sense"),
        ("prefer = embedded", "prefer = mine", "prefer that makes no sense"),
        ("zlib,ctypes", "zlib,,ctypes", "modules that makes no sense"),
    ],
)
def test_a_wrong_file_is_refused_in_one_sentence(old: str, new: str, message: str) -> None:
    assert old in FULL.text()
    with pytest.raises(FormatError, match=message) as caught:
        parse(FULL.text().replace(old, new, 1), "its name")
    assert "its name" in str(caught.value)
