"""Stores the outputs that reach the project by a stay: in an ask, or in a carrier's spare outputs.

They get the names under which a client would have uploaded them. The functions wait for the disk.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.jobs import Workunit
from pymw_worker.errors import FormatError
from pymw_worker.stay import messages as wire

from pymw_server.embedded.http.uploads import Digest, UploadHead, Uploads
from pymw_server.embedded.records.stays import Carrier, HeldJob
from pymw_server.protocol import code_signing


def certified(name: str, nonce: int, workunit: Workunit, secret: bytes) -> dict[str, wire.Output]:
    """Return how a worker uploads the outputs of a result, by their logical names."""
    outputs = {}
    for position, output in enumerate(workunit.outputs):
        file, max_nbytes = jobs.output_name(name, nonce, position), workunit.max_nbytes_of(output)
        certificate = code_signing.certificate(file, max_nbytes, secret)
        outputs[output.logical_name] = wire.Output(file, max_nbytes, certificate)
    return outputs


def store(uploads: Uploads, job: HeldJob, contents: Mapping[str, bytes]) -> dict[str, Digest]:
    """Store outputs as uploads; return the digests of all that are there. Raises UploadRefused, OSError."""
    digests = {}
    for position, output in enumerate(job.workunit.outputs):
        name, data = jobs.output_name(job.name, job.nonce, position), contents.get(output.logical_name)
        if data is not None and len(data) <= job.workunit.max_nbytes_of(output):
            md5 = hashlib.md5(data, usedforsecurity=False).hexdigest()
            upload = uploads.begin(UploadHead(name, len(data), md5, offset=0))
            try:
                if upload.is_wanted():
                    upload.finish(data)
            finally:
                upload.end()
        if (digest := uploads.digest(name)) is not None:
            digests[name] = digest
    return digests


def spare_ask(uploads: Uploads, carrier: Carrier, guest: HeldJob) -> wire.Ask | None:
    """Return the ask in a carrier's spares if it delivers the guest, whose outputs then get their own names.

    A second call finds the same. Raises OSError.
    """
    try:
        ask: wire.Ask = wire.read_ask(uploads.read(carrier.spares[wire.SPARE]))
    except (FileNotFoundError, FormatError):
        return None
    if (ask.job, ask.state) != (guest.name, wire.DONE):
        return None
    for position, output in enumerate(guest.workunit.outputs):
        spare = carrier.spares.get(wire.SPARE_OF.get(output.logical_name, ""))
        digest = uploads.digest(spare) if spare else None
        if spare and digest and digest.nbytes <= guest.workunit.max_nbytes_of(output):
            uploads.rename(spare, jobs.output_name(guest.name, guest.nonce, position))
    ask.left = ask.wait = 0.0
    return ask
