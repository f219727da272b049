"""The optional abilities of a project, besides running jobs.

`backend.Backend` inherits them all, and their members' defaults say that it lacks them. To give a backend an
ability, override the members of that class.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from pymw_packager.layers.targets import Target

from pymw.boinc.protocol.job_defaults import Demand
from pymw.boinc.protocol.project_facts import Pythons
from pymw.boinc.protocol.project_releases import ProjectReleases
from pymw.boinc.protocol.task_messages import TaskMessages
from pymw.boinc.protocol.waiting_reasons import NEW, Reason
from pymw.errors import PyMWError
from pymw.tasks import platform_names
from pymw.tasks.agreement import Agreement
from pymw.tasks.counts import FunctionCounts

_NO_JOB = "pymw_none"  # a name that no program gives to a job


@dataclass(frozen=True)
class Receipt:
    """A project's answer to a program's counts.

    Attributes:
        is_shown: whether its pages show them.
        is_cancelled: whether its owner has cancelled the program.
    """

    is_shown: bool = False
    is_cancelled: bool = False


@dataclass(frozen=True)
class Advice:
    """What slows a program.

    Attributes:
        cause: LIMIT for a setting of the project, OVERHEAD for jobs that cost more than their calls, or
            another word.
        text: the cause and its remedy, for the program's author.
    """

    LIMIT = "limit"
    OVERHEAD = "overhead"

    cause: str
    text: str


@dataclass(frozen=True)
class Comparison:
    """A result that the program must compare with earlier ones of its job.

    Attributes:
        job, result: their names.
        file: the result's file.
        earlier: files of earlier results by their names.
    """

    job: str
    result: str
    file: Path
    earlier: dict[str, Path]


@dataclass(frozen=True)
class Computer:
    """A volunteer's computer, as it describes itself; `seen` is the unix time of its last request."""

    number: int
    name: str
    platform: str
    processors: int
    seen: float


@dataclass(frozen=True)
class Overview:
    """A project at a glance.

    Attributes:
        url: of its public page.
        processors: that its active computers lend; 0 if it does not say.
        computers: the most recently seen; empty if it does not name them.
        unlisted: how many more computers it has.
        obstacle: why a new job would go to no computer; "" if it would, or if that is unknown.
    """

    url: str
    processors: int = 0
    computers: Sequence[Computer] = ()
    unlisted: int = 0
    obstacle: str = ""


@dataclass(frozen=True)
class PlatformOffer:
    """The platforms that a project serves, and those to which it can restrict a job.

    Attributes:
        served: those whose computers may get its jobs; empty if it does not say.
        selectable: those to which it can restrict a job.
    """

    served: Collection[str] = ()
    selectable: Collection[str] = ()

    @classmethod
    def of_embedded_project(cls) -> PlatformOffer:
        """Return all platforms: the server builds an app version when the first computer needs it."""
        return cls(platform_names.known(), platform_names.known())


class StatesOffers:
    """Says what its app versions and computers offer, so that a task is refused early or fits them."""

    def releases(self) -> ProjectReleases:
        """Return the releases of its server and its app versions, as they are now."""
        return ProjectReleases()

    def server_remedy(self) -> str:
        """Return what gives the project a later server once PyMW is upgraded there, as an imperative."""
        return f"run `{self.packaging_command()} --restart`"

    def app_version_remedy(self, folders: Sequence[str]) -> str:
        """Return what replaces the app versions with these folders' names, as an imperative."""
        return f"run `{self.packaging_command()} --restart` on its server"

    def can_agree(self, agreement: Agreement) -> bool:
        """Return whether the project can check that results agree in this way."""
        return True

    def offers_cores(self, cores: int) -> bool:
        """Return whether a task may use this many cores."""
        return True

    def offers_runtime(self, runtime: str) -> bool:
        """Return whether there are app versions with this runtime; "" is a normal Python."""
        return True

    def cards(self) -> tuple[Sequence[str], int | None]:
        """Return the values that the options gpu ("" for no card) and gpu_memory (at most) may have."""
        return ("",), None

    def pythons(self) -> Sequence[Pythons]:
        """Return the Pythons of the volunteers' app versions; empty if the project does not report them."""
        return ()

    def targets(self) -> Sequence[Target]:
        """Return the app versions that the project's computers get; empty if it does not report them."""
        return ()

    def platform_offer(self, has_card: bool) -> PlatformOffer:
        """Return the platforms for jobs with or without a graphics card. Cheap, never blocks."""
        return PlatformOffer()

    def attended_platforms(self) -> Mapping[str, int]:
        """Count its computers of the last day by the platforms of the app versions that they get."""
        return {}

    def packaging_command(self) -> str:
        """Return the command that builds the next app versions on the server; options may follow it."""
        return "pymw_setup --upgrade"

    def demand(self) -> Demand:
        """Return the default requirements of a job."""
        return Demand()

    def processors(self) -> int:
        """Return how many processors its active computers lend; 0 if it does not say."""
        return 0

    def overview(self) -> Overview | None:
        """Return its page and its computers; None if it has no page."""
        return None

    def idle_computers(self) -> int:
        """Return how many of its computers have asked lately, and have no job; 0 if it does not say."""
        return 0

    is_embedded: bool = False
    """Whether it is an embedded project, which learns how long functions take, and reports on all jobs."""


