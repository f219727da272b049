"""Tasks compute local times as their program does."""

import os
import subprocess
import sys

import pytest

SUMMER_RULES = "EST5EDT,M3.2.0,M11.1.0"  # no database has a file of this name
CLOCK = """
import random, time
from datetime import date, datetime
NOON = datetime(2026, 7, 1, 12).timestamp()

def look():
    moments = [1793511000, 1793514600, *random.Random(1).sample(range(10**6, 2 * 10**9), 300)]
    seen = [NOON, time.timezone, time.altzone, time.daylight, time.tzname]
    for moment in moments:
        local, fields = datetime.fromtimestamp(moment), time.localtime(moment)
        seen += [repr(local), local.timestamp(), repr(local.astimezone()), str(date.fromtimestamp(moment))]
        seen += [tuple(fields), time.mktime(fields), time.ctime(moment), time.strftime("%H %z %Z", fields)]
    return seen
"""
ON_GENERIC = """
import clock, pymw, time
with pymw.Master("generic", run="study") as master:
    print(master.submit(clock.look).result() == clock.look(), master.submit(time.ctime, 0).result())
"""
WITHOUT_TZSET = """
import os, time
from pymw.programs.settings import time_zone
from pymw_worker import names
from pymw_worker.task_process.time_zone import adopt
(fact,) = time_zone.facts().values()
exec(open("clock.py").read())
expected = look()
os.environ["TZ"] = "UTC"
time.tzset()
del time.tzset
os.environ[names.SLOT_VARIABLE] = "."
adopt(fact)
os.environ["TZ"] = "UTC"
exec(open("clock.py").read())
assert look() == expected
assert abs(datetime.now().timestamp() - time.time()) < 60
"""
# Lima has New York's time only in winter. Without time.tzset, the process keeps its zone.
CHANGED_VARIABLE = """
import io, os, zoneinfo
from datetime import datetime
from pymw.programs.settings import time_zone
os.environ["TZ"] = "America/Lima"
sent = zoneinfo.ZoneInfo.from_file(io.BytesIO(time_zone.current().rules))
assert datetime.fromtimestamp(1783000000, sent).replace(tzinfo=None) == datetime.fromtimestamp(1783000000)
"""


def run(folder, program, zone):
    (folder / "clock.py").write_text(CLOCK)
    (folder / "program.py").write_text(program)
    command, variables = [sys.executable, "program.py"], {**os.environ, "TZ": zone}
    done = subprocess.run(
        command, cwd=folder, env=variables, capture_output=True, text=True, timeout=120, check=False
    )
    assert done.returncode == 0, done.stderr
    return done


@pytest.mark.slow
@pytest.mark.parametrize("zone", ["America/New_York", SUMMER_RULES])
def test_a_task_has_the_zone_and_a_run_keeps_its_values_in_another(tmp_path, zone):
    first = run(tmp_path, ON_GENERIC, zone)
    assert first.stdout == "True Wed Dec 31 19:00:00 1969\n" and "time zone" not in first.stderr
    if zone == SUMMER_RULES:
        later = run(tmp_path, ON_GENERIC, "JST-9")
        assert later.stdout == first.stdout
        assert "using results from the time zone EST -5/EDT -4, not JST +9" in later.stderr


@pytest.mark.parametrize("zone", ["Australia/Sydney", SUMMER_RULES])
def test_python_has_the_zone_where_the_system_takes_none(tmp_path, zone):
    run(tmp_path, WITHOUT_TZSET, zone)


def test_a_variable_that_is_not_in_force_does_not_choose_the_zone(tmp_path):
    run(tmp_path, CHANGED_VARIABLE, "America/New_York")
