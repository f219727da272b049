"""Provides the wasi runtime's sources: fetches pinned archives, unpacks them and applies our patches."""

import re
import tarfile
import tempfile
import tomllib
from collections.abc import Callable, Iterator, Mapping
from importlib import resources
from pathlib import Path

from pymw_packager import cache, subprocesses
from pymw_packager.debian import apt
from pymw_packager.errors import FetchError, FormatError, MissingToolError, UsageError
from pymw_packager.files import error_context, sha256_of
from pymw_packager.interpreters import pip

KIND = "sources"
KEYRING = Path("/usr/share/keyrings/debian-archive-keyring.gpg")

# pip asks the build backend for an archive's metadata, even if it only downloads it. numpy's own backend
# would have to be built first; this one answers what pip compares.
BACKEND = """\
import pathlib

def prepare_metadata_for_build_wheel(folder, config_settings=None):
    name = "{project}-{version}.dist-info"
    pathlib.Path(folder, name).mkdir()
    text = "Metadata-Version: 2.1\\nName: {project}\\nVersion: {version}\\n"
    pathlib.Path(folder, name, "METADATA").write_text(text, encoding="utf-8")
    return name
"""

HUNK = re.compile(r"@@ -(\d+)(?:,(\d+))? \+(\d+)(?:,(\d+))? @@")


def pinned() -> dict[str, dict[str, str]]:
    """Return the entries of `sources.toml` by name."""
    text = resources.files(__package__).joinpath("sources.toml").read_text(encoding="utf-8")
    pins: dict[str, dict[str, str]] = tomllib.loads(text)
    return pins


def take(archive: Path) -> None:
    """Copy an archive that the user names into the cache, so that it need not be fetched.

    Raises:
        UsageError: it is not one of the pinned archives.
    """
    sha256 = sha256_of(archive)
    needed = pinned()
    for source in needed.values():
        if source["sha256"] == sha256:
            with tempfile.TemporaryDirectory(prefix="pymw-sources-") as work, error_context(archive, "read"):
                named = Path(work, source["file"])
                named.write_bytes(archive.read_bytes())
                cache.keep(named, KIND, sha256)
            return
    files = ", ".join(f"{source['file']} ({source['sha256']})" for source in needed.values())
    raise UsageError(
        f"--runtime-source {archive}: its SHA-256 is {sha256}, and the sources needed are {files}."
    )


def archive(name: str, progress: Callable[[str], None]) -> Path:
    """Return the archive of a source, from the cache or fetched through apt.

    Raises:
        MissingToolError: this machine has no apt, or no keys of Debian.
        FetchError: it cannot be fetched, or has another hash than the pinned one.
    """
    source = pinned()[name]
    if kept := cache.find(KIND, source["file"], source["sha256"]):
        return kept
    progress(f"fetching {source['file']}")
    with tempfile.TemporaryDirectory(prefix="pymw-sources-") as work:
        _download(source, Path(work))
        if not Path(work, source["file"]).is_file():
            raise FetchError(f"Debian has another version of {source['package']} now{_by_hand(source)}.")
        return cache.keep(Path(work, source["file"]), KIND, source["sha256"])


def _by_hand(source: Mapping[str, str]) -> str:
    """Return the end of a sentence that says what to do if a source cannot be fetched."""
    return f"; name {source['file']} (SHA-256 {source['sha256']}) with --runtime-source"


def _download(source: Mapping[str, str], folder: Path) -> None:
    """Fetch a source package's archive into a folder; apt checks Debian's signature."""
    if "project" in source:
        _download_sdist(source["project"], source["version"], source["sha256"], folder)
        return
    if not KEYRING.is_file():
        raise MissingToolError(
            f"{KEYRING} is missing, with which apt checks Debian's sources: install debian-archive-keyring"
            f"{_by_hand(source)}."
        )
    targets = subprocesses.run(
        ["apt-get", "indextargets", "--format", "$(LABEL) $(REPO_URI)"],
        FetchError,
        "apt does not say where Debian is",
        remedy=_by_hand(source),
    )
    mirrors = [line.split()[1] for line in targets.splitlines() if line.startswith("Debian ")]
    if not mirrors:
        raise FetchError(f"this machine's package sources do not have Debian's sources{_by_hand(source)}.")
    listed = folder / "sources.list"
    entry = f"deb-src [signed-by={KEYRING}] {mirrors[0]} {source['suite']} main\n"
    listed.write_text(entry, encoding="utf-8")
    options = [
        *apt.private_options(folder / "state", "amd64"),
        f"-oDir::Etc::sourcelist={listed}",
        "-oDir::Etc::sourceparts=-",
    ]
    fetch = ["--quiet", "--download-only", "--tar-only", "source", source["package"]]
    problem = f"apt could not fetch the sources of {source['package']}"
    for command in (["update"], fetch):
        apt.download([*options, *command], problem, str(folder), _by_hand(source))


