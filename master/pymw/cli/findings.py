"""The findings that `pymw doctor` and `pymw_setup --check` report."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Finding:
    """A finding about one part of a project.

    Attributes:
        good: whether the part is correct.
        text: the finding.
        remedy: what to do if it is not good, in words.
        options: those with which pymw_setup repairs it; None if it cannot.
    """

    good: bool
    text: str
    remedy: str = ""
    options: tuple[object, ...] | None = None


def ok(text: str) -> Finding:
    """Report that something is correct."""
    return Finding(True, text)


def fault(text: str, remedy: str) -> Finding:
    """Report a problem that prevents tasks from running."""
    return Finding(False, text, remedy)


def repairable(text: str, *options: object) -> Finding:
    """Report a problem that pymw_setup repairs with these options."""
    return Finding(False, text, options=options)
