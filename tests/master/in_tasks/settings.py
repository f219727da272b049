"""A program that makes settings at its top, and does other things there that must happen once."""

import decimal
import logging
import sys
import warnings
from pathlib import Path

import house_rules  # noqa: F401  it makes settings, too, and no task imports it
import numpy as np
import pymw

HERE = Path(__file__).parent
decimal.getcontext().prec = 50
np.set_printoptions(precision=3)
warnings.simplefilter("error")
sys.setrecursionlimit(3456)
logging.basicConfig(filename=HERE / "messages", level=logging.INFO, format="%(levelname)s: %(message)s")
with (HERE / "work").open("a") as file:
    file.write("done\n")


def look():
    import json

    logging.info("hello")
    try:
        np.array([1.0]) / 0
    except FloatingPointError as error:
        raised = str(error)
    try:
        warnings.warn("now", stacklevel=1)
    except UserWarning:
        raised += " and warned"
    values = [decimal.Decimal(1) / 3, sys.getrecursionlimit(), repr(np.array([1 / 3])), raised]
    return [*values, json.JSONEncoder.item_separator]


if __name__ == "__main__":
    expected = look()
    assert expected[-1] == "; "
    with pymw.Master(sys.argv[-1]) as master:
        future = master.submit(look)
        assert future.result(60) == expected, future.result()
        assert future.stderr.splitlines() == ["INFO: hello"], future.stderr
        decimal.getcontext().prec = 10
        assert master.submit(look).result(60)[0] == decimal.Decimal("0.3333333333")
    assert (HERE / "work").read_text() == "done\n"
    assert (HERE / "messages").read_text().count("hello") == (1 if sys.argv[-1] == "generic" else 3)
    print("right")
