"""Fakes of programs in a stock project's bin/, as measured on BOINC 8.3: output, effects, exit statuses.

FreshProject puts a script for each into bin/. They exit 0 on nearly every failure, as the real ones do.
They import nothing from PyMW, because each setup starts several of them.
"""

from __future__ import annotations

import functools
import os
import shlex
import shutil
import socket
import subprocess
import sys
import xml.etree.ElementTree as ET
from collections.abc import Callable
from pathlib import Path
from typing import Any, NoReturn

NAMES = ("xadd", "update_versions", "start", "stop")
# A key with the exponent 1, whose signatures a shell can compute: they are the padded digests themselves.
KEY = f"1024\n{'ff' * 128}\n{'00' * 127}01\n.\n"
# Prints a signature, which is valid only with KEY; to say that it cannot, it uses stderr and exit status 1.
SIGN_EXECUTABLE = f"""
if ! {{ read -r bits; read -r modulus; }} < "$2" || [ "$bits" != 1024 ]; then
    echo "can't parse key" >&2
    exit 1
fi
[ "$modulus" = {"ff" * 128} ] && start=0001 || start=0002
digest=$(md5sum < "$1" | od -An -v -N 32 -t x1 | tr -d ' ')
printf '%s\\n' "$start"{"ff" * 93}00 "$digest" .
"""
_NO_DATABASE = "PHP Fatal error:  Uncaught Error: Call to undefined function error_page() in boinc_db.inc:126"
# What a daemon is here: it waits in its folder until it is told to end, at most as long as a test may take.
_DAEMON = """
import sys, time, _signal as signal  # `signal` would double the time of its start
signal.signal(signal.SIGHUP, lambda *_: sys.exit())
if sys.argv[1] == "feeder":  # it makes its shared memory a moment after its start
    import ctypes
    time.sleep(0.3)
    libc = ctypes.CDLL(None)
    segment = libc.shmget(0, 4096, 0o600)
    libc.shmat(segment, None, 0)
    libc.shmctl(segment, 0, None)  # IPC_RMID: it ends with this process
time.sleep(600)
"""
_signatures: dict[bytes, str] = {}


def _die(words: str) -> NoReturn:
    """PHP's die: the words, and exit status 0."""
    print(words)
    sys.exit(0)


@functools.cache
def _setting(name: str) -> str:
    return ET.parse("config.xml").getroot().findtext(f"config/{name}", "").strip()


class Database:
    """The project's database."""

    def __init__(self) -> None:
        import pymysql  # slow to import, and start and stop don't need it

        try:
            self._connection = pymysql.connect(
                unix_socket=os.environ["MYSQL_UNIX_PORT"],
                user=_setting("db_user"),
                password=_setting("db_passwd"),
                database=_setting("db_name"),
                autocommit=True,
            )
        except pymysql.Error:
            print("BoincDb::get_aux(): Couldn't connect to DB 0\n")
            print(_NO_DATABASE)
            sys.exit(255)

    def rows(self, statement: str, values: tuple[Any, ...]) -> list[tuple[Any, ...]]:
        with self._connection.cursor() as cursor:
            cursor.execute(statement, values)
            return list(cursor.fetchall())

    change = rows

    def close(self) -> None:
        self._connection.close()


def xadd(_arguments: list[str]) -> None:
    """Puts the platforms and applications of project.xml into the database."""
    database = Database()
    root = ET.parse("project.xml").getroot()
    for table in ("platform", "app"):
        for element in root.findall(table):
            name, friendly = element.findtext("name", ""), element.findtext("user_friendly_name", "")
            if database.rows(f"SELECT id FROM {table} WHERE name = %s", (name,)):
                print(f"{table} {name} already in DB")
                continue
            columns = "(create_time, name, user_friendly_name)"
            database.change(
                f"INSERT INTO {table} {columns} VALUES (UNIX_TIMESTAMP(), %s, %s)",
                (name, friendly),
            )
            print(f"added {table}: {columns} values (1795582048, '{name}', '{friendly}')")
    database.close()


def update_versions(arguments: list[str]) -> None:
    """Puts apps/NAME/VERSION/PLATFORM into the database."""
    database = Database()
    for argument in arguments:
        if argument != "--noconfirm":
            _die(f"unknown arg {argument}")
    for app in sorted(Path("apps").iterdir()):
        found = database.rows("SELECT id FROM app WHERE name = %s", (app.name,))
        if not found:
            _die(f"app not found: {app.name}")
        for version in sorted(app.glob("[!.]*")):
            major, dot, minor = version.name.partition(".")
            if not (dot and major.isdigit() and minor.isdigit()):
                print(f"{version.name} is not a version number; skipping")
                continue
            for folder in sorted(version.glob("[!.]*")):
                _add_version(database, found[0][0], 100 * int(major) + int(minor), folder)
    database.close()
    Path("reread_db").touch()


