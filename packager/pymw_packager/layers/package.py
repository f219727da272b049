"""One package of a layer, and how its files are put into the layer's folder."""

import csv
import re
import shutil
import zipfile
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path

from packaging.requirements import Requirement
from pymw_platforms import Platform

from pymw_packager import private_files
from pymw_packager.interpreters import wheel_files
from pymw_packager.interpreters.runtime import Prefix
from pymw_packager.layers.distributions import Distribution, File
from pymw_packager.private_files import named_data, secret_rules

# Files of a dist-info that describe this installation, not the package. `direct_url.json` may have a login.
_OF_INSTALLERS = re.compile(
    r"INSTALLER|REQUESTED|RECORD.*|direct_url\.json|uv_\w+\.json|(installed-files|SOURCES)\.txt"
)
_WRITTEN_ANEW = ("METADATA", "PKG-INFO", "WHEEL", "entry_points.txt", "requires.txt")


@dataclass(frozen=True)
class Package:
    """A package that travels.

    Attributes:
        name: normalized.
        source: the installed distribution, or a wheel in the cache.
        is_public: whether it is proved that anyone can download the same files. Others are filtered.
        is_overwritten: whether another package replaces some of its files, and so must be installed later.
        listed: the names of its files that the user has named in `files=`. They are not filtered.
        added: the files that were put into it after its installation, and have passed the gate, by name.
    """

    name: str
    source: Distribution | Path
    is_public: bool
    is_overwritten: bool = False
    listed: tuple[str, ...] = ()
    added: Mapping[str, File] = field(default_factory=dict, hash=False)

    @cached_property
    def metadata(self) -> wheel_files.Metadata:
        """Its METADATA."""
        if isinstance(self.source, Path):
            return wheel_files.metadata_of(self.source)
        return self.source.metadata

    @property
    def requirements(self) -> list[Requirement]:
        """Its dependencies on any platform and with any extra."""
        return self.metadata.requirements if isinstance(self.source, Path) else self.source.requirements

    @property
    def is_pure(self) -> bool:
        """Whether the same files serve all platforms."""
        if isinstance(self.source, Path):
            return self.source.name.endswith("-any.whl")
        return self.source.is_pure

    @property
    def digest(self) -> str:
        """A hash of all that decides its files in a layer."""
        content = self.source.parent.name if isinstance(self.source, Path) else self.source.digest
        added = [f"{name} {file.sha256}" for name, file in self.added.items()]
        # Marked, because the same name in `listed` means the opposite.
        kept_back = [f"without {name}" for name in sorted(self.kept_back)]
        return " ".join([self.name, content, str(self.is_public), *self.listed, *kept_back, *added])

    @cached_property
    def sizes(self) -> Mapping[str, int]:
        """The bytes of each file, by `wheel_files.installed_name`."""
        added = {name: file.size for name, file in self.added.items()}
        if isinstance(self.source, Path):
            return {**wheel_files.sizes(self.source), **added}
        return {name: file.size for name, file in self.source.files.items()} | added

    @cached_property
    def kept_back(self) -> dict[str, str]:
        """Why the filter keeps a file on this computer, by name."""
        if self.is_public:
            return {}
        reasons = {name: reason for name, reason in self._verdicts() if reason}
        # The author of an installed package has chosen its data. An editable one has its whole folder.
        if isinstance(self.source, Distribution) and self.source.is_editable:
            files = self.source.files
            sources = (Path(file.path).read_bytes() for name, file in files.items() if name.endswith(".py"))
            unnamed = named_data.unnamed(files, named_data.templates_in(tuple(sources)))
            for name in unnamed.difference(self.listed):
                if name.partition("/")[0] in self.source.tops:  # not its commands and .pth files
                    reasons.setdefault(name, private_files.UNNAMED)
        return reasons

    def _verdicts(self) -> Iterator[tuple[str, str]]:
        """Yield the name of each file with the gate's reason to keep it, or ""."""
        if isinstance(self.source, Distribution):
            for name, file in self.source.files.items():
                yield name, private_files.reason_to_keep(name, Path(file.path), self._is_needed(name))
            return
        with zipfile.ZipFile(self.source) as archive:
            for member in archive.namelist():
                name = wheel_files.installed_name(member)
                reason = private_files.reason_by_place(name, None, self._is_needed(name))
                with archive.open(member) as content:
                    yield (
                        name,
                        reason or private_files.reason_by_content(name, content, self._is_needed(name)),
                    )

    def _is_needed(self, name: str) -> bool:
        """Return whether a file counts as listed. Libraries have made-up tokens in their examples."""
        return name in self.listed or secret_rules.is_code(name) or name.endswith(".dist-info/METADATA")

    def install(self, platform: Platform, prefix: Prefix, work: Path) -> None:
        """Write its files below a prefix, with commands for the platform. `work` is for temporary files."""
        self._install_release(platform, prefix, work)
        for name, file in self.added.items():
            target = prefix.packages / name
            if not target.exists():  # the wheel of another platform may have it
                target.parent.mkdir(parents=True, exist_ok=True)
                shutil.copyfile(file.path, target)

    def _install_release(self, platform: Platform, prefix: Prefix, work: Path) -> None:
        from pymw_packager.interpreters import requirements  # noqa: PLC0415  slow to import

        if isinstance(self.source, Path):
            wheel = self.source if self.is_public else self._filtered_wheel(self.source, work)
            requirements.unpack([wheel], platform, prefix)
            return
        # Commands differ between platforms, so the installer of wheels makes them. The rest is copied.
        names = [name for name in self.source.files if name not in self.kept_back]
        scripts = [name for name in names if name.startswith(wheel_files.SCRIPTS)]
        dist_info = f"{self.name.replace('-', '_')}-{self.source.version.replace('-', '_')}.dist-info"
        requirements.unpack(
            [self._wheel_with_commands(self.source, dist_info, scripts, work)], platform, prefix
        )
        record = []
        for name in names:
            if name.startswith(wheel_files.DATA):
                target = prefix.folder / name.removeprefix(wheel_files.DATA)
                record.append(f"../{name.removeprefix(wheel_files.DATA)}")
            elif name not in scripts:
                target = prefix.packages / name
                record.append(name)
            else:
                continue
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(self.source.files[name].path, target)
        with (prefix.packages / dist_info / "RECORD").open("a", encoding="utf-8", newline="") as stream:
            csv.writer(stream, lineterminator="\n").writerows((name, "", "") for name in record)
        self.source.require_unchanged()

    def _filtered_wheel(self, wheel: Path, work: Path) -> Path:
        filtered = work / wheel.name
        with zipfile.ZipFile(wheel) as original, zipfile.ZipFile(filtered, "w") as archive:
            for member in original.infolist():
                if wheel_files.installed_name(member.filename) in self.kept_back:
                    continue
                content = original.read(member)
                if member.filename.endswith(".dist-info/METADATA"):
                    content = private_files.without_logins(content)
                archive.writestr(member, content, zipfile.ZIP_STORED)
        return filtered

    def _wheel_with_commands(
        self, distribution: Distribution, dist_info: str, scripts: list[str], work: Path
    ) -> Path:
        """Return a wheel with a distribution's metadata and scripts, but without its modules."""
        stem = dist_info.removesuffix(".dist-info")
        notes = dict(_other_notes(distribution))
        notes["METADATA"] = private_files.without_logins(distribution.metadata_text.encode())
        notes["WHEEL"] = (
            distribution.read("WHEEL") or "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n"
        ).encode()
        notes["RECORD"] = b""
        if entry_points := distribution.read("entry_points.txt"):
            notes["entry_points.txt"] = entry_points.encode()
        wheel = work / f"{stem}-py3-none-any.whl"
        with zipfile.ZipFile(wheel, "w") as archive:
            for name, content in notes.items():
                archive.writestr(f"{dist_info}/{name}", content)
            for name in scripts:
                content = Path(distribution.files[name].path).read_bytes()
                archive.writestr(stem + name, wheel_files.PYTHON_LINE.sub(b"#!python", content))
        return wheel


def _other_notes(distribution: Distribution) -> Iterator[tuple[str, bytes]]:
    """Yield the further files of a dist-info, such as licences."""
    for path in sorted(distribution.folder.rglob("*")):
        name = path.relative_to(distribution.folder).as_posix()
        if path.is_file() and name not in _WRITTEN_ANEW and not _OF_INSTALLERS.fullmatch(name):
            content = path.read_bytes()
            if not private_files.reason_to_keep_bytes(f".dist-info/{name}", content, None):
                yield name, content
