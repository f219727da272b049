"""Removes the results and the own inputs of workunits that their program has collected.

Their rows and logs stay until the batch is removed, for credit and for the owner's page.
"""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Sequence

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.statuses import Outcome, State
from pymw_worker import names

from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import input_files
from pymw_server.embedded.records.input_files import is_blob_file
from pymw_server.embedded.records.removal import Leftovers
from pymw_server.embedded.validation.transitions import Role

# A result that may still be reported is then compared with the earlier ones (validation/comparisons.py).
# And a client uploads a carrier's own result again when the stay ends, unless the project still has it.
_HAS_OPEN_RESULT = f"""
SELECT 1 FROM result WHERE result.workunit = workunit.id AND (
    state = {State.IN_PROGRESS:d} OR outcome IN ({Outcome.NO_REPLY:d}, {Outcome.CLIENT_DETACHED:d})
    OR result.id IN (SELECT result FROM comparison) OR result.name IN (SELECT name FROM stay)
    OR (sent IS NOT NULL AND received IS NULL AND role != '{Role.MOVED.value}' AND min_quorum > 1))"""
_WORKUNITS = f"""
SELECT id, name, job, canonical IS NULL OR EXISTS ({_HAS_OPEN_RESULT}) AS is_needed
FROM workunit WHERE name IN (SELECT value FROM json_each(?))"""
# The files of others stay: their computers would be blamed if they reported a file that is missing.
_REPORTED = "SELECT name, nonce FROM result WHERE workunit = ? AND received IS NOT NULL"


def release(db: sqlite3.Connection, layout: Layout, workunits: Sequence[str]) -> tuple[list[str], Leftovers]:
    """Remove the own inputs of these workunits, unless they are still needed. Raises OSError.

    Call it in a transaction. Returns the names of those that are done with or unknown, and their outputs.
    """
    if layout.is_copied():  # the backup's database may be from before their end
        return [], Leftovers()
    needed, inputs, outputs = set[str](), list[str](), list[str]()
    for row in db.execute(_WORKUNITS, (json.dumps(list(workunits)),)).fetchall():
        if row["is_needed"]:
            needed.add(row["name"])
            continue
        workunit = jobs.read(row["job"])
        # The program releases its large data itself, because it may use them again.
        inputs += [file.file for file in workunit.inputs if not file.sticky and not is_blob_file(file.file)]
        outputs += _outputs(db, row["id"], workunit)
        db.execute("DELETE FROM piece WHERE workunit = ?", (row["id"],))
    input_files.drop_finished(db, layout, inputs)
    return [name for name in workunits if name not in needed], Leftovers(outputs=outputs)


def _outputs(db: sqlite3.Connection, identity: int, workunit: jobs.Workunit) -> list[str]:
    positions = [number for number, file in enumerate(workunit.outputs) if file.logical_name != names.LOG]
    results = db.execute(_REPORTED, (identity,)).fetchall()
    return [jobs.output_name(row["name"], row["nonce"], number) for row in results for number in positions]