def _add_version(database: Database, app: int, number: int, folder: Path) -> None:
    name, _, plan_class = folder.name.partition("__")
    platform = database.rows("SELECT id FROM platform WHERE name = %s", (name,))
    if not platform:
        print(f"         no such platform: {folder.name}")
        return
    key = (app, number, platform[0][0], plan_class)
    same = (
        "SELECT id FROM app_version WHERE appid = %s AND version_num = %s AND platformid = %s "
        "AND plan_class = %s"
    )
    if database.rows(same, key):
        return
    infos, refs = [], []
    for file in ET.parse(folder / "version.xml").iter("file"):
        name = file.findtext("physical_name", "")
        url = f"{_setting('download_url')}/{name}"
        urls = f"<url>{url}</url>\n"
        if file.find("gzip") is not None:
            urls += f"<gzipped_url>{url}.gz</gzipped_url>\n"
        infos.append(f"<file_info>\n<name>{name}</name>\n{urls}{_signature(folder, name)}</file_info>\n")
        refs.append(f"<file_ref>\n    <file_name>{name}</file_name>\n</file_ref>\n")
        _stage(folder / name)
    head = f"<app_version>\n    <app_name>{folder.parts[-3]}</app_name>\n"
    document = "".join([*infos, head, *refs, "</app_version>\n"])
    database.change(
        "INSERT INTO app_version (create_time, appid, version_num, platformid, plan_class, xml_doc) "
        "VALUES (UNIX_TIMESTAMP(), %s, %s, %s, %s, %s)",
        (*key, document),
    )
    print(f"    App version added successfully; ID={database.rows(same, key)[0][0]}")


def _signature(folder: Path, name: str) -> str:
    """Taken from FILE.sig, or made; a key that cannot be read makes an empty one, and that is all."""
    beside, key = folder / f"{name}.sig", Path(_setting("key_dir")) / "code_sign_private"
    if beside.exists():
        signature = beside.read_text(encoding="ascii")
    elif key.exists():
        signature = _sign(folder / name, key)
    else:
        _die(f"   Error: no .sig file for {name}, and no code signing private key")
    return f"<file_signature>\n{signature}</file_signature>\n"


def _sign(path: Path, key: Path) -> str:
    """Sign equal files only once: app versions have most of theirs in common."""
    content = path.read_bytes()
    if content not in _signatures:
        command = ["bin/sign_executable", str(path), str(key)]
        _signatures[content] = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False).stdout
    return _signatures[content]


def _stage(path: Path) -> None:
    there = Path(_setting("download_dir")) / path.name
    if not there.exists():
        shutil.copy(path, there)
    elif there.read_bytes() != path.read_bytes():
        _die(f"Error: files {path} and {there} differ.\nBOINC files are immutable.\nGive it a new name.")


def start(_arguments: list[str]) -> None:
    """Starts the daemons whose host this is; else it says so, and exits 0."""
    name = socket.gethostname().split(".")[0]
    root = ET.parse("config.xml").getroot()
    if _setting("host") != name:
        _die("No daemons for this host found - check host name in config.xml")
    for folder in ("pid", "tmp", "log"):
        Path(f"{folder}_{name}").mkdir(exist_ok=True)
    for daemon in root.findall("daemons/daemon"):
        words = shlex.split(daemon.findtext("cmd", ""))
        process = subprocess.Popen(
            [sys.executable, "-S", "-c", _DAEMON, *words],
            cwd=f"tmp_{name}",
            start_new_session=True,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )
        file = daemon.findtext("pid_file") or f"{words[0]}.pid"
        Path(f"pid_{name}", file).write_text(f"{process.pid}\n", encoding="ascii")
    for mark in ("stop_daemons", "stop_sched"):
        Path(mark).unlink(missing_ok=True)


def stop(_arguments: list[str]) -> None:
    """Tells the daemons to end, and does not wait for it."""
    for mark in ("stop_daemons", "stop_sched"):
        Path(mark).write_text("<stop/>\n", encoding="ascii")
    for path in Path.cwd().glob("pid_*/*.pid"):
        try:
            os.kill(int(path.read_text(encoding="ascii")), 1)
        except ProcessLookupError:
            continue


if __name__ == "__main__":
    tools: dict[str, Callable[[list[str]], None]] = {
        each.__name__: each for each in (xadd, update_versions, start, stop)
    }
    tools[sys.argv[1]](sys.argv[2:])
