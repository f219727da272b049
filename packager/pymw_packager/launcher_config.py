"""Writes and reads the launcher's configuration (docs/contributors/launcher.md)."""

import re
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any, Literal, cast

from pymw_platforms import load

from pymw_packager import in_launcher, task_keys
from pymw_packager.errors import FormatError
from pymw_packager.names import launcher_name, normal_version, platform_of, runtime_of

FORMAT = "1"
# The oldest Python that the worker runs under, and the modules that it cannot do without.
PYTHON_MIN = "2.5"
MODULES = {"linux": ("zlib",), "macos": ("zlib",), "windows": ("zlib", "ctypes"), "browser": ()}
Prefer = Literal["system", "embedded"]


@dataclass(frozen=True, kw_only=True)
class PayloadEntry:
    """The facts about a payload that the launcher needs.

    Attributes:
        name: the file's.
        sha256: of the compressed file, 64 hexadecimal digits.
        size: bytes of the files unpacked.
        python: the interpreter in the unpacked runtime; None if it has only a runtime for tasks.
        version: its minor version, such as ``3.11``.
    """

    name: str
    sha256: str
    size: int
    python: str | None
    version: str | None


@dataclass(frozen=True, kw_only=True)
class LauncherConfig:
    """The configuration of one launcher.

    Attributes:
        worker: file name of the worker archive.
        worker_sha256: of the worker archive, 64 hexadecimal digits.
        python_min: oldest Python that may be used, such as ``2.5``.
        python_max: newest minor version that may be used; None: no limit.
        bits: 32 or 64; None: either.
        modules: that a found Python must have.
        prefer: ``system`` looks for a Python first, ``embedded`` unpacks the payload first.
        payload: None: there is none.
        task_runtime: in the payload, the program that tasks run in; None: they run in a Python.
        trust: public keys that may sign tasks, 64 hexadecimal digits each; none: unsigned tasks run as well.
        revoked: ids of former keys, 16 hexadecimal digits each.
    """

    worker: str
    worker_sha256: str | None = None
    python_min: str
    python_max: str | None = None
    bits: int | None = None
    modules: tuple[str, ...] = ()
    prefer: Prefer = "system"
    payload: PayloadEntry | None = None
    task_runtime: str | None = None
    trust: tuple[str, ...] = ()
    revoked: tuple[str, ...] = ()

    @property
    def valid_keys(self) -> tuple[str, ...]:
        """The trusted keys that are not revoked."""
        return tuple(key for key in self.trust if task_keys.id_of(key) not in self.revoked)

    def text(self) -> str:
        """Return the text, ASCII with LF line ends, the same for equal configurations."""
        entries = {
            "format": FORMAT,
            **asdict(self),
            **{name: ",".join(getattr(self, name)) for name in _LISTS},
        }
        payload = entries.pop("payload") or {}
        entries |= {_entry_name(field): value for field, value in payload.items()}
        return "".join(f"{name} = {value}\n" for name, value in entries.items() if value not in (None, ""))


_LISTS = ("modules", "trust", "revoked")
_VERSION = r"\d+\.\d+"
_FILE = r"[A-Za-z0-9_][A-Za-z0-9_.+-]*"
_ENTRIES = {
    "worker": _FILE,
    "worker_sha256": "[0-9a-f]{64}",
    "python_min": _VERSION,
    "python_max": _VERSION,
    "bits": "32|64",
    "modules": r"[\w.]+(,[\w.]+)*",
    "prefer": "system|embedded",
    "task_runtime": f"{_FILE}(/{_FILE})*",
    "trust": "[0-9a-f]{64}(,[0-9a-f]{64})*",
    "revoked": "[0-9a-f]{16}(,[0-9a-f]{16})*",
}
_PAYLOAD = {"name": _FILE, "sha256": "[0-9a-f]{64}", "size": r"\d+", "python": _FILE, "version": _VERSION}

_PYTHON = {"payload_python", "payload_version"}


