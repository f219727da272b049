"""Spares projects without TLS the system's certificates, which each connection would load in 0.1 s.

That includes the connections to the database, because PyMySQL prepares TLS before it knows the server.
"""

import os

import pytest

_VARIABLE = "SSL_CERT_FILE"
_USUAL = os.environ.get(_VARIABLE)


def leave_out(patch: pytest.MonkeyPatch) -> None:
    """Give this process, and those that it starts, an empty file of certificates."""
    patch.setenv(_VARIABLE, os.devnull)


def restore(patch: pytest.MonkeyPatch) -> None:
    """Undo `leave_out`, for a test that may download something."""
    if _USUAL is None:
        patch.delenv(_VARIABLE, raising=False)
    else:
        patch.setenv(_VARIABLE, _USUAL)
