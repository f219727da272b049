"""Reads config.xml, which describes the folder of a project of the stock BOINC server.

The command line of pymw_assimilator in it is read with that program's own rules.
"""

from __future__ import annotations

import hashlib
import os
import re
import shlex
import xml.etree.ElementTree as ET
from collections.abc import Container
from dataclasses import dataclass, field
from pathlib import Path

from pymw.boinc.protocol import project_status
from pymw.boinc.protocol.job_names import CARD_APP
from pymw.errors import ProjectError
from pymw.system import files
from pymw.terminal import typed
from pymw_packager.names import APP
from pymw_packager.user_path import user_path

ASSIMILATOR = "pymw_assimilator"
_WORD = re.compile(r"""(?:[^\s"'\\]|\\.|"(?:[^"\\]|\\.)*"|'[^']*')+""", re.DOTALL)
_FEEDER_QUERY_SIZE = 200
_SUGGESTED_TASK_DIR = "pymw_tasks"  # in the project's folder
# -p DIR, -pDIR, --pymw DIR, --pymw=DIR, and a long option with one dash.
_TASK_DIR = re.compile(r"--?p(?:y|ym|ymw)?(?:=|$)|-p")
_APP = re.compile(r"--?app(?:=|$)")

_FEEDER_SLOTS = 100

AGREE = "pymw_agree"
APPS = (APP, CARD_APP)


def split_command(command: str) -> list[str]:
    """Split a daemon's command line into words, like bin/start; no words if a quote is not closed."""
    try:
        return shlex.split(command)
    except ValueError:
        return []


def is_assimilator(command: str, apps: Container[str] = APPS) -> bool:
    """Return whether a daemon is the assimilator of one of these applications."""
    words = split_command(command)
    return bool(words) and Path(words[0]).name == ASSIMILATOR and (_value(command, _APP) or APP) in apps


def task_dir(command: str) -> str:
    """Return the TASK_DIR in an assimilator's command line; "" if it has none."""
    return _value(command, _TASK_DIR)


def with_task_dir(command: str, folder: Path) -> str:
    """Return an assimilator's command line with another TASK_DIR, and otherwise unchanged."""
    begin, end = _span(command, _TASK_DIR)
    if begin == end:
        return f"{command} -p {shlex.quote(str(folder))}"
    return command[:begin] + shlex.quote(str(folder)) + command[end:]


def _value(command: str, option: re.Pattern[str]) -> str:
    begin, end = _span(command, option)
    return "".join(split_command(command[begin:end]))


def _span(command: str, option: re.Pattern[str]) -> tuple[int, int]:
    """Return the start and end of an option's value: the last one counts. (0, 0) if it is not there."""
    span = (0, 0)
    words = _WORD.finditer(command)
    for word in words:
        if match := option.match(word[0]):
            if match.end() < len(word[0]):
                span = word.start() + match.end(), word.end()
            elif value := next(words, None):
                span = value.span()
    return span


@dataclass(frozen=True)
class DatabaseAccess:
    """How to connect to the project's database.

    The hosts "" and localhost mean this computer. A host may end with a colon and a port.
    """

    name: str
    user: str
    password: str = field(repr=False)
    host: str