def unpack(archive: Path, folder: Path, is_wanted: Callable[[str], bool] = lambda name: True) -> None:
    """Unpack an archive into a folder, without the archive's top-level folder.

    Args:
        archive: a tar file with a single folder at its root.
        folder: the destination.
        is_wanted: says whether a file is needed, given its path below the top-level folder.
    """
    try:
        with tarfile.open(archive) as tar:
            for member in tar:
                _, _, name = member.name.partition("/")
                content = tar.extractfile(member) if member.isreg() and is_wanted(name) else None
                if content:
                    file = folder / name
                    file.parent.mkdir(parents=True, exist_ok=True)
                    file.write_bytes(content.read())
    except (tarfile.TarError, EOFError) as error:
        raise FormatError(f"{archive.name} is damaged: {error}.") from error


def _download_sdist(project: str, version: str, sha256: str, folder: Path) -> None:
    """Download a project's source archive into a folder.

    Raises:
        FetchError: pip could not fetch it, or it has another hash.
    """
    with tempfile.TemporaryDirectory(prefix="pymw-backend-") as work:
        Path(work, "mesonpy.py").write_text(
            BACKEND.format(project=project, version=version), encoding="utf-8"
        )
        wanted = Path(work, "wanted.txt")
        wanted.write_text(f"{project}=={version} --hash=sha256:{sha256}\n", encoding="utf-8")
        pip.run(
            [
                *("download", "--no-deps", "--no-build-isolation", "--no-binary", project),
                *("--require-hashes", "-r", str(wanted), "--dest", str(folder)),
            ],
            f"pip could not fetch the sources of {project} {version}",
            {"PYTHONPATH": work},
        )


def apply_patch(patch: Path, folder: Path, only: str = "") -> None:
    """Change the files that a patch names by `a/PATH` and `b/PATH`; every line must fit exactly.

    Args:
        patch: a unified diff.
        folder: of the sources.
        only: the beginning of the paths to change; the patch's other files are skipped.

    Raises:
        FormatError: a file is missing, or is not as the patch expects it.
    """
    for name, hunks in _patched_files(patch):
        file = folder / name
        if not name.startswith(only):
            continue
        try:
            old = file.read_text(encoding="utf-8").split("\n") if file.exists() else [""]
            file.write_text("\n".join(_changed(old, hunks)), encoding="utf-8", newline="\n")
        except (OSError, ValueError) as error:
            raise FormatError(f"{patch.name} does not fit {name}: {error}.") from error


def _patched_files(patch: Path) -> Iterator[tuple[str, list[tuple[int, list[str]]]]]:
    """Yield the path of each changed file, and its hunks: the first old line's number, and the lines."""
    name, hunks = "", list[tuple[int, list[str]]]()
    lines = iter(patch.read_text(encoding="utf-8").split("\n"))
    for line in lines:
        if line.startswith("+++ "):
            if hunks:
                yield name, hunks
            name, hunks = line[4:].split("\t")[0].partition("/")[2], []
        elif match := HUNK.match(line):
            old, new = int(match[2] or 1), int(match[4] or 1)
            hunk: list[str] = []
            while old or new:
                hunk.append(next(lines) or " ")  # editors cut the space of an empty line
                old -= hunk[-1][0] in " -"
                new -= hunk[-1][0] in " +"
            hunks.append((int(match[1]), hunk))
    if hunks:
        yield name, hunks


def _changed(old: list[str], hunks: list[tuple[int, list[str]]]) -> list[str]:
    """Return a file's lines with the hunks applied; raise ValueError where they do not fit."""
    new: list[str] = []
    done = 0
    for number, hunk in hunks:
        start = max(number - 1, 0)
        expected = [line[1:] for line in hunk if line[0] in " -"]
        if start < done or old[start : start + len(expected)] != expected:
            raise ValueError(f"the lines at {number} are others than it expects")
        new += old[done:start] + [line[1:] for line in hunk if line[0] in " +"]
        done = start + len(expected)
    return new + old[done:]
