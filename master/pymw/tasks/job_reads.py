"""Holds the findings in which a job says what its calls have read (pymw_worker/reads/job_report.py)."""

from __future__ import annotations

from pymw_worker.formats import input_list

from pymw.tasks.shared_texts import SharedTexts

_MOST_BLOCKS = 10_000  # of one call


class JobReads:
    """The blocks of one job. A volunteer can write any of them."""

    def __init__(self) -> None:
        self._blocks: dict[str, str] = {}  # by their names
        self._names: dict[str, list[str]] = {}  # by the positions of the calls
        self._texts = SharedTexts("\n")

    def take(self, line: str) -> bool:
        """Add a finding; return False if it is about something else."""
        if not line.startswith(input_list.LINE):
            return False
        head, _, rest = line.removeprefix(input_list.LINE).rstrip().partition(" ")
        if head.startswith("="):
            self._blocks[head[1:]] = rest
        else:
            self._names.setdefault(head, []).extend(rest.split())
        return True

    def of_call(self, position: int | None) -> str:
        """Return the fact about what a call of a group has read; without a position, what the job has."""
        if not self._names:
            return ""
        heads = list(self._names) if position is None else [str(position), input_list.ALL_CALLS]
        of_heads = [self._names.get(head, []) for head in heads]
        if position is not None and sum(map(len, of_heads)) > _MOST_BLOCKS:
            return str(input_list.INCOMPLETE)
        names = dict.fromkeys(name for each in of_heads for name in each)
        text = self._texts.of(tuple(self._blocks.get(name, input_list.INCOMPLETE) for name in names))
        return str(input_list.INCOMPLETE) if text is None else text
