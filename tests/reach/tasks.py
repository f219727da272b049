"""Functions that volunteers call. Each travels as its source, so it imports what it needs itself."""


def where():  # type: ignore[no-untyped-def]
    """Return the path and the version of the Python that this runs in."""
    import sys

    return sys.executable, "{}.{}".format(*sys.version_info[:2])


def mean(numbers):  # type: ignore[no-untyped-def]
    """Return what every Python must agree on."""
    return {"mean": float(sum(numbers)) / len(numbers), "text": "5 \u00b5m", "numbers": numbers}


def width():  # type: ignore[no-untyped-def]
    """Use each module that needs another library; return how wide a pointer is here, in bits."""
    import bz2
    import ctypes
    import decimal
    import hashlib
    import lzma
    import sqlite3
    import ssl
    import xml.parsers.expat
    import zlib

    assert [module.decompress(module.compress(b"x")) for module in (bz2, lzma, zlib)] == [b"x"] * 3
    assert sqlite3.connect(":memory:").execute("SELECT 6 * 7").fetchone() == (decimal.Decimal(42),)
    assert ssl.create_default_context() and hashlib.scrypt(b"", salt=b"", n=2, r=1, p=1)
    assert xml.parsers.expat.ParserCreate().Parse("<a/>", True)
    return 8 * ctypes.sizeof(ctypes.c_void_p)


def line(names):  # type: ignore[no-untyped-def]
    """Use each of these packages; return what does not depend on the platform."""
    import numpy

    x = numpy.arange(6.0)
    found = {"numpy": numpy.polyfit(x, 3 * x + 1, 1).round(6).tolist()}
    if "pandas" in names:
        import pandas

        found["pandas"] = pandas.DataFrame({"x": x, "of": list("aabbcc")}).groupby("of").x.mean().tolist()
    if "scipy" in names:
        import scipy.optimize

        (slope, start), _ = scipy.optimize.curve_fit(lambda x, a, b: a * x + b, x, 3 * x + 1)
        found["scipy"] = [round(float(slope), 6), round(float(start), 6)]
    return found
