"""Makes the nouns of messages agree with their numbers."""

from __future__ import annotations


def noun(number: float, singular: str, plural: str = "") -> str:
    """Return the words that follow a number. By default, the plural ends with an added s."""
    if number == 1:
        return singular
    return plural or f"{singular}s"


def counted(number: int, singular: str, plural: str = "") -> str:
    """Return a number with its noun, such as "1 task" or "2,000 tasks".

    If a verb follows, give it with both forms: `counted(2, "call waits", "calls wait")`.
    """
    return f"{number:,} {noun(number, singular, plural)}"
