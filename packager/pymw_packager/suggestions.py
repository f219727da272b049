"""Says what the user probably means by a command or an option that does not exist.

argparse has no public way to list what a parser takes, so only this module reads its actions.
"""

from __future__ import annotations

import argparse
import difflib
from collections.abc import Iterator, Mapping, Sequence

_SIMILAR = 0.7  # the least ratio of difflib; a wrong suggestion is worse than none


def commands_of(parser: argparse.ArgumentParser) -> Mapping[str, argparse.ArgumentParser]:
    """Return the parsers of the commands directly below this one, by name."""
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            return action.choices
    return {}


def innermost(
    parser: argparse.ArgumentParser, words: Sequence[str]
) -> tuple[argparse.ArgumentParser, Sequence[str]]:
    """Return the parser of the command that a command line begins with, and the remaining words."""
    while words and words[0] in commands_of(parser):
        parser, words = commands_of(parser)[words[0]], words[1:]
    return parser, words


def _all_commands(parser: argparse.ArgumentParser) -> Iterator[argparse.ArgumentParser]:
    for command in commands_of(parser).values():
        yield command
        yield from _all_commands(command)


def for_command(program: argparse.ArgumentParser, words: Sequence[str]) -> list[str]:
    """Return the commands that a command line may mean by its unknown one, such as "pymw project serve"."""
    parser, (unknown, *rest) = innermost(program, words)
    own = commands_of(parser)
    if rest and rest[0] in own:  # as in `pymw project lab serve`
        return [own[rest[0]].prog]
    names = {command.prog: command.prog.rpartition(" ")[2] for command in _all_commands(program)}
    similar = difflib.get_close_matches(unknown.lower(), set(names.values()), 1, _SIMILAR)
    if similar and similar[0] in own:
        return [own[similar[0]].prog]
    return [command for command, name in names.items() if name in similar]


def for_option(parser: argparse.ArgumentParser, typed: str) -> str:
    """Return the option of this command that the user may mean; "" if none is similar."""
    options = {
        option.lstrip("-"): option
        for action in parser._actions
        for option in action.option_strings
        if action.help != argparse.SUPPRESS
    }
    name = typed.partition("=")[0].lstrip("-").lower()
    longer = [option for option in options if len(name) > 1 and option.startswith(name)]
    similar = longer or difflib.get_close_matches(name, options, 1, _SIMILAR)
    return options[similar[0]] if similar and typed.startswith("-") else ""
