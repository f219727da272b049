"""Describes workunits as plain data: their files, and their requirements for volunteers' computers."""

from __future__ import annotations

import functools
import hashlib
import json
import secrets
from dataclasses import dataclass, field, replace
from typing import Any

from pymw_packager import releases
from pymw_packager.releases import CURRENT, Release
from pymw_worker import names
from pymw_worker.formats import manifest
from pymw_worker.layers import listing

from pymw.boinc.protocol import job_names
from pymw.boinc.protocol.job_defaults import DEFAULT_MEMORY, MOST_CORES
from pymw.errors import ProjectError

# Floating-point operations a second of one processor of a typical computer, by the client's benchmark.
TYPICAL_FPOPS = 4e9
# The estimate for a workunit whose run time is unknown.
UNKNOWN_FPOPS = 1e12
# The snapshots of a task in a runtime: the last and the next one, each at most as large as the task's memory.
# If a task needs more memory than declared, the worker writes only those that still fit.
SNAPSHOTS = 2
# A client stops a workunit of unknown run time after this many operations.
MOST_FPOPS = 1e17
HIGHEST_PRIORITY = 1e300
LOWEST_PRIORITY = -HIGHEST_PRIORITY  # of the calls of loops that their program has left

VERSION = "version"  # one of the values of Workunit.alike

_BOUNDS = ("max_nbytes", "delay_bound", "rsc_fpops_est", "rsc_fpops_bound", "memory_bound", "disk_bound")
_ADDED = {
    "alike": False,
    "by_program": False,
    "cores": 1,
    "runtime": "",
    "gpu": "",
    "gpu_memory": 0,
    "shared_disk": "",
    "in_parts": False,
}

# Clients keep sticky files forever, unless the server limits the time after their last use.
STICKY_SECONDS = 14 * 86400
STICKY_FOR = "<sticky/>\n<sticky_lifetime>{}</sticky_lifetime>\n"
STICKY = STICKY_FOR.format(STICKY_SECONDS)

# Clients fail a task whose optional output is too large. Printed output must never cost a task its value, so
# there is room for the largest log, which holds at most 1 MiB of each stream.
LOG_NBYTES = 4 << 20


@dataclass(frozen=True, slots=True)
class Input:
    """An input file of a workunit.

    Attributes:
        file: its name, as returned by `stage`.
        logical_name: the name that the application opens.
        sticky: whether clients keep it for later workunits, for STICKY_SECONDS after its last use.
        platforms: only app versions of these get it; empty: all do.
        disk: of a layer, the bytes that it adds to the workunit's disk_bound. A project keeps this with the
            file, so it is not part of the workunit's text.
        lifetime: of a file that the program releases itself, the seconds that take the place of
            STICKY_SECONDS on a stock server; None for other files. It is not part of the text either.
    """

    file: str
    logical_name: str
    sticky: bool = False
    platforms: tuple[str, ...] = ()
    disk: int = field(default=0, compare=False)
    lifetime: int | None = field(default=None, compare=False)

    @property
    def is_layer(self) -> bool:
        """Whether the worker unpacks it beside the file."""
        return self.logical_name.startswith(listing.file_name(""))


@dataclass(frozen=True, slots=True)
class Output:
    """An output file of a workunit.

    Attributes:
        logical_name: the name that the application writes.
        validated: whether the results of a quorum must have equal files.
        optional: whether a result without the file is a success.
        max_nbytes: maximum size; 0: the workunit's.
    """

    logical_name: str
    validated: bool = True
    optional: bool = False
    max_nbytes: int = 0


RESULT_AND_LOG: tuple[Output, ...] = (Output(names.RESULT), Output(names.LOG, validated=False, optional=True))


def output_files(nbytes: int) -> Output:
    """Return the output that holds a task's own files, up to `nbytes` in all.

    The result lists their hashes, so this output is not compared.
    """
    overhead = nbytes // 1000 + manifest.max_head("files")
    return Output(names.FILES, validated=False, max_nbytes=nbytes + overhead)


