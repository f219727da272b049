import json

import sim


class Mine(sim.Plugin):
    pass


sim.kind.register(int, lambda value: "int")
for name in ["patched"]:
    setattr(json, name, 5)
