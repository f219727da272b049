"""Bytes and text under every Python from 2.5 to 3.14. Names and literals differ between these."""

import sys

PYTHON_3 = sys.version_info[0] >= 3
BYTES = type("".encode("ascii"))
TEXT = type("".encode("ascii").decode("ascii"))
_HAS_ISASCII = hasattr(TEXT, "isascii")  # since Python 3.7

try:
    from io import BytesIO  # novm: Python 2.5 takes the other branch
except ImportError:
    from cStringIO import StringIO as BytesIO  # noqa: F401


def to_bytes(text):
    """Encode text as UTF-8. Return bytes unchanged."""
    if isinstance(text, BYTES):
        return text
    return without_lone_surrogates(text).encode("utf-8")


def to_text(data):
    """Return text from text or UTF-8 bytes. Invalid bytes become U+FFFD."""
    if isinstance(data, TEXT):
        return without_lone_surrogates(data)
    return data.decode("utf-8", "replace")


def without_lone_surrogates(text):
    """Replace single halves of surrogate pairs by U+FFFD, because UTF-8 cannot encode them.

    They come from undecodable file names (PEP 383). Python 2 would encode them without an error.
    """
    if _HAS_ISASCII and type(text) is TEXT and text.isascii():  # novm
        return text
    return text.encode("utf-16-le", "surrogatepass").decode("utf-16-le", "replace")


def reason(error):
    """Return the message of an exception on one line, without Python's `[Errno 2]`."""
    if issubclass(type(error), EnvironmentError) and error.strerror:
        return to_text(error.strerror)
    return " ".join(message_of(error).split()) or error.__class__.__name__


def message_of(error):
    """Return str(error) as text, whatever its __str__ does."""
    try:
        return to_text(str(error))
    except UnicodeError:  # Python 2: str() of an exception with a unicode message
        try:
            return to_text(TEXT(error))
        except Exception:
            return to_text("(the message cannot be shown)")
    except:  # __str__ may be the user's code and raise anything
        return to_text("(the message cannot be shown)")


def traceback_of(kind, error, frames, ours=("pymw_worker.", "pymw_calls")):
    """Return a traceback as text, without its first frames in modules whose names begin with `ours`."""
    import traceback  # few tasks fail

    while frames is not None and frames.tb_frame.f_globals.get("__name__", "").startswith(ours):
        frames = frames.tb_next
    try:
        lines = traceback.format_exception(kind, error, frames)
    except:  # the exception's own methods may raise anything
        lines = traceback.format_tb(frames) + [kind.__name__ + "\n"]
    return to_text("").join([to_text(line) for line in lines])
