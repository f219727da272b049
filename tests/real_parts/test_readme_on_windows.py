"""The README's steps on a Windows laptop, whose own `serve` builds what a Windows volunteer's client runs."""

import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from pymw_packager.client_process import free_port

from tests.reach import roots
from tests.reach.first_hour import CERTIFICATES, PROGRAM, PROGRAM_ON_VOLUNTEERS
from tests.reach.plugin import Reached
from tests.real_parts import parts
from tests.support.wine import Wine
from tests.windows.scientist import scientist
from tests.windows.waiting import wait_for

SECONDS = 3000
# From 2.1 on, numpy uses a function that Wine's C runtime lacks.
NUMPY = "numpy<2.1"
# The two terminals of the README. They are one program, because each command of a test starts Windows anew.
TERMINALS = """
import os, subprocess, sys, time
os.environ["SSL_CERT_FILE"] = os.environ["PIP_CERT"] = sys.argv[1]
with open("serve.log", "wb") as log:
    serve = [r"C:\\python\\Scripts\\pymw.exe", "project", "serve", "lab"]
    server = subprocess.Popen(serve, stdout=log, stderr=log)
    while not os.path.exists("attached"):
        assert server.poll() is None
        time.sleep(0.5)
    subprocess.run([sys.executable, "program.py"], check=True)
    server.kill()
"""

pytestmark = [*parts.needs(parts.WINDOWS_CLIENT), pytest.mark.timeout(SECONDS + 600)]


@pytest.mark.python311(reason="this numpy has no wheels for the latest versions")
def test_the_readmes_program_runs_on_a_volunteers_windows(
    boinc_client: None, wheel: Path, reached: Reached
) -> None:
    reached(
        table="real",
        system="Wine 10",
        python="embedded",
        tried="the README, with master and `serve` on Windows",
    )
    system = roots.wine("trixie", "amd64")
    for name in (CERTIFICATES, "etc/resolv.conf", "etc/hosts"):  # `serve` and pip download
        (system.path / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(f"/{name}", system.path / name)
    with scientist(system, wheel, [NUMPY]) as laptop, system.folder() as elsewhere:
        (laptop.folder / "program.py").write_text(PROGRAM, encoding="utf-8")
        value = laptop.run("python", "program.py")
        url = f"http://127.0.0.1:{free_port()}/pymw/"
        laptop.run("pymw", "project", "create", "lab", "--url", url)
        key = (laptop.folder / "lab/keys/volunteer_key").read_text("ascii").strip()
        client = parts.windows_client(Wine.create(system, elsewhere / "windows", has_services=True), url, key)
        (laptop.folder / "program.py").write_text(PROGRAM_ON_VOLUNTEERS, encoding="utf-8")
        (laptop.folder / "terminals.py").write_text(TERMINALS, encoding="utf-8")
        certificates = laptop.wine.path(system.path / CERTIFICATES)
        log = laptop.folder / "serve.log"
        with ThreadPoolExecutor() as threads:
            terminals = threads.submit(laptop.run, "python", "terminals.py", certificates, timeout=SECONDS)
            try:
                wait_for(lambda: log.exists() and b"ready: " in log.read_bytes(), terminals)
                client.start()
                reached(client=client.version().removeprefix("BOINC client "))
                (laptop.folder / "attached").touch()
                assert terminals.result() == value
            finally:
                client.stop(10)
                print(log.read_text(errors="replace"))
