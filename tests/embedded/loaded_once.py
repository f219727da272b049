"""Spares a test's process from compiling the same templates and reading the same certificates again."""

import functools
import os
import ssl
from collections.abc import Iterator
from contextlib import contextmanager
from types import SimpleNamespace
from unittest import mock

import jinja2
from pymw.boinc.remote import http
from pymw_server.embedded.web import rendering


class _CompiledTemplates(jinja2.BytecodeCache):
    def __init__(self) -> None:
        self._codes = {}

    def load_bytecode(self, bucket) -> None:
        bucket.code = self._codes.get((bucket.key, bucket.checksum))

    def dump_bytecode(self, bucket) -> None:
        self._codes[bucket.key, bucket.checksum] = bucket.code


_environment = functools.partial(jinja2.Environment, bytecode_cache=_CompiledTemplates())
_usual_context = functools.cache(ssl.create_default_context)
_USUAL_VARIABLES = {name: os.environ.get(name) for name in ("SSL_CERT_FILE", "SSL_CERT_DIR")}


def _context() -> ssl.SSLContext:
    is_usual = all(os.environ.get(name) == value for name, value in _USUAL_VARIABLES.items())
    return _usual_context() if is_usual else ssl.create_default_context()


@contextmanager
def loaded_once() -> Iterator[None]:
    """In this block, servers share their compiled templates, and masters the system's certificates."""
    with (
        mock.patch.object(rendering, "Environment", _environment),
        mock.patch.object(http, "ssl", SimpleNamespace(**{**vars(ssl), "create_default_context": _context})),
    ):
        yield