def parse(text: str, name: str) -> LauncherConfig:
    """Return the configuration that a text holds.

    Args:
        text: the text.
        name: of the file that it comes from, for errors.

    Raises:
        FormatError: it is not a configuration of this format.
    """
    entries: dict[str, str] = {}
    for number, line in enumerate(text.splitlines(), start=1):
        if not line.strip() or line.startswith("#"):
            continue
        key, equals, value = (part.strip() for part in line.partition("="))
        if not equals or key in entries:
            raise FormatError(f"{name} line {number} is not a new `name = value`: {line!r}.")
        entries[key] = value
    try:
        return _config(entries)
    except ValueError as error:
        raise FormatError(f"{name} {error}.") from error


def of_app_version(folder: Path) -> LauncherConfig:
    """Return the configuration in the folder of an app version, `…/pymw/VERSION/PLATFORM`.

    Raises:
        FormatError: it is not a configuration of this format.
        StorageError: a file cannot be read.
        UnknownPlatformError: the folder is not named after a platform.
        UsageError: the folder above is not named after a version.
    """
    platform = load(platform_of(folder.name))
    launcher = launcher_name(normal_version(folder.parent.name), platform, runtime_of(folder.name))
    return of_launcher(folder / launcher)


def of_launcher(launcher: Path) -> LauncherConfig:
    """Return the configuration in a launcher.

    Raises:
        FormatError: it is not a configuration of this format, or there is none.
        StorageError: a file cannot be read.
    """
    inside = in_launcher.read(launcher)
    if inside is None:
        raise FormatError(f"{launcher.name} is damaged, or no launcher: it has no configuration.")
    return parse(inside.decode("utf-8", "replace"), f"the configuration in {launcher.name}")


def _check_entries(entries: dict[str, str]) -> None:
    """Raise ValueError if an entry is unknown, malformed or missing."""
    patterns = _ENTRIES | {_entry_name(field): pattern for field, pattern in _PAYLOAD.items()}
    for name, text in entries.items():
        if name not in patterns:
            raise ValueError(f"has the unknown entry {name!r}")
        if not re.fullmatch(patterns[name], text, re.ASCII):
            raise ValueError(f"has a {name} that makes no sense: {text!r}")
    needed = {"worker", "python_min", "prefer"}
    if any(name.startswith("payload") or name == "task_runtime" for name in entries):
        needed |= {_entry_name(field) for field in _PAYLOAD}
    if "task_runtime" in entries and not entries.keys() & _PYTHON:
        needed -= _PYTHON
    if missing := needed - entries.keys():
        raise ValueError(f"lacks the entry {min(missing)!r}")


def _config(entries: dict[str, str]) -> LauncherConfig:
    """Return the configuration; raise ValueError with what is wrong with it."""
    if next(iter(entries), None) != "format" or entries.pop("format") != FORMAT:
        raise ValueError(f"does not begin with format = {FORMAT}; another pymw-package wrote it")
    _check_entries(entries)
    lists: dict[str, Any] = {name: tuple(entries[name].split(",")) for name in _LISTS if name in entries}
    return LauncherConfig(
        worker=entries["worker"],
        worker_sha256=entries.get("worker_sha256"),
        python_min=entries["python_min"],
        python_max=entries.get("python_max"),
        bits=int(entries["bits"]) if "bits" in entries else None,
        **lists,
        prefer=cast(Prefer, entries["prefer"]),
        payload=_payload(entries) if "payload" in entries else None,
        task_runtime=entries.get("task_runtime"),
    )


def _payload(entries: dict[str, str]) -> PayloadEntry:
    """Return the entry of a payload from checked entries."""
    fields: dict[str, Any] = {field: entries.get(_entry_name(field)) for field in _PAYLOAD}
    fields["size"] = int(fields["size"])
    return PayloadEntry(**fields)


def _entry_name(field: str) -> str:
    """Return the file's name of a field of PayloadEntry."""
    return "payload" if field == "name" else f"payload_{field}"
