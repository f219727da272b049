"""The settings of a project: `pymw_project.toml`, which its owner may edit."""

from __future__ import annotations

import dataclasses
import ipaddress
import json
import re
import tomllib
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from pymw.errors import ProjectError

from pymw_server.embedded import earlier_settings, earlier_toml

_SETTING = re.compile(r"\s*[\"']?([\w-]+)[\"']?\s*=.*")

# For each type: the accepted Python types, and its name in messages.
_KINDS: dict[str, tuple[tuple[type, ...], str]] = {
    "str": ((str,), 'a string in "quotes"'),
    "bool": ((bool,), "true or false"),
    "int": ((int,), "a whole number"),
    "float": ((int, float), "a number"),
}


def line_of(text: str, name: str) -> int:
    """Return the number of the line of a setting; 0 if there is none."""
    for number, line in enumerate(text.split("\n"), 1):
        match = _SETTING.fullmatch(line)
        if match and match[1] == name:
            return number
    return 0


class WrongSetting(ProjectError):
    """The setting `name` has an invalid value."""

    def __init__(self, name: str, message: str) -> None:
        super().__init__(message)
        self.name = name


@dataclass(frozen=True, kw_only=True)
class Settings:
    """The settings. Each field is an entry of the file, with its text here as a comment.

    Attributes:
        name: The project's name, which clients show.
        url: The project's URL, at which clients attach. If you change it, they must attach again.
        files_url: The URL at which `pymw project serve --files` serves downloads and uploads in a separate
            process. Only its host or port may differ from `url`.
        description: The web page shows this description of the project. An empty line begins a paragraph.
        home_page: The web page links to this URL for more about the project.
        contact: The web page shows this e-mail address or URL for questions.
        show_account_names: If true, the web page shows the account's name beside each of the top computers.
        unsigned: If true, the project accepts app versions that run unsigned tasks.
        create_accounts: If true, anyone who reaches the server can create an account, and get tasks with
            their data. If false, new volunteers need the key that `pymw project key DIR --volunteers` prints.
            Keep this line: a file without it means true.
        one_result_per_account: If true, the copies of a task go to different accounts, not only to different
            computers. Use it if strangers check each other's results, but not if they share one key.
        next_rpc_delay: An idle client asks for work again after this many seconds. A lower value starts tasks
            sooner, but causes more requests. Clients wait longer if they have other projects, or if there are
            hundreds of them. If you change this setting, max_idle_delay only affects clients with other
            projects.
        max_idle_delay: After fifteen minutes without work, an idle client's pause grows to this many seconds,
            at most 300. A lower value starts the next program sooner, but causes more requests.
        stay_seconds: A worker that has finished a short job stays, and gets new jobs without its client for
            at most this many seconds. With 0, every job goes through a client, which takes seconds longer.
        deadline_grace: Wait this many seconds after a task's deadline, and after the server's start, before
            the task counts as late.
        retry_patience: If a task has failed on every computer seen in the last 24 hours, wait this many
            seconds for a new one before giving up.
        copy_late_tasks: If true, an idle computer gets a copy of a task that it would finish clearly sooner
            than the computer that has it. If false, only tasks that have not started go to other computers.
        max_in_progress: A computer has at most this many tasks at once, for each of its processors.
        max_results_per_rpc: A client gets at most this many tasks in one reply.
        max_processors: At most this many processors of a computer count for max_in_progress and daily_quota.
        daily_quota: A computer gets at most this many tasks a day, for each of its processors. Its quota
            starts at 24, doubles with each success, and halves with each error, down to 24.
        daily_new_computers: An account may attach at most this many new computers a day.
        requests_per_minute: One IP address may make at most this many requests a minute.
        connections_per_address: One IP address may have at most this many open connections.
        disk_reserve: Keep this many megabytes of the disk free for the database. When less is free, clients
            keep their results and programs keep their tasks until there is room.
        keep_batches: If a program leaves its jobs behind, as when it is killed, delete them this many days
            after the last one has ended, unless a run has yet to collect their values. With 0, they stay
            until a program removes them.
        keep_computers: Forget a computer this many days after its last request, and likewise an account
            without computers and credit. With 0, they stay forever.
    """

    name: str
    url: str
    files_url: str = ""
    description: str = ""
    home_page: str = ""
    contact: str = ""
    show_account_names: bool = False
    unsigned: bool = False
    create_accounts: bool = False
    one_result_per_account: bool = False
    next_rpc_delay: float = 5.0
    max_idle_delay: float = 300.0
    stay_seconds: float = 400.0
    deadline_grace: float = 60.0
    retry_patience: float = 600.0
    copy_late_tasks: bool = True
    max_in_progress: int = 100
    max_results_per_rpc: int = 200
    max_processors: int = 64
    daily_quota: int = 100_000
    daily_new_computers: int = 500
    requests_per_minute: int = 6000
    connections_per_address: int = 200
    disk_reserve: float = 100.0
    keep_batches: float = 0.0
    keep_computers: float = 0.0

    def __post_init__(self) -> None:
        """Check the settings. Raises ProjectError."""
        if not re.fullmatch(r"[^\x00-\x1f\x7f<>&\"]{1,100}", self.name):
            raise WrongSetting(
                "name",
                "the setting name must have 1 to 100 characters, without quotes, < > and &, and is "
                f"{self.name!r}",
            )
        url_settings = ["url", "files_url"] if self.files_url else ["url"]
        for name in url_settings:
            try:
                object.__setattr__(self, name, normal_url(getattr(self, name)))
            except ProjectError as error:
                raise WrongSetting(name, str(error)) from error
        if self.files_url and urlsplit(self.files_url).path != self.path:
            raise WrongSetting("files_url", f"the setting files_url must end with {self.path}, as url does")
        self._check_texts()
        for field in dataclasses.fields(self):
            value = getattr(self, field.name)
            if isinstance(value, bool) or not isinstance(value, int | float):
                continue
            may_be_0 = field.name.startswith(("keep_", "stay_"))
            if not 0 < value < 1e9 and not (may_be_0 and value == 0):
                least = "0 or more" if may_be_0 else "greater than 0"
                raise WrongSetting(field.name, f"the setting {field.name} must be {least}, and is {value}")
        if self.max_idle_delay > Settings.max_idle_delay:  # a computer would count as silent in its pause
            limit = f"at most {Settings.max_idle_delay:g}, and is {self.max_idle_delay}"
            raise WrongSetting("max_idle_delay", f"the setting max_idle_delay must be {limit}")

    def _check_texts(self) -> None:
        if len(self.description) > 5000:
            raise WrongSetting("description", "the setting description must have at most 5000 characters")
        # Not isprintable(), which also refuses no-break spaces and the joiners in emoji and in Persian.
        if control := re.search(r"[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\ud800-\udfff]", self.description):
            raise WrongSetting(
                "description", f"the setting description has the control character {control[0]!a}: remove it"
            )
        if self.home_page and not is_web_page(self.home_page):
            raise WrongSetting(
                "home_page", f"the setting home_page must be a URL with http(s), and is {self.home_page!r}"
            )
        if self.contact and not (is_web_page(self.contact) or is_email(self.contact)):
            raise WrongSetting(
                "contact", f"the setting contact must be an e-mail address or URL: {self.contact!r}"
            )

    @property
    def path(self) -> str:
        """The path of the master URL, which starts and ends with a slash."""
        return urlsplit(self.url).path


