"""Ctrl-C ends a build at once, whatever its threads are doing."""

import os
import signal
import subprocess
import sys
import threading

import pytest
from pymw_packager import threads

# The work in each of these never ends, and like a call of zstd it lets Python handle no signal.
STUCK = """
import signal, sys, threading, types
from pathlib import Path
from pymw_packager import command, payload, progress, threads
from pymw_platforms import load

def stuck(*_, **__):
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGINT])
    print("stuck", flush=True)
    threading.Event().wait()

def downloading():
    threads.in_parallel(stuck, range(1))

def compressing():
    stream = types.SimpleNamespace(compress=stuck, flush=stuck)
    payload._compressor = lambda *_: types.SimpleNamespace(compressobj=lambda: stream, stream_writer=stuck)
    Path("runtime").mkdir()
    Path("runtime/python").write_bytes(bytes(3 << 20))
    payload.pack(Path("runtime"), "python", Path(), load("x86_64-pc-linux-gnu"), progress.Progress())

signal.signal(signal.SIGINT, signal.default_int_handler)
sys.exit(command.run("pymw-package", globals()[sys.argv[1]], ()))
"""


@pytest.mark.slow
@pytest.mark.skipif(os.name == "nt", reason="Windows has other signals")
@pytest.mark.parametrize("step", ["downloading", "compressing"])
def test_ctrl_c_does_not_wait_for_a_long_step(step, tmp_path):
    with subprocess.Popen(
        [sys.executable, "-c", STUCK, step], cwd=tmp_path, stdout=subprocess.PIPE
    ) as process:
        try:
            assert process.stdout.readline() == b"stuck\n"
            process.send_signal(signal.SIGINT)
            assert process.wait(60) == 130
        finally:
            process.kill()


def test_values_come_in_order_and_an_error_leaves_no_work_running():
    assert threads.in_parallel(abs, range(0, -100, -1)) == list(range(100))
    running, has_failed = set(), threading.Event()

    def work(number):
        if not number:
            has_failed.set()
            raise ValueError
        running.add(number)
        has_failed.wait()
        running.remove(number)

    with pytest.raises(ValueError):
        threads.in_parallel(work, range(5))
    assert not running
