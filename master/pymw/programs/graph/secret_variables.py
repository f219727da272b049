"""Finds the variables that must not reach volunteers or a run's folder.

    import config                      # config.py has API_KEY = os.environ["API_KEY"], and STEPS = 10
    def simulate():
        return run(config.STEPS, upload=config.API_KEY is not None)

    master.submit(simulate)            # the code names both, but API_KEY must not be sent

A secret is sent all the same if the function requires it, or if it is written in a source that is sent.
"""

from __future__ import annotations

import os

from pymw_packager import process_environment

from pymw.programs import notices
from pymw.programs.graph.variables import PickledValue, Variable
from pymw.programs.own_modules import imported


def find(values: dict[Variable, PickledValue], required: set[Variable]) -> set[Variable]:
    """Return the variables that look like secrets, or whose pickles contain one."""
    optional = {variable: pickled for variable, pickled in values.items() if variable not in required}
    if not optional:
        return set()
    records = map(imported.of, {variable.module for variable in optional})
    sources = [record.source for record in records if record]

    withheld = set()
    secrets = []
    for variable, pickled in optional.items():
        for secret in notices.secrets_in(variable.name, pickled.value, pickled.objects.values()):
            if not _is_literal_in(sources, secret):
                withheld.add(variable)
                secrets.append(secret)

    # Another variable may hold the same secret under a harmless name, such as a URL with the key in it.
    searched = [secret for secret in notices.recognizable(secrets) if not _is_literal_in(sources, secret)]
    for variable, pickled in optional.items():
        if any(secret in pickled.data for secret in searched):
            withheld.add(variable)
    return withheld


def environment_variables_in(variable: Variable, pickled: PickledValue) -> list[str]:
    """Return the names of the environment variables whose secrets a variable holds."""
    environment = process_environment.copy()
    own = notices.secrets_in(variable.name, pickled.value, pickled.objects.values())
    held = {secret for secret in notices.recognizable(own) if secret in pickled.data}
    return sorted(name for name, value in environment.items() if os.fsencode(value) in held)


def _is_literal_in(sources: list[bytes], text: str | bytes) -> bool:
    data = os.fsencode(text)
    return any(b'"%b"' % data in source or b"'%b'" % data in source for source in sources)
