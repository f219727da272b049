"""Tasks in an embedded Python, under a real client: the settings of the volunteer's computer do not count."""

from pathlib import Path
from typing import Any

import pytest
from pymw_packager.trial import Trial

from tests.support.packages import Packages, job_of, value_in

# Without the module that it demands, as on a volunteer's computer, OpenSSL has no ciphers left.
FIPS = """\
openssl_conf = all
[all]
alg_section = algorithms
[algorithms]
default_properties = fips=yes
"""


def look() -> "dict[str, Any]":
    """Return the environment that a task sees."""
    import os
    import ssl
    import subprocess
    import sys

    command = ["python", "-c", "import sys; print(sys.executable, sys.version_info[:2])"]
    context = ssl.create_default_context()
    return {
        "ciphers": len(context.get_ciphers()) > 1,
        "python": subprocess.run(command, capture_output=True, text=True, check=True).stdout.split()[0],
        "own": sys.executable,
        "numba_caches_at_home": os.environ["NUMBA_CACHE_DIR"] == os.path.expanduser("~/numba"),  # noqa: PTH111
    }


def test_openssl_s_settings_and_other_pythons_in_path_are_not_the_task_s(
    boinc_client: None, packages: Packages, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    settings = tmp_path / "openssl.cnf"
    settings.write_text(FIPS)
    version = packages.get("x86_64-pc-linux-gnu", prefer="embedded")
    monkeypatch.setenv("OPENSSL_CONF", str(settings))
    with Trial(tmp_path / "client", version, job_of(look)) as trial:
        ended = trial.wait(60)
    assert ended.succeeded, ended.stderr
    seen = value_in(ended.outputs["pymw_result"])
    assert seen["ciphers"]
    assert seen["numba_caches_at_home"]
    assert seen["python"] == seen["own"]
