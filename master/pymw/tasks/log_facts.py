"""Names the facts of `future.log` that a worker's log must not supply, because a volunteer can write any."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

# The project states these about the computer, as far as it knows them.
HOST = "host"  # its number
PLATFORM = "boinc-platform"  # of the app version: a 64-bit computer may have run a 32-bit one
JOIN_SCRIPT = "join-script"  # present if such a script has started it
PROCESSORS = "processors"
FPOPS = "fpops"
QUORUM = "quorum"  # the numbers of all computers whose results have agreed, if there are several

# The program adds these for a run.
MODULES = "modules"  # that the task may have imported by name, with their checksums
DOUBTS = "doubts"  # has a line for each
WRONG = "wrong"  # has a line for each proven doubt: its cause, and its message (wrong_values.py)
WRONG_CALLS = "wrong-calls"  # the positions of the calls of a chunk that these concern, unless all
POSITION = "call-position"  # of a collected result in its job, from which it gets its findings
DRAWS = "draws"  # the variables through which it was the first to draw from a generator
OUTPUT_FILES = "output-files"
OUTPUT_FOLDER = "output-folder"
CHANGED_INPUT = "changed_input"  # a file that has changed while the task waited or ran
READS = "reads"  # the blocks that its process has reported, until the run has turned them into INPUTS
INPUTS = "inputs"  # the files, listings and variables that its value depends on (runs/inputs.py)
COLLECTED = "collected"  # the job of a result that `pymw collect` has saved, and no program has checked
ADOPTED = "adopted"  # for a copy that `pymw adopt` has allowed: see `adopted_from`

_OF_PROJECT = {HOST, PLATFORM, JOIN_SCRIPT, PROCESSORS, FPOPS, QUORUM}
_OF_RUN = {MODULES, DOUBTS, WRONG, DRAWS, OUTPUT_FILES, OUTPUT_FOLDER, CHANGED_INPUT, COLLECTED, ADOPTED}
_RESERVED = _OF_PROJECT | _OF_RUN | {WRONG_CALLS, POSITION, READS, INPUTS}


def of_computer(host: int | str, platform: str, is_scripts: bool) -> dict[str, str]:
    """Return the facts that a project has stated about a computer, without those that are empty."""
    facts = {HOST: str(host), PLATFORM: platform, JOIN_SCRIPT: "yes" if is_scripts else ""}
    return {name: fact for name, fact in facts.items() if fact}


def computer_in(facts: Mapping[str, str]) -> str | None:
    """Return the name of the volunteer's computer that has made a call; None if the project does not say."""
    return f"computer {facts[HOST]}" if HOST in facts else None


def of_quorum(hosts: Iterable[int | str]) -> dict[str, str]:
    """Return the fact about the computers whose results have agreed; none for a single one."""
    numbers = list(map(str, hosts))
    return {QUORUM: " ".join(numbers)} if len(numbers) > 1 else {}


def adopted_from(facts: Mapping[str, str]) -> tuple[int, int]:
    """Return the id of the function that has computed an adopted value, and its version."""
    function, version = facts[ADOPTED].split()
    return int(function), int(version)


def joined(logged: Mapping[str, str], known: dict[str, str]) -> dict[str, str]:
    """Return the facts of a worker's log, together with those that the project or the program knows."""
    return {name: fact for name, fact in logged.items() if name not in _RESERVED} | known
