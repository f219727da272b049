"""A program that calls `pymw project serve` finds its process unchanged afterwards."""

import subprocess
import sys

import pytest
from pymw_server.embedded.project import Project

from tests.embedded.server import reserved_port

pytestmark = pytest.mark.slow

# It needs its own process: pytest's root logger has handlers, so the command would add none.
PROGRAM = """
import gc, logging, os, signal, sys, threading, time, urllib.request
from pymw.cli.main import main
from pymw_packager.client_process import answers

def state():
    handlers = [signal.getsignal(number) for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)]
    tuning = sys.getswitchinterval(), gc.get_threshold()
    return handlers, tuning, logging.root.level, logging.root.handlers[:], os.getenv("PYMW_DEBIAN_MIRROR")

def stop(port):
    while not answers(port):
        time.sleep(0.05)
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.1:{port}/pymw/").read()
    os.kill(os.getpid(), signal.SIGTERM)

signal.signal(signal.SIGHUP, signal.SIG_IGN)  # as nohup does
before = state()
threading.Thread(target=stop, args=[int(sys.argv[1])], daemon=True).start()
assert main("project serve lab --no-build --log server.log --debian-mirror .".split()) == 0
assert state() == before, (before, state())
"""


def test_serve_restores_what_it_has_set(tmp_path):
    with reserved_port() as port:
        Project.create(tmp_path / "lab", name="Lab", url=f"http://127.0.0.1:{port}/pymw/").close()
        subprocess.run([sys.executable, "-c", PROGRAM, str(port)], cwd=tmp_path, check=True, timeout=200)
    assert "INFO serving" in (tmp_path / "server.log").read_text()
