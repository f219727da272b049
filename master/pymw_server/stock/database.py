"""Connects to the database of a stock project, and reconnects if the connection was lost."""

from __future__ import annotations

import os
import re
import socket
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pymysql
from pymw.errors import ProjectError
from pymysql.cursors import Cursor

from pymw_server.stock.home import DatabaseAccess

_TIMEOUT = 20  # seconds for one answer of the database
_SOCKETS = ("/run/mysqld/mysqld.sock", "/var/lib/mysql/mysql.sock", "/tmp/mysql.sock")
_PORT = 3306
_LOCAL = ("", "localhost")


class Database:
    """A connection, for one thread at a time. Outside `transaction` each statement is committed at once."""

    def __init__(self, access: DatabaseAccess) -> None:
        """Connect. Raises ProjectError with a message that does not show the password."""
        self._access = access
        self._connection = self._connect()
        self._in_transaction = False

    def rows(self, statement: str, arguments: Sequence[Any] = ()) -> list[tuple[Any, ...]]:
        """Return the rows of a SELECT. Raises ProjectError."""
        return list(self._run(statement, arguments).fetchall())

    def change(self, statement: str, arguments: Sequence[Any] = ()) -> int:
        """Execute an UPDATE, INSERT or DELETE; return the number of rows. Raises ProjectError."""
        return self._run(statement, arguments).rowcount

    @contextmanager
    def transaction(self) -> Iterator[None]:
        """Commit the changes in this block together, or none of them if it raises an exception.

        Rows that are read FOR UPDATE stay locked until the end of the block. Raises ProjectError.
        """
        self.change("START TRANSACTION")
        self._in_transaction = True
        try:
            yield
            self.change("COMMIT")
        except BaseException:
            self.close()  # this makes the database undo the changes
            raise
        finally:
            self._in_transaction = False

    def close(self) -> None:
        """Close the connection."""
        if self._connection.open:
            self._connection.close()

    def _run(self, statement: str, arguments: Sequence[Any]) -> Cursor:
        # A new connection would lose the changes and locks of a transaction.
        if not self._in_transaction and not self._is_alive():
            # The database may have been restarted, which closes all connections.
            self.close()
            self._connection = self._connect()
        try:
            cursor = self._connection.cursor()
            cursor.execute(statement, arguments)
        except pymysql.Error as error:
            raise ProjectError(f"the database {self._access.name} failed: {_reason(error)}") from error
        return cursor

    def _is_alive(self) -> bool:
        try:
            self._connection.ping(reconnect=False)
        except pymysql.Error:
            return False
        return True

    def _connect(self) -> pymysql.Connection[Cursor]:
        access = self._access
        host, port = _host_and_port(access.host)
        connection = pymysql.connect(
            host=host or "localhost",
            port=port,
            user=access.user,
            password=access.password,
            database=access.name,
            charset="utf8mb4",
            autocommit=True,
            connect_timeout=_TIMEOUT,
            read_timeout=_TIMEOUT,
            write_timeout=_TIMEOUT,
            defer_connect=True,
        )
        try:
            connection.connect(_local_socket() if host in _LOCAL else None)
        except (pymysql.Error, OSError) as error:
            raise ProjectError(
                f"the database {access.name} cannot be reached as {access.user}: {_reason(error)}"
            ) from error
        return connection


def marks(values: Sequence[Any]) -> str:
    """Return a placeholder for each value, for a statement's `IN (...)`."""
    return ", ".join(["%s"] * len(values))


def _host_and_port(db_host: str) -> tuple[str, int]:
    """Split db_host of config.xml, which BOINC lets end with a port."""
    if match := re.fullmatch(r"([^:]*):([0-9]+)", db_host):
        return match[1], int(match[2])
    return db_host, _PORT


def _local_socket() -> socket.socket | None:
    """Connect to this computer's database through its socket, like MySQL's own clients for localhost.

    A user may be allowed to connect through the socket, but not through TCP. Returns None without a socket.
    This function connects it because PyMySQL leaks a socket that it cannot connect. Raises OSError.
    """
    paths = (os.environ.get("MYSQL_UNIX_PORT", ""), *_SOCKETS)
    path = next((path for path in paths if path and Path(path).exists()), None)
    if path is None:
        return None
    connection = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    try:
        connection.settimeout(_TIMEOUT)
        connection.connect(path)
    except BaseException:
        connection.close()
        raise
    return connection


def _reason(error: pymysql.Error | OSError) -> str:
    if isinstance(error, OSError):
        return error.strerror or str(error)
    return str(error.args[-1] if error.args else error).rstrip(".")
