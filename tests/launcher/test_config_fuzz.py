"""Whatever bytes the configuration contains, the launcher starts a worker or says what is wrong."""

from __future__ import annotations

import re
import subprocess

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from pymw_packager import in_launcher

from tests.faults.plugin import Held
from tests.launcher.application import Application
from tests.launcher.configurations import GOOD as GOOD_TEXT
from tests.launcher.conftest import MakeFake
from tests.launcher.pythons import forward
from tests.support.soak import rounds

NAMES = ["format", "worker", "python_min", "python_max", "prefer", "modules", "bits", "trust", "revoked"]
NAMES += ["payload", "payload_sha256", "payload_size", "payload_python", "payload_version", "future", ""]
VALUES = ["1", "worker.zip", "2.5", "system", "embedded", "zlib, struct", "64", "../x", "0" * 64, "9" * 40]
VALUES += ["python", "", "a" * 1000, "$(touch trapped)", "`touch trapped`", "'", '"', "-1", "99999999999.9"]
line = st.builds(
    "{}{}{}".format,
    st.sampled_from(NAMES) | st.text(max_size=8),
    st.sampled_from([" = ", "=", " ", "=="]),
    st.sampled_from(VALUES) | st.text(max_size=12),
)
OURS = re.compile(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d \(\d+\): pymw launcher: .")  # not a shell's, nor a panic
GOOD = GOOD_TEXT.splitlines()
lines = st.lists(line, max_size=6).map("\n".join)
configuration = st.builds(
    lambda kept, more, end: ("\n".join([*GOOD[:kept], more]) + end).encode("utf-8", "replace"),
    st.integers(0, 5),
    lines,
    st.sampled_from(["", "\n", "\r\n", "\0", "\x1a"]),
)


@pytest.mark.soak
@pytest.mark.fault("launcher configurations of any bytes")
def test_any_configuration_is_obeyed_or_refused_with_a_message(
    native: Application, fake: MakeFake, held: Held
) -> None:
    tried = 0
    native.path = [fake("python3", forward()).parent]

    # Hypothesis tries the constants of our source; this one would leave no room for later examples.
    @given((configuration | st.binary(max_size=200)).filter(lambda data: in_launcher.END not in data))
    @settings(max_examples=rounds(150, 4000), deadline=None)
    def start(data: bytes) -> None:
        nonlocal tried
        tried += 1
        native.configure(data)
        (native.slot / "started.txt").unlink(missing_ok=True)
        done = subprocess.run(
            native.argv(),
            cwd=native.slot,
            env=native.environment(),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=60,
            check=False,
        )
        said = done.stderr.decode("utf-8", "replace").removesuffix("\n").split("\n")
        if native.started() is None:
            assert done.returncode == 206, said
            assert all(OURS.match(text) for text in said), said
        else:
            assert done.returncode == 0, said
        assert not list(native.root.rglob("trapped"))

    start()
    held("launcher configurations", tried)
