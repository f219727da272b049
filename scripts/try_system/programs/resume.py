"""Saves a random token as a checkpoint, and waits to be interrupted. After a restart it returns the token."""

import os
import time
from pathlib import Path

import pymw
from pymw_worker import checkpoint


def remember() -> str:
    if token := checkpoint.load(""):
        return f"loaded {token}"
    token = os.urandom(8).hex()
    checkpoint.save(token)
    Path("unfinished").write_text(token, encoding="ascii")
    Path("unfinished").replace("resume.note")
    time.sleep(300)
    return "no checkpoint"


if __name__ == "__main__":
    with pymw.Master("boinc", project="lab", outputs=False) as master:
        print(master.submit(remember).result())
