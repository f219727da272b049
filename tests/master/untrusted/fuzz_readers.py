"""Feeds mutated files to each reader of strangers' bytes, for a set time, and reports forbidden behaviour.

python tests/master/untrusted/fuzz_readers.py [SECONDS] [READER ...]   (default: 60 seconds for each reader)

Inputs are seeds with a few changes or parts of other seeds, and with a new checksum, so that readers get
further. Seeds are in seeds/READER; inputs that cause a fault are added there, so that they are tried again.
Each reader has its own process with 2 GB of address space; an audit hook forbids it to import, open or start
anything. The variable PYMW_FUZZ_SEED repeats the same mutations; without it, each run tries new ones.
"""

from __future__ import annotations

import hashlib
import os
import random
import subprocess
import sys
import time
import unicodedata  # noqa: F401  # the readers import it for the first name that is not ASCII; here that is an event
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pymw.errors import UntrustedResult
from pymw.results import untrusted_reader
from pymw.results.untrusted.interpreter import OPCODES
from pymw_worker.errors import FormatError
from pymw_worker.formats import arguments, bundle, log, outcome, signatures

SEEDS = Path(__file__).parent / "seeds"
MEMORY = 2_000_000_000
SLOWEST = 10.0  # seconds of processor time for one input
FORBIDDEN = ("import", "open", "exec", "compile", "os.", "subprocess.", "socket.", "pickle.", "ctypes.")
KNOWN_OPCODES = sorted(OPCODES)
LARGEST = 4096  # bytes of an input


@dataclass
class Point:
    """A class that the fuzzed reader may build."""


def read_bundle(data: bytes) -> None:
    code = bundle.read(data)
    code.function()
    signatures.signers(code._box, bundle.KIND, {"0" * 16: bytes(32)})


READERS: dict[str, tuple[Callable[[bytes], Any], type[Exception]]] = {
    "pickle": (untrusted_reader([Point]), UntrustedResult),
    "result": (lambda data: outcome.read(data, 1 << 20), FormatError),
    "log": (lambda data: log.read(data, 1 << 20), FormatError),
    "arguments": (arguments.read, FormatError),
    "bundle": (read_bundle, FormatError),
}


class Target:
    """One fuzzed reader. faults: its forbidden actions."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.read, self.refusal = READERS[name]
        self.faults = 0
        self.inputs = self.accepted = 0
        self.slowest = 0.0
        self._events: list[str] = []

    def watch(self) -> None:
        """From now on, forbid the reader to import, open or start anything."""
        sys.addaudithook(self._note)

    def _note(self, event: str, arguments: object) -> None:
        if event.startswith(FORBIDDEN):
            self._events.append(event)

    def throw(self, data: bytes) -> None:
        """Let the reader read one input."""
        self._events.clear()
        started = time.process_time()
        said = ""
        try:
            self.read(data)
            self.accepted += 1
        except self.refusal:
            pass
        except Exception as error:
            said = f"raised {error!r:.300}"
        done = sorted(set(self._events))
        seconds = time.process_time() - started
        self.inputs += 1
        self.slowest = max(self.slowest, seconds)
        if said or done or seconds > SLOWEST:
            self.faults += 1
            path = SEEDS / self.name / f"fault-{hashlib.sha256(data).hexdigest()[:16]}"
            path.write_bytes(data)
            print(
                f"{path}: {said or 'ended'}; did {', '.join(done) or 'nothing'}; {seconds:.1f} s", flush=True
            )


def mutated(seeds: list[bytes], chance: random.Random) -> bytes:
    """A seed with a few changes, or parts of several."""
    data = bytearray(chance.choice(seeds))
    for _ in range(chance.randrange(1, 6)):
        place = chance.randrange(len(data) + 1)
        other = chance.choice(seeds)
        start = chance.randrange(len(other) + 1)
        match chance.randrange(6):
            case 0:
                data[place : place + 1] = bytes([chance.randrange(256)])
            case 1:
                data[place:place] = chance.choice(KNOWN_OPCODES)
            case 2:
                data[place:place] = other[start : start + chance.randrange(64)]
            case 3:
                del data[place : place + chance.randrange(8)]
            case 4:
                data[place:] = other[start:]
            case 5:
                data[place:place] = data[place : place + 16] * chance.randrange(16)
    return bytes(data[:LARGEST])


def sealed(data: bytes) -> bytes:
    """Return the same container with the correct SHA-256 of its changed manifest."""
    end = data.find(b"\n\n") + 2
    if end < 2 or not data[end:].startswith(b"sha256 "):
        return data
    return data[: end + 7] + hashlib.sha256(data[:end]).hexdigest().encode() + data[end + 71 :]


def fuzz_blindly(target: Target, seeds: list[bytes], seconds: float, seed: int) -> None:
    chance = random.Random(seed)
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        data = mutated(seeds, chance)
        target.throw(data if target.name == "pickle" or chance.random() < 0.3 else sealed(data))


def fuzz(name: str, seconds: float, seed: int) -> int:
    """Fuzz one reader in this process; return 1 if it had faults."""
    limited()
    target = Target(name)
    seeds = [path.read_bytes() for path in sorted((SEEDS / name).iterdir())]
    for data in seeds:
        target.throw(data)  # triggers late imports now
    target.faults = 0
    target.watch()
    for data in seeds:
        target.throw(data)
    fuzz_blindly(target, seeds, seconds, seed)
    print(
        f"{name}: {target.inputs} inputs, {target.accepted} of them read, {target.faults} faults, "
        f"slowest {target.slowest:.3f} s"
    )
    return 1 if target.faults else 0


def limited() -> None:
    """Limit the memory of this process."""
    try:
        import resource  # Windows has none
    except ImportError:
        return
    resource.setrlimit(resource.RLIMIT_AS, (MEMORY, MEMORY))


def main(words: list[str]) -> int:
    if words[:1] == ["--one"]:
        return fuzz(words[1], float(words[2]), int(words[3]))
    seconds = words[0] if words else "60"
    seed = os.environ.get("PYMW_FUZZ_SEED", str(time.time_ns()))
    codes = [
        subprocess.run([sys.executable, __file__, "--one", name, seconds, seed], check=False).returncode
        for name in words[1:] or READERS
    ]
    return 1 if any(codes) else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
