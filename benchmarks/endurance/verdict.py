"""Decides from a series of samples whether anything piles up."""

from collections.abc import Iterator, Sequence
from enum import Enum
from statistics import median
from typing import NamedTuple

_FIFTH = 1.2


class Kind(Enum):
    """How a figure is judged. Its name in a sample begins with the value."""

    COUNT = "count"  # files, rows, descriptors, threads or processes: they stay level
    OBJECTS = "objects"
    BYTES = "bytes"
    MEMORY = "memory"  # in bytes; it stays within a fifth of the first half's
    TIME = "time"  # processor seconds for a call; the same
    NAMED = "named"  # the manual says that it grows, so only its rate is shown


# For each job. Caches of Python and of libraries fill slowly, and names and numbers get more digits.
_SLACK = {Kind.COUNT: 0.0, Kind.OBJECTS: 0.5, Kind.BYTES: 50.0}


class Sample(NamedTuple):
    """The calls and jobs so far, and the figures after them, by `key`."""

    calls: int
    jobs: int
    figures: dict[str, float]


def key(kind: Kind, subject: str) -> str:
    """Return the name of a figure in a sample."""
    return f"{kind.value}: {subject}"


def problems(samples: Sequence[Sample]) -> list[str]:
    """Return a sentence for each figure that grows."""
    first, second = _halves(samples)
    sentences = []
    for name, kind, subject in _figures(samples):
        if kind in (Kind.MEMORY, Kind.TIME):
            before, after = median(_series(first, name)), median(_series(second, name))
            if after > _FIFTH * before:
                sentences.append(f"{subject} has grown from {_shown(kind, before)} to {_shown(kind, after)}")
        elif kind is not Kind.NAMED and _grows(second, name, _SLACK[kind]):
            sentences.append(f"{subject} grow by {_rate(second, name):.3g} for each job")
    return sentences


def summary(samples: Sequence[Sample]) -> Iterator[tuple[str, str, str]]:
    """Yield each figure that is ever above 0, with its medians or its rates in the two halves."""
    for name, kind, subject in _figures(samples):
        if not any(_series(samples, name)):
            continue
        if kind is Kind.NAMED:
            first, second = (f"{_rate(half, name):.3g} more a job" for half in _halves(samples))
        else:
            first, second = (_shown(kind, median(_series(half, name))) for half in _halves(samples))
        yield subject, first, second


def _grows(samples: Sequence[Sample], name: str, slack: float) -> bool:
    """Return whether all of the last third are above all of the first. A level count may go up and down."""
    third = max(1, len(samples) // 3)
    early, late = samples[:third], samples[-third:]
    jobs_between = late[0].jobs - early[-1].jobs
    return min(_series(late, name)) > max(_series(early, name)) + slack * jobs_between


def _rate(samples: Sequence[Sample], name: str) -> float:
    series = _series(samples, name)
    return (series[-1] - series[0]) / max(1, samples[-1].jobs - samples[0].jobs)


def _halves(samples: Sequence[Sample]) -> tuple[Sequence[Sample], Sequence[Sample]]:
    middle = len(samples) // 2
    return samples[: max(1, middle)], samples[middle:]


def _figures(samples: Sequence[Sample]) -> Iterator[tuple[str, Kind, str]]:
    for name in dict.fromkeys(name for sample in samples for name in sample.figures):
        kind, _, subject = name.partition(": ")
        yield name, Kind(kind), subject


def _series(samples: Sequence[Sample], name: str) -> list[float]:
    return [sample.figures.get(name, 0.0) for sample in samples]


def _shown(kind: Kind, value: float) -> str:
    if kind is Kind.TIME:
        return f"{value * 1e3:.2f} ms"
    if kind in (Kind.BYTES, Kind.MEMORY):
        return f"{value / 1e6:.1f} MB"
    return f"{value:,.0f}"
