"""Follows what is known of the values on the interpreter's stack through a function's bytecode.

A stack is a tuple of only its upper values: nothing is known of those below. So an instruction that a newer
Python adds can leave an empty tuple, which is always true.
"""

from __future__ import annotations

import dis
import re
import sys
from collections.abc import Callable
from types import CodeType
from typing import Any, NamedTuple, TypeVar

Value = TypeVar("Value")

_JUMPS = frozenset(dis.hasjrel + dis.hasjabs)
_WITHOUT_FOLLOWER = re.compile(
    r"JUMP_(FORWARD|BACKWARD|ABSOLUTE).*|RETURN_(VALUE|CONST)|RAISE_VARARGS|RERAISE"
)
_OF_LOCAL = re.compile(r"(LOAD|STORE|DELETE)_(?:FAST|DEREF)")
_EFFECTS = {"LOAD": 1, "STORE": -1, "DELETE": 0}


class Step(NamedTuple):
    """An instruction or a part of one, in a form that depends little on the version of Python.

    Attributes:
        operation: Its name. Local variables have LOAD_LOCAL, STORE_LOCAL and DELETE_LOCAL, and
            operators have SUBSCRIPT, INPLACE, MULTIPLY or OPERATOR.
        argument: The name, constant or number that it has.
        effect: By how many values the stack grows if it does not jump.
        target: The position of the step to which it may jump.
        effect_of_jump: By how many values the stack grows then.
    """

    operation: str
    argument: Any = None
    effect: int = 0
    target: int | None = None
    effect_of_jump: int = 0


_AS_IN_NEWER_PYTHONS = {
    "DUP_TOP": [Step("COPY", 1, 1)],
    "DUP_TOP_TWO": [Step("COPY", 2, 1), Step("COPY", 2, 1)],
    "PRECALL": [Step("NOP")],
    "ROT_THREE": [Step("SWAP", 3), Step("SWAP", 2)],
    "ROT_TWO": [Step("SWAP", 2)],
}


def steps_of(code: CodeType) -> list[Step]:
    """Return the steps of a code object, without those of the code inside it."""
    steps: list[Step] = []
    positions = {}  # by the offset of an instruction
    for instruction in dis.get_instructions(code):
        positions[instruction.offset] = len(steps)
        steps.extend(_parts_of(instruction))
    return [step if step.target is None else step._replace(target=positions[step.target]) for step in steps]


def _parts_of(instruction: dis.Instruction) -> list[Step]:
    operation, number = instruction.opname, instruction.arg
    if operation in _AS_IN_NEWER_PYTHONS:
        return _AS_IN_NEWER_PYTHONS[operation]
    effect = dis.stack_effect(instruction.opcode, number, jump=False)
    if instruction.opcode in _JUMPS:
        effect_of_jump = dis.stack_effect(instruction.opcode, number, jump=True)
        return [Step(operation, None, effect, instruction.argval, effect_of_jump)]
    if actions := _OF_LOCAL.findall(operation):  # two of them in STORE_FAST_LOAD_FAST
        names = instruction.argval if len(actions) > 1 else [instruction.argval]
        pairs = zip(actions, names, strict=True)
        return [Step(f"{action}_LOCAL", name, _EFFECTS[action]) for action, name in pairs]
    if operation == "CALL" and sys.version_info[:2] == (3, 11):  # PRECALL has counted the arguments
        return [Step(operation, number, effect - instruction.argval)]
    if operation.startswith(("BINARY_", "INPLACE_")):
        return [_operator(instruction, effect)]
    return [Step(operation, instruction.argval, effect)]


def _operator(instruction: dis.Instruction, effect: int) -> Step:
    operation, symbol = instruction.opname, instruction.argrepr
    if operation in ("BINARY_SUBSCR", "BINARY_SLICE") or symbol == "[]":
        return Step("SUBSCRIPT", None, effect)
    if operation.startswith("INPLACE_") or symbol.endswith("="):
        return Step("INPLACE", None, effect)
    return Step("MULTIPLY" if operation == "BINARY_MULTIPLY" or symbol == "*" else "OPERATOR", None, effect)


def follow(
    steps: list[Step],
    run: Callable[[Step, tuple[Value, ...]], tuple[Value, ...]],
    merge: Callable[[tuple[Value, ...], tuple[Value, ...]], tuple[Value, ...]],
) -> None:
    """Run each step, again and again, until it has had a stack that is true on every way to it.

    Args:
        steps: See `steps_of`.
        run: Returns the stack after a step, given the one before it.
        merge: Returns what is true of two stacks where their ways meet.
    """
    stacks: dict[int, tuple[Value, ...]] = {}
    for start in range(len(steps)):
        if start in stacks:
            continue
        stacks[start] = ()  # the first step, or the handler of an exception
        waiting = [start]
        while waiting:
            position = waiting.pop()
            ways = _ways_from(steps, position)
            if not ways:
                run(steps[position], stacks[position])
            for follower, step in ways:
                stack = run(step, stacks[position])
                if follower in stacks:
                    stack = merge(stacks[follower], stack)
                if stacks.get(follower) != stack:
                    stacks[follower] = stack
                    waiting.append(follower)


def _ways_from(steps: list[Step], position: int) -> list[tuple[int, Step]]:
    """Return the positions that may follow a step, each with the step as it acts on that way."""
    step = steps[position]
    ways = []
    if step.target is not None:
        ways.append((step.target, step._replace(effect=step.effect_of_jump)))
    if position + 1 < len(steps) and not _WITHOUT_FOLLOWER.fullmatch(step.operation):
        ways.append((position + 1, step))
    return ways