def limits_for(processors: int) -> dict[str, int]:
    """Return limits that suffice for this many processors at one address, in one computer or one in each."""
    return {
        # Workers may have half of them. Clients and join scripts need the others.
        "connections_per_address": 4 * processors,
        # A client asks twelve times a minute, and each job that doesn't stay takes several transfers.
        "requests_per_minute": 120 * processors,
        "max_processors": processors,
        "max_results_per_rpc": processors,
        # A batch job that is killed cannot sign off, and so counts for the rest of the day.
        "daily_new_computers": 4 * processors,
    }


def normal_url(url: str) -> str:
    """Return a URL as clients write it. Raises ProjectError if they would refuse it.

    A client accepts http or https with a dot in the host (`http://localhost/` is "Invalid URL" to it), and
    adds a slash at the end. Characters that it would escape or rewrite are refused.
    """
    parts = urlsplit(url.strip())
    path = re.sub("/+", "/", parts.path + "/")
    try:
        host, port = parts.hostname or "", parts.port
    except ValueError as error:
        raise ProjectError(f"{url!r} is not a URL: {error}") from error
    is_valid = parts.scheme in ("http", "https") and "." in host and not (parts.query or parts.fragment)
    if not is_valid or not re.fullmatch(r"[a-z0-9.-]+", host) or not re.fullmatch(r"[A-Za-z0-9._/-]+", path):
        raise ProjectError(
            f"BOINC clients refuse the project URL {url!r}: give http(s)://HOST/PATH/ with a dotted name or "
            "an IPv4 address, such as http://192.0.2.7:8080/pymw/"
        )
    result = f"{parts.scheme}://{host}{f':{port}' if port else ''}{path}"
    if ".." in path or len(result) > 200:
        raise ProjectError(f"the URL {url!r} must have at most 200 characters, and no ..")
    return result