class HasLimits:
    """Limits what it accepts, and may be away or lose jobs."""

    def max_input(self) -> int:
        """Return the bytes of an input file that the project surely accepts; 0 for any size."""
        return 0

    def free_bytes(self) -> int | None:
        """Return the room on its disk for the files of jobs; None if it does not say. Cheap, never blocks."""
        return None

    def is_full(self) -> bool:
        """Return whether the project cannot accept more jobs now, nor any other request."""
        return False

    def may_recover(self, error: PyMWError) -> bool:
        """Return whether to continue after this error, because the project may come back."""
        return False

    def silent_seconds(self) -> float:
        """Return for how long the project has left requests unanswered. Cheap, never blocks."""
        return 0.0

    def lost(self, names: Sequence[str]) -> set[str]:
        """Return which of these jobs must be submitted again, because the project no longer has them.

        This happens after an earlier state of the project was restored.
        """
        return set()


class RelaysMessages:
    """Passes on what running tasks and their program have to say."""

    takes_messages: bool = False
    """Whether running tasks can send messages from volunteers' computers through it."""

    def messages(self, batch: str) -> Iterable[tuple[str, TaskMessages]]:
        """Return the new messages of a batch's running tasks, with the jobs' names."""
        return ()

    def note_calls(
        self, batch: str, functions: Mapping[str, FunctionCounts], earlier: Sequence[str]
    ) -> Receipt:
        """Let the project's pages show the progress of a batch's program.

        Args:
            earlier: The batches of the programs whose jobs it has adopted.
        """
        return Receipt()

    def advice(self, batch: str) -> Advice | None:
        """Return what slows a program, with the remedy; None if the project knows none."""
        return None


@dataclass(frozen=True)
class StoredPiece:
    """Some bytes of a part (pymw_worker/formats/parts.py), as the project keeps them for the program.

    Attributes:
        number: Later pieces have higher ones.
        part: A name that only the pieces of this part have.
        host: The number of the computer that has sent it.
        platform: That of its app version.
        is_scripts: Whether a join script has started that computer.
    """

    job: str
    number: int
    part: str
    is_last: bool
    host: int
    data: bytes
    platform: str = ""
    is_scripts: bool = False


@dataclass(frozen=True)
class FailedCalls:
    """The positions of a job's calls that have raised or crashed, and whether no other finished call has."""

    positions: frozenset[int]
    is_complete: bool


class KeepsParts:
    """Keeps the calls that jobs deliver while they run."""

    def delivered_calls(self, batch: str) -> Mapping[str, int]:
        """Return how many of their first calls a batch's unfinished jobs have delivered, if any."""
        return {}

    def recall(self, names: Sequence[str]) -> set[str]:
        """Cancel those of a few jobs that no computer can have begun, and return them. Raises PyMWError.

        The others end after their running call, if they deliver in parts. Only embedded projects are asked.
        """
        return set()

    def postpone(self, names: Sequence[str]) -> None:
        """Give a few jobs the lowest priority. Only embedded projects are asked. Raises PyMWError."""

    def failed_calls(self, names: Sequence[str]) -> Mapping[str, FailedCalls]:
        """Return the failures in the parts and results of those of these jobs of which it can tell."""
        return {}

    def pieces(self, after: Mapping[str, int]) -> Sequence[StoredPiece]:
        """Return the next pieces of some jobs, given the number of the last one that was read of each."""
        return ()


class AsksToCompare:
    """Lets the program decide whether results agree."""

    def comparisons(self, batch: str) -> Iterable[Comparison]:
        """Yield the results of a batch that the program must compare. Their files exist until the next."""
        return ()

    def end_comparison(self, result: str, agrees_with: str) -> None:
        """Report the earlier result that one agrees with; "" for none. Both are names."""
        raise NotImplementedError


class ExplainsWaiting:
    """Knows why jobs have not ended."""

    def reasons(self, names: Sequence[str]) -> dict[str, Reason]:
        """Return why these jobs have not ended, as far as the project knows."""
        return {}

    def obstacle(self) -> Reason | None:
        """Return why a new job would go to no computer now; None if it would, or if that is unknown.

        Its kind is waiting_reasons.BUILDING while the server builds an app version that is needed.
        """
        reason = self.reasons([_NO_JOB]).get(_NO_JOB)
        return None if reason is None or reason.kind == NEW else reason
