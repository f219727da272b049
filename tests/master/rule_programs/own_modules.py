"""Tasks see the program's own modules as the program has them."""

import sys

import pymw
from checks import checker

master = pymw.Master(sys.argv[1], max_workers=1)
is_local = sys.argv[1] == "multicore"
check = checker(master)

sys.argv += ["--dt", "2"]
import json

import plugin  # noqa: F401  importing it changes sim and json
import sim

check(sim.look)
check(lambda: ([one.__name__ for one in sim.Plugin.__subclasses__()], sim.kind(1), json.patched))
if is_local:
    functions = sim.count, sim.cached, lambda: sim.cached()
    assert [master.submit(f).result() for f in functions] == [1, 2, 2]
    sim.cached.cache_clear()
    assert [master.submit(f).result() for f in (sim.cached, sim.count)] == [1, 2]
    for _ in range(2):
        sim.seen = []
        assert master.submit(sim.count).result() == 1
for change in "pass", "del sim.count.unit", "sim.count.step = 2", "del sim.count.step":
    exec(change)
    check(lambda: dict(vars(sim.count)))
check(lambda: sim.parser.parse_known_args()[0].dt)
