"""Jobs of one batch."""

from __future__ import annotations

import os
from typing import Any

from pymw.boinc.protocol.backend import Job
from pymw.boinc.protocol.job_defaults import Demand
from pymw.boinc.remote.backend import RemoteBackend

BATCH = "pymw_0123456789ab"


def jobs(backend: RemoteBackend, count: int, batch: str = BATCH, **demand: Any) -> list[Job]:
    bundle = backend.stage(os.urandom(10), batch)
    asked = Demand(**demand)
    return [Job(f"{batch}_{number}", bundle, os.urandom(10), "--python 3", asked) for number in range(count)]
