"""Files of requirements are read as pip reads them."""

from __future__ import annotations

import random

import pytest
from pymw_packager.interpreters import markers

PIECES = [
    "numpy",
    "==2.0",
    " ",
    "# words",
    " # words",
    "#",
    "\\",
    "\\\\",
    "\n",
    "\\\n",
    "--hash=sha256:0",
    "a#b",
]


def test_a_comment_that_ends_in_a_backslash_joins_nothing() -> None:
    text = "# like C:\\\nnumpy==2.0 \\\n  --hash=sha256:0\nscipy\n"
    assert list(markers.logical_lines(text)) == ["numpy==2.0   --hash=sha256:0", "scipy"]


def test_lines_are_pips_own() -> None:
    req_file = pytest.importorskip("pip._internal.req.req_file")
    seeded = random.Random(34)
    for _ in range(5000):
        text = "".join(seeded.choices(PIECES, k=seeded.randint(1, 12)))
        joined = req_file.join_lines(enumerate(text.splitlines(), 1))
        expected = [line for _, line in req_file.ignore_comments(joined)]
        assert list(markers.logical_lines(text)) == expected, text