def is_web_page(text: str) -> bool:
    """Return whether a page may link to this URL: http or https, and no character that breaks a line."""
    return re.fullmatch(r"https?://[^\s<>\"\x00-\x20]{1,300}", text) is not None


def is_email(text: str) -> bool:
    """Return whether this looks like an e-mail address."""
    return re.fullmatch(r"[A-Za-z0-9.!#$%&'*+/=^_`{|}~-]{1,64}@[A-Za-z0-9.-]{1,200}", text) is not None


def is_loopback(url: str) -> bool:
    """Return whether only this computer can reach the URL."""
    try:
        return ipaddress.ip_address(urlsplit(url).hostname or "").is_loopback
    except ValueError:
        return False


def read(path: Path) -> Settings:
    """Read the settings in a file. Raises ProjectError, which names a wrong line."""
    content = earlier_toml.text_of(path)
    try:
        values = tomllib.loads(content + "\n")  # else an error in the last line has no number
    except tomllib.TOMLDecodeError as error:
        raise ProjectError(
            f"{path} is not valid TOML: {error}. Write NAME = VALUE, where the value is a string in straight "
            '"quotes", a number, true or false'
        ) from error
    fields = {field.name: field for field in dataclasses.fields(Settings)}
    try:
        for name, value in values.items():
            if name not in fields:
                known = ", ".join(fields)
                raise WrongSetting(name, f"unknown setting {name!r}; known settings: {known}")
            _check_type(name, value, str(fields[name].type))
        return Settings(**earlier_settings.UNSTATED | values)
    except TypeError as error:
        raise ProjectError(f"{path} needs the settings name and url") from error
    except WrongSetting as error:
        raise ProjectError(f"{path}, line {line_of(content, error.name)}: {error}") from error


def text(settings: Settings) -> str:
    """Return the text of the settings file."""
    documentation = re.split(r"\n +(\w+): ", (Settings.__doc__ or "").partition("Attributes:")[2])
    descriptions = dict(zip(documentation[1::2], documentation[2::2], strict=True))
    lines = ["# The settings of a PyMW project. The server reads them when it starts.", ""]
    for name, value in dataclasses.asdict(settings).items():
        lines += [
            f"# {' '.join(descriptions[name].split())}",
            f"{name} = {json.dumps(value, ensure_ascii=False)}",
            "",
        ]
    return "\n".join(lines)


def _check_type(name: str, value: Any, type_name: str) -> None:
    types, words = _KINDS[type_name]
    if not isinstance(value, types) or (isinstance(value, bool) and type_name != "bool"):
        raise WrongSetting(name, f"the setting {name} must be {words}, and is {value!r}")