@dataclass(frozen=True)
class ServerHome:
    """A project's folder.

    Attributes:
        folder: absolute path of the project (the project root in BOINC's documentation).
        host: the computer of its daemons, a short name; "" if config.xml does not name it.
        master_url: where clients attach. download_url: URL of download_dir, without a trailing slash.
        database: how to connect to it.
        download_dir, upload_dir, key_dir: from config.xml.
        fanout: number of subfolders of download_dir and upload_dir; 0 for none, which is BOINC's default if
            config.xml does not have it (make_project writes 1024).
        daemons: their command lines, in the file's order.
        feeder_slots: how many results the feeder offers to the scheduler at a time.
        feeder_query_size: how many it reads from the database at a time.
        upload_url: where clients upload results; "" if config.xml does not say.
    """

    folder: Path
    host: str
    master_url: str
    download_url: str
    database: DatabaseAccess
    download_dir: Path
    upload_dir: Path
    key_dir: Path
    fanout: int
    daemons: tuple[str, ...]
    feeder_slots: int = _FEEDER_SLOTS
    feeder_query_size: int = _FEEDER_QUERY_SIZE
    upload_url: str = ""

    @classmethod
    def open(cls, folder: Path) -> ServerHome:
        """Read the config.xml in a project's folder. Raises ProjectError."""
        folder = folder.absolute()
        if os.name == "nt":
            raise ProjectError(
                f"{folder} is a project of the stock BOINC server, which Windows cannot run: name its URL"
            )
        path = folder / "config.xml"
        try:
            with files.error_context(path, "read"):
                if not path.exists():
                    raise ProjectError(f"{folder} is not a project of the BOINC server: it has no config.xml")
                root = ET.fromstring(path.read_bytes())
        except ET.ParseError as error:
            raise ProjectError(f"{path} is not XML: {error}") from error
        config = root.find("config")
        if config is None or not _text(config, "db_name"):
            raise ProjectError(f"{path} names no database: it is not the configuration of a BOINC project")
        return cls._read(folder, config, root)

    @classmethod
    def _read(cls, folder: Path, config: ET.Element, root: ET.Element) -> ServerHome:
        def path(entry: str, default: str) -> Path:
            return Path(_text(config, entry) or folder / default)

        host = _text(config, "host")
        fanout = _text(config, "uldl_dir_fanout")
        slots = _text(config, "shmem_work_items")
        query_size = _text(config, "feeder_query_size")
        return cls(
            folder=folder,
            host=host,
            master_url=_text(config, "master_url"),
            download_url=_text(config, "download_url").rstrip("/"),
            database=DatabaseAccess(
                name=_text(config, "db_name"),
                user=_text(config, "db_user"),
                password=_text(config, "db_passwd"),
                host=_text(config, "db_host"),
            ),
            download_dir=path("download_dir", "download"),
            upload_dir=path("upload_dir", "upload"),
            key_dir=path("key_dir", "keys"),
            fanout=int(fanout) if fanout.isdecimal() else 0,
            daemons=tuple(_text(daemon, "cmd") for daemon in root.iterfind("daemons/daemon")),
            feeder_slots=(slots.isdecimal() and int(slots)) or _FEEDER_SLOTS,
            feeder_query_size=(query_size.isdecimal() and int(query_size)) or _FEEDER_QUERY_SIZE,
            upload_url=_text(config, "upload_url"),
        )

    def in_download(self, name: str) -> Path:
        """Return the path of an input file, from where clients download it."""
        return self.download_dir / self._hashed(name)

    def url_of(self, name: str) -> str:
        """Return the URL of an input file."""
        return f"{self.download_url}/{self._hashed(name)}"

    def in_upload(self, name: str) -> Path:
        """Return the path of an output file, to which clients upload it."""
        return self.upload_dir / self._hashed(name)

    def _hashed(self, name: str) -> str:
        if not self.fanout:
            return name
        # BOINC's dir_hier_path: 7 hexadecimal digits of the name's MD5, modulo the fanout.
        digits = hashlib.md5(name.encode(), usedforsecurity=False).hexdigest()[1:8]
        return f"{int(digits, 16) % self.fanout:x}/{name}"

    @property
    def task_dir(self) -> Path:
        """Return pymw_assimilator's folder, as set by pymw_setup. Raises ProjectError if it has none."""
        for command in filter(is_assimilator, self.daemons):
            if path := task_dir(command):
                # Daemons are run there.
                return self.folder / f"tmp_{self.host}" / user_path(path)
        raise ProjectError(
            f"the project {self.folder} has no {ASSIMILATOR}: run `{self.setup_command()}` on the server"
        )

    @property
    def has_task_dir(self) -> bool:
        """Return whether config.xml names a folder for results."""
        return any(map(task_dir, filter(is_assimilator, self.daemons)))

    @property
    def start_command(self) -> str:
        """Return the command that starts the daemons, from any folder."""
        return typed(self.folder / "bin" / "start")

    def setup_command(self, *options: object) -> str:
        """Return a call of pymw_setup for this project that works as typed, from any folder."""
        words = ["pymw_setup", "--project-home", self.folder, *options]
        if not self.has_task_dir and "-p" not in options:
            words += ["-p", self.folder / _SUGGESTED_TASK_DIR]
        return " ".join(map(typed, words))

    @property
    def feeds_all_apps(self) -> bool:
        """Return whether the feeder reserves a share of its slots for each application."""
        return any(
            word.lstrip("-") == "allapps" for command in self.daemons for word in split_command(command)
        )

    @property
    def facts(self) -> Path:
        """Return the public file that says what pymw_setup installed (boinc/protocol/project_facts.py)."""
        return self.folder / "html" / "user" / "pymw.json"

    @property
    def status(self) -> Path:
        """Return the public file in which the assimilator describes the project's state."""
        return self.facts.with_name(project_status.FILE)

    def read_status(self) -> project_status.Status:
        """Return what the assimilator has published last; a stale status if there is none."""
        try:
            return project_status.parse(self.status.read_bytes())
        except OSError:
            return project_status.Status()


def _text(element: ET.Element, name: str) -> str:
    return (element.findtext(name) or "").strip()