@dataclass(frozen=True, slots=True, kw_only=True)
class Workunit:
    """A workunit: an application, its input files, a command line, and its requirements.

    Attributes:
        name: the project remembers it forever; the same name again means the same workunit.
        inputs, outputs: its files.
        command_line: for the application. A client splits it at white space; quotes group, nothing escapes.
        batch: name of the batch that it belongs to; "" for none.
        target_nresults: results that are created at first.
        min_quorum: equal results that it needs.
        max_error_results: results that may fail because of the task; a computer's own problems do not count.
        max_total_results: the most results that are created.
        max_nbytes: maximum size of each output file, bytes; optional files may always have LOG_NBYTES.
        delay_bound: seconds from the moment a client gets a result until its deadline.
        rsc_fpops_est: estimated floating-point operations. Clients use it to ask for as much work as they
            need.
        rsc_fpops_bound: operations after which a client stops it.
        memory_bound, disk_bound: bytes that it may use; computers with less memory do not get it.
        cores: processors that it uses at once.
        alike: whether all its results come from computers of one kind; VERSION: only from one app version.
        by_program: whether the program that submitted it decides which results agree, if they are not equal.
        runtime: the one that the app version must have; "" for a Python. Its replicas go to any platforms.
        platforms: only app versions of these may run it; empty: all may.
        gpu, gpu_memory: what its graphics card must be for, "" if it needs none; and its least bytes.
        shared_disk: a digest of the Python and the directories that its computer must see; "" for none.
        in_parts: whether it may deliver finished calls while it runs, and be sent again without these.
        function, calls: the name of the function that it calls, and how often. They are not a part of its
            text.
        network: the released name of `Job.has_effects`, so it is also true for a task on a shared disk. This
            is not a part of its text either, nor are the following.
        priority: workunits with a higher one are sent before the others of their program.
        is_transient: whether only its running program can collect its value, because that has no run.
        release: that of its program. Only app versions of this release or a later one may run it.
    """

    name: str
    inputs: tuple[Input, ...]
    command_line: str = ""
    outputs: tuple[Output, ...] = RESULT_AND_LOG
    batch: str = ""
    target_nresults: int = 1
    min_quorum: int = 1
    max_error_results: int = 2
    max_total_results: int = 10
    max_nbytes: int = 100_000_000
    delay_bound: float = 86_400.0
    rsc_fpops_est: float = UNKNOWN_FPOPS
    rsc_fpops_bound: float = MOST_FPOPS
    memory_bound: float = DEFAULT_MEMORY
    disk_bound: float = 1e9
    cores: int = 1
    alike: bool | str = False
    by_program: bool = False
    runtime: str = ""
    platforms: tuple[str, ...] = ()
    gpu: str = ""
    gpu_memory: int = 0
    shared_disk: str = ""
    in_parts: bool = False
    function: str = field(default="", compare=False)
    calls: int = field(default=1, compare=False)
    network: bool | None = field(default=None, compare=False)
    priority: float = field(default=0.0, compare=False)
    is_transient: bool = field(default=False, compare=False)
    release: Release = field(default=CURRENT, compare=False)

    def on(self, platform: str) -> Workunit:
        """Return it with only the inputs for the app version of a platform."""
        if not self.platforms:
            return self
        inputs = tuple(file for file in self.inputs if not file.platforms or platform in file.platforms)
        return replace(self, inputs=inputs)

    def check(self) -> None:
        """Check that clients can take this workunit. Raises ProjectError."""
        if not job_names.is_name(self.name) or len(self.name) > 150:
            raise ProjectError(
                f"{self.name!r} cannot name a workunit: use at most 150 letters, digits and . _ - +"
            )
        if len(self.command_line) > 4000 or not self.command_line.isprintable():
            raise ProjectError(
                f"the command line of the workunit {self.name} is too long, or has several lines"
            )
        if not 1 <= self.cores <= MOST_CORES:
            raise ProjectError(f"the workunit {self.name} must use 1 to {MOST_CORES} cores")
        if len(self.batch) > 200 or not self.batch.isprintable():
            raise ProjectError(
                f"{self.batch[:200]!r} cannot name a batch: use one line of at most 200 characters"
            )
        if self.in_parts and (self.target_nresults > 1 or not self.inputs):
            raise ProjectError(f"the workunit {self.name} needs an input and no replicas to deliver in parts")
        self._check_files()
        self._check_limits()

    def _check_files(self) -> None:
        logical = [file.logical_name for file in self.inputs] + [file.logical_name for file in self.outputs]
        if wrong := [name for name in logical if not job_names.is_name(name)]:
            raise ProjectError(f"the workunit {self.name} has a file with the unusable name {wrong[0]!r}")
        if len(set(logical)) != len(logical) or not self.outputs or not self.outputs[0].validated:
            raise ProjectError(
                f"the workunit {self.name} needs a validated output first, and a different name for each file"
            )

    def _check_limits(self) -> None:
        if not 1 <= self.min_quorum <= self.target_nresults <= self.max_total_results <= 1000:
            raise ProjectError(
                f"the workunit {self.name} must have 1 <= min_quorum <= target_nresults <= max_total_results"
            )
        for name in _BOUNDS:
            if not 0 < getattr(self, name) < 1e30:
                raise ProjectError(f"the workunit {self.name} has an impossible {name}")
        if not -HIGHEST_PRIORITY <= self.priority <= HIGHEST_PRIORITY:
            raise ProjectError(f"the workunit {self.name} has an impossible priority")
        if self.max_error_results < 0:
            raise ProjectError(f"the workunit {self.name} has an impossible max_error_results")

    def seconds_on(self, fpops: float) -> float:
        """Return the estimated seconds on a processor with this many operations a second.

        An unknown run time counts as far below the deadline, even for a computer that is on for an hour a
        day.
        """
        seconds = self.rsc_fpops_est / fpops
        return min(seconds, self.delay_bound / 100) if self.rsc_fpops_est == UNKNOWN_FPOPS else seconds

    def max_nbytes_of(self, output: Output) -> int:
        """Return the maximum size of this output in bytes."""
        if output.max_nbytes:
            return output.max_nbytes
        return max(self.max_nbytes, LOG_NBYTES) if output.optional else self.max_nbytes

    def text(self) -> str:
        """Return the workunit as JSON. Equal workunits have equal texts."""
        fields = _fields_of(self)
        fields["inputs"] = [_fields_of(file) for file in self.inputs]
        fields["outputs"] = [_fields_of(output) for output in self.outputs]
        # The project stores these beside the text.
        del fields["function"], fields["calls"], fields["network"], fields["priority"], fields["is_transient"]
        del fields["release"]
        for name, usual in _ADDED.items():
            if fields[name] == usual:  # the text stays as it was before the field existed, for resubmissions
                del fields[name]
        for part in (fields, *fields["inputs"]):
            if not part["platforms"]:
                del part["platforms"]
        for file in fields["inputs"]:
            del file["disk"], file["lifetime"]
        for output in fields["outputs"]:
            if not output["max_nbytes"]:
                del output["max_nbytes"]
        return json.dumps(fields, sort_keys=True, separators=(",", ":"))

    def digest(self) -> bytes:
        """Return a hash of all fields, to detect a different workunit of the same name."""
        return hashlib.sha256(self.text().encode()).digest()


# A server reads a workunit at each request of a client that has it. An entry takes 5 kB, also after its end.
@functools.lru_cache(maxsize=2000)
def read(text: str, release: str = str(CURRENT)) -> Workunit:
    """Read what `Workunit.text` wrote. Pass its stored release if an app version is to be chosen for it."""
    fields: dict[str, Any] = json.loads(text)
    for part in (fields, *fields["inputs"]):
        part["platforms"] = tuple(part.get("platforms", ()))
    fields["inputs"] = tuple(Input(**file) for file in fields["inputs"])
    fields["outputs"] = tuple(Output(**file) for file in fields["outputs"])
    return Workunit(**fields, release=releases.parse(release))


def new_nonce() -> int:
    """Return a random number for the names of a result's outputs, so that they can't be guessed."""
    return secrets.randbits(48)


def output_name(result: str, nonce: int, position: int) -> str:
    """Return the name of an output file, with the result's nonce from `new_nonce`."""
    return f"{result}_r{nonce}_{position}"


def _fields_of(record: Workunit | Input | Output) -> dict[str, Any]:
    """Return the fields by name. `dataclasses.asdict` would copy each value, which takes much longer."""
    return {name: getattr(record, name) for name in record.__dataclass_fields__}
