"""A valid configuration of the launcher."""

import hashlib

from tests.launcher.application import ARCHIVE

SHA256 = hashlib.sha256(ARCHIVE).hexdigest()
GOOD = f"format = 1\nworker = worker.zip\nworker_sha256 = {SHA256}\npython_min = 2.5\nprefer = system\n"
