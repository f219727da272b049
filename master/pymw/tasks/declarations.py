"""Each option of tasks declares its properties, so that the rest of PyMW need not know it by name.

    for mode in ("a", "b"):
        with pymw.Master(run="study", some_option=mode) as master:
            print(master.submit(simulate).result())

If the run does not know that the option changes the value, this prints the value for "a" twice. If an
interface does not know the option, it prints the value for neither. So a declaration has no defaults for
these questions, and an interface that it does not name refuses the option.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum, Flag, auto
from typing import Any


class Changes(Enum):
    """The effect of an option, which decides whether a run computes a task again when it differs."""

    HANDLING = auto()  # only when, where and how often the task runs
    CODE = auto()  # the code bundle, whose key is part of the task's key
    VALUE = auto()  # the task's value or files in another way: the option itself is part of the key


class Sharing(Enum):
    """Which calls of a map may go into one task or one volunteer's job."""

    ANY = auto()  # also calls that differ in the option
    EQUAL = auto()  # only calls with the same value of it
    OWN_TASK = auto()  # if it is set, each call is a task; tasks with the same value may share a job
    OWN_JOB = auto()  # if it is set, each call is a task and a job


class Interfaces(Flag):
    """Kinds of interfaces. Each interface is of one kind, and an option names several with `|`."""

    NONE = 0
    MULTICORE = auto()
    GENERIC = auto()
    BOINC = auto()
    EXECUTOR = auto()  # processes of another library's executor, or of MPI
    THREADS = auto()  # the program's own process, which includes the grid simulator
    USERS_OWN = auto()  # a user's class that gets code bundles

    WITH_WORKER = GENERIC | BOINC  # they run the volunteers' worker
    BUILT_IN_PROCESSES = MULTICORE | WITH_WORKER
    PROCESSES = BUILT_IN_PROCESSES | EXECUTOR | USERS_OWN
    ALL = PROCESSES | THREADS


class Support(Enum):
    """How an interface treats a task that has an option."""

    ACTS = auto()
    NEEDLESS = auto()  # the task runs: the option describes something that this interface does not have
    WARNS = auto()  # the task runs without it; only for options that a release has accepted there
    REFUSES = auto()


@dataclass(frozen=True)
class Declaration:
    """The facts about one option.

    Attributes:
        check: Takes the option's name and the user's value, and returns the value in its normal form, which
            is hashable. Raises TypeError or ValueError.
        changes: The option's effect.
        sharing: Which calls may go together.
        acts_on: The interfaces that implement it.
        elsewhere: How all other interfaces treat it.
        complaint: The message if they refuse it or warn; `{}` stands for the value. "": a general one.
        is_in_bundle: Whether the code bundle has all that it says, so that a run need not keep it.
    """

    check: Callable[[str, Any], Any]
    changes: Changes
    sharing: Sharing
    acts_on: Interfaces
    elsewhere: Support = Support.REFUSES
    complaint: str = ""
    is_in_bundle: bool = False

    def __post_init__(self) -> None:
        if self.changes is Changes.VALUE and self.sharing is Sharing.ANY:
            raise ValueError("calls that differ in an option that changes their value cannot share a job")
        if self.changes is Changes.VALUE and self.elsewhere is not Support.REFUSES:
            raise ValueError("an option that changes a value must act or be refused")

    def support(self, kind: Interfaces) -> Support:
        """Return what an interface of this kind does with the option."""
        return Support.ACTS if kind in self.acts_on else self.elsewhere

    def message(self, name: str, value: Any) -> str:
        """Return what to tell a user whose interface does not implement the option."""
        if self.complaint:
            return self.complaint.format(value)
        return f"this interface does not support the option {name}: leave it out, or use another interface"
