"""The uses of paths that an evaluation has found, and how sure it is of each."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from enum import Enum, IntEnum, auto
from pathlib import PurePath
from typing import NamedTuple

from pymw.files.uses.values import ANY, OneOf, Text, computed, options


class Kind(Enum):
    """What a task does with a path."""

    READ = auto()
    TEST = auto()  # it needs a file, but of a folder only that it is there
    LIST = auto()  # it sees these names, or runs a program among them, and may open none
    SKIP = auto()  # a loop over a listing does nothing with this entry
    FOLDER = auto()  # it creates that folder, or needs it to be there
    WRITE = auto()
    HAND = auto()  # to a library, which reads it if it exists, and may create it otherwise
    MAY_WRITE = auto()


INPUTS = frozenset([Kind.READ, Kind.TEST, Kind.LIST, Kind.HAND])
OUTPUTS = frozenset([Kind.WRITE, Kind.MAY_WRITE])


class Doubt(IntEnum):
    """Why a use may not happen. Of two doubts, the greater one counts."""

    NONE = auto()
    CONDITION = auto()  # it depends on a condition that could not be evaluated
    CHOICE = auto()  # its path is one of several
    NEVER = auto()  # a condition rules it out


class Use(NamedTuple):
    """One use of a path.

    Attributes:
        path: From the program's current folder, with values.ANY and values.DIGITS for unknown parts.
        kind: What is done to it.
        doubt: Why that may not happen.
        found_by: The pattern of the listing that the path comes from; "" if the program spells it out.
    """

    path: str
    kind: Kind
    doubt: Doubt = Doubt.NONE
    found_by: str = ""


class Record:
    """Collects the uses of one evaluation.

    Args:
        texts_in: Yields the texts and paths in a value.

    Attributes:
        uses: In the order in which they were found, so that the latest ones can be taken back.
        doubt: Whether the task gets to the code that is being evaluated.
        folder: The task's current folder there, as a path from the program's.
        listed: For each path that a loop has got from a listing, the pattern of that listing.
    """

    def __init__(self, texts_in: Callable[[object], Iterable[Text]]) -> None:
        self.texts_in = texts_in
        self.uses: list[Use] = []
        self.doubt = Doubt.NONE
        self.folder: object = ""
        self.listed: dict[str, str] = {}

    @property
    def is_live(self) -> bool:
        """Whether the task may get to the code that is being evaluated."""
        return self.doubt is not Doubt.NEVER

    @contextmanager
    def doubting(self, doubt: Doubt) -> Iterator[None]:
        """Evaluate some code with at least this doubt, and return to the present one afterwards."""
        before = self.doubt
        self.doubt = max(before, doubt)
        yield
        self.doubt = before

    def use(self, value: object, kind: Kind) -> None:
        """Note that the texts and paths in a value are used."""
        sure = set(map(id, sure_parts(value)))
        for text in self.texts_in(value):
            self.use_text(text, kind, is_sure=id(text) in sure)

    def use_text(self, text: object, kind: Kind, is_sure: bool) -> None:
        """Note the use of one text or path, which is not sure if it is one of several."""
        with self.doubting(Doubt.NONE if is_sure else Doubt.CHOICE):
            self.use_from_start(self.from_start(text), kind)

    def use_from_start(self, paths: object, kind: Kind) -> None:
        """Note the use of a path that begins at the program's current folder."""
        doubt = max(self.doubt, Doubt.CHOICE) if isinstance(paths, OneOf) else self.doubt
        for path in options(paths):
            if isinstance(path, Text):
                found_by = self._listing_of(str(path)) if doubt is Doubt.CHOICE else ""
                self.uses.append(Use(str(path), kind, doubt, found_by))

    def from_start(self, path: object) -> object:
        """Return the path that leads to the same place from the program's current folder."""
        if self.folder == "" or (isinstance(path, Text) and PurePath(path).is_absolute()):
            return path
        return computed(_joined, self.folder, path)

    def is_entry(self, path: object) -> bool:
        """Return whether some loop has got a path from a listing."""
        if not self.listed or not isinstance(path, Text):
            return False
        return os.path.abspath(path) in self.listed  # noqa: PTH100  links stay as they are

    def _listing_of(self, path: str) -> str:
        """Return the pattern of the first listing on the way to a path; "" if there is none."""
        if not self.listed:
            return ""
        whole = PurePath(os.path.abspath(path))  # noqa: PTH100  links stay as they are
        steps = map(str, [*reversed(whole.parents), whole])
        return next((self.listed[step] for step in steps if step in self.listed), "")


def sure_parts(value: object) -> list[object]:
    """Return a value, and its elements if it is a list: a function that gets paths in one uses them all."""
    return [value, *value] if isinstance(value, (list, tuple)) else [value]


def _joined(folder: Text, path: Text) -> Text:
    """Return a path in a folder. One whose beginning is unknown may be anywhere, and stays as it is."""
    return path if str(path).startswith(ANY) else os.path.join(folder, path)  # noqa: PTH118
