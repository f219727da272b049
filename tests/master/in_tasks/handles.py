"""A program with open databases, objects with locks, and names in texts, which its tasks use."""

import random
import sqlite3
import ssl
import struct
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import numpy as np
import pandas as pd
import pymw

BASE = Path(__file__).with_name("numbers.db")
with sqlite3.connect(BASE) as filled:
    filled.execute("create table numbers (n)")
    filled.execute("insert into numbers values (5)")


class Counts:
    def __init__(self):
        self.lock = threading.Lock()
        self.seen = []

    def add(self, value):
        with self.lock:
            self.seen.append(value)
            return len(self.seen)


base = sqlite3.connect(BASE)
base.row_factory = sqlite3.Row
cursor = base.cursor()
behind = sqlite3.connect(BASE)  # no task names this one
front = behind.cursor()
context = ssl.create_default_context()
context.check_hostname = False
threads = ThreadPoolExecutor(2)
squares = np.frompyfunc(lambda n: n * n, 1, 1)
header = struct.Struct("<I")
chance = random.SystemRandom()
counts = Counts()
least, table = 2, pd.DataFrame({"n": [1, 3]})


def look():
    return [
        base.execute("select n from numbers").fetchone()["n"],
        cursor.execute("select n from numbers").fetchone()["n"],
        front.execute("select n from numbers").fetchone(),
        context.check_hostname,
        list(threads.map(abs, [-1])),
        squares(3),
        header.pack(1),
        0 <= chance.random() < 1,
        list(counts.seen),
        table.query("n > @least")["n"].tolist(),
        eval("doubled(2)"),
        globals()["least"],
    ]


def doubled(value):
    return value * least


if __name__ == "__main__":
    with pymw.Master(sys.argv[-1]) as master:
        for number in range(2):
            assert master.submit(look).result(60) == look()
            counts.add(number)  # the next task sees it
        assert master.submit(counts.add, 7).result(60) == 3
    print("right")
