"""The limits that a stock server puts on a request, and the settings that raise them."""

from __future__ import annotations

from pymw.boinc.protocol.backend import LimitExceeded

# PHP's defaults are 20 files in a request, 8 MB in total, and 2 MB for one file.
MOST_FILES = 20
LARGEST_UPLOAD = 7_000_000  # bytes of all files in a request
LARGEST_PIECE = 2_000_000  # bytes

SMALLEST_PIECE = 50_000  # bytes; a server that refuses less is of no use
FILE_COUNT = "max_file_uploads in its php.ini"

_TOO_LARGE = 413
# PHP drops the whole form of a request that is too large, so BOINC finds nothing to quote after the colon.
_EMPTY_FORM = "can't parse request message:"


class FileTooLarge(LimitExceeded):
    """The server refuses a file of `nbytes` bytes, even in a separate request."""

    nbytes = 0


def are_uploads_off(reason: str) -> bool:
    """Return whether BOINC's error message shows that PHP has dropped all files of a request."""
    return reason.startswith("# of uploaded files (0)")


def exceeded_setting(status: int, reason: str) -> str:
    """Return the setting that has stopped a request; "" if none has.

    Args:
        status: HTTP's status of the reply.
        reason: BOINC's error message in it, or "".
    """
    # The status comes first: after Apache has refused a request, PHP still runs, and gets an empty form.
    if status == _TOO_LARGE:
        return "client_max_body_size (nginx) or LimitRequestBody (Apache) in its web server or proxy"
    if reason.strip() == _EMPTY_FORM:
        return "post_max_size in its php.ini"
    if "exceeds upload_max_filesize" in reason:
        return "upload_max_filesize in its php.ini"
    if "doesn't agree with request" in reason:
        return FILE_COUNT
    return ""
