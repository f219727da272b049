"""Finds out whether an index has the very release that is installed, and gets its wheels for other platforms.

    pip install --index-url https://me:secret@lab.example/simple fitter     # the lab's fitter 1.0

pip keeps no trace of that index, and a stranger may have published another `fitter 1.0`. So names and
versions prove nothing here. Only equal files do.
"""

from __future__ import annotations

import hashlib
import zipfile
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from enum import Enum
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING

from packaging.tags import Tag
from packaging.version import Version

from pymw_packager import cache, process_environment
from pymw_packager.errors import NoWheelError
from pymw_packager.interpreters import wheel_files, wheel_tags
from pymw_packager.layers import store, workshop
from pymw_packager.layers.distributions import Distribution, is_compiled
from pymw_packager.layers.task_python import TaskPython

if TYPE_CHECKING:
    from pymw_packager.layers.public_index import IndexFile, PublicIndex

# A program that starts again finds all answers in the cache, and should not wait for httpx to be imported.
# ruff: noqa: PLC0415

_FIRST_LINES = (b"#!python", b"#!pythonw", b"#!python\r", b"#!pythonw\r")  # of a script in a wheel


class Proof(Enum):
    """How an installed distribution relates to the public release with its name and version."""

    SAME = "the index gives the same files to anyone"
    REBUILT = "a distributor has built it from that release, with some changes"
    NONE = "the index has no such release, or one with other files"


class Releases:
    """Compares distributions with indexes. Threads may share it. Its methods raise PackagerError.

    Args:
        address: of the index that decides what is public; "" for pip's main index.
    """

    def __init__(self, address: str = "") -> None:
        self._address = address
        self._proofs: dict[str, Proof] = {}  # by the distribution's digest
        self._differing: dict[str, str] = {}  # the first file that the public release lacks, by the same

    @cached_property
    def index(self) -> PublicIndex:
        """The main index of pip."""
        from pymw_packager.layers.public_index import PublicIndex

        return PublicIndex(self._address)

    @cached_property
    def of_pypi(self) -> Releases:
        """The same for PyPI, whose word alone counts for a package that a volunteer has asked for.

        pip's main index may have a token in its URL's path, or be reachable only from the campus.
        """
        from pymw_packager.layers import public_index

        address = public_index.address_of_pypi()
        return self if address == public_index.main_address() else Releases(address)

    def close(self) -> None:
        """Close the connections."""
        if "index" in vars(self):
            self.index.close()
        if vars(self).get("of_pypi", self) is not self:
            self.of_pypi.close()

    def proof(self, distribution: Distribution) -> Proof:
        """Return what the main index proves about a distribution. A success is remembered."""
        if distribution.digest not in self._proofs:
            key = cache.digest(["proof of all files", distribution.digest, pip_variables(), self._address])
            remembered = store.recall(key)
            proof = Proof[remembered] if remembered else self._compare(distribution)
            if not remembered and proof is not Proof.NONE:
                store.remember(key, proof.name)
            self._proofs[distribution.digest] = proof
        return self._proofs[distribution.digest]

    def difference(self, distribution: Distribution) -> str:
        """Return which file has failed a distribution's `proof`, as a clause; "" if none was compared."""
        if edited := distribution.edited:
            return f"{edited[0]} has changed since it was installed"
        if name := self._differing.get(distribution.digest):
            return f"{name} differs from the index's {distribution.name} {distribution.version}"
        return ""

    def _note_differing(self, distribution: Distribution, names: Sequence[str]) -> None:
        if names:
            self._differing.setdefault(distribution.digest, min(names))

    def _compare(self, distribution: Distribution) -> Proof:
        files = self.index.release(distribution.name, distribution.version)
        wheels = [file for file in files if file.tags]
        same_tags = [file for file in wheels if not file.tags.isdisjoint(distribution.tags)]
        for file in same_tags:
            hashes = self.index.hashes(file)
            if _has_all_files(distribution, hashes):
                if _has_all_scripts(distribution, hashes):
                    return Proof.SAME
                # Tasks get the index's scripts if only the installer has changed them.
                return Proof.NONE if distribution.has_edited_script else Proof.REBUILT
            self._note_differing(distribution, _not_in_wheel(distribution, hashes))
        if (distribution.is_rebuilt or distribution.is_seed) and wheels:
            return self._compare_rebuilt(distribution, wheels)
        if not same_tags and not distribution.has_edited_script:  # pip has built it here
            return self._compare_with_sources(distribution, files)
        return Proof.NONE

    def _compare_with_sources(self, distribution: Distribution, files: Sequence[IndexFile]) -> Proof:
        """Compare a distribution with the source archives among its release's files."""
        sources = [file for file in files if not file.tags]
        for file in sources:
            hashes = self.index.hashes(file)
            if _is_built_from(distribution, hashes):
                return Proof.SAME
            self._note_differing(distribution, _not_in_sources(distribution, hashes))
        return Proof.NONE

    def _compare_rebuilt(self, distribution: Distribution, wheels: Sequence[IndexFile]) -> Proof:
        """Compare a distributor's build with one of its release's wheels."""
        wheel = min(wheels, key=lambda file: "-win" in file.name)  # those for Windows have other line ends
        hashes = self.index.hashes(wheel)
        if (
            distribution.is_pure
            and _has_all_files(distribution, hashes)
            and _has_all_scripts(distribution, hashes)
        ):
            return Proof.SAME
        self._note_differing(distribution, _not_in_wheel(distribution, hashes))
        return Proof.REBUILT if _has_most_modules(distribution, hashes) else Proof.NONE

    def is_public_wheel(self, wheel: Path) -> bool:
        """Return whether the main index gives a wheel of the cache to anyone."""
        sha256 = wheel.parent.name
        key = cache.digest(["public", sha256, pip_variables(), self._address])
        if store.recall(key):
            return True
        name, version = _name_and_version(wheel)
        # Some wheels, such as cuda-toolkit, only name dependencies.
        has_files = any(".dist-info/" not in path for path in wheel_files.sizes(wheel))
        for file in self.index.release(name, version):
            # A listed hash is not enough: an index may list a file, and send it only after a login.
            if file.name != wheel.name or (has_files and not self.index.hashes(file)):
                continue
            if (file.sha256 or self.index.download(file).parent.name) == sha256:
                store.remember(key, True)
                return True
        return False

    def public_wheel(self, distribution: Distribution, python: TaskPython) -> Path:
        """Return the wheel of a proved release for a Python. Raises NoWheelError if it has none."""

        def download() -> Path:
            files = self.index.release(distribution.name, distribution.version)
            # A withdrawn file counts only if the program's whole release is withdrawn.
            offered = [file for file in files if not file.is_yanked]
            best = _best(offered or files, python.all_ranks)
            if best is None:
                raise _no_wheel(distribution, python, self._other_release(distribution, python))
            return self.index.download(best)

        return _remembered(distribution, python, ["not yanked", self._address], download)

    def wheel_without_label(self, distribution: Distribution, python: TaskPython) -> Path | None:
        """Return the public wheel of 2.0 for an installed 2.0+cpu, if it is of the same code; otherwise None.

        PyTorch's own index labels its builds for CPUs, but on Windows and macOS PyPI's builds are the same.
        Any other label stands for something that the public release lacks.
        """
        release, _, label = distribution.version.partition("+")
        if label != "cpu" or distribution.is_own_project:
            return None

        def download() -> Path:
            offered = [file for file in self.index.release(distribution.name, release) if not file.is_yanked]
            best = _best(offered, python.all_ranks)
            if best is not None:
                wheel = self.index.download(best)
                if _has_same_modules(distribution, wheel):  # a stranger may have published that name
                    return wheel
            raise _no_wheel(distribution, python)

        try:
            return _remembered(distribution, python, ["without label", self._address], download)
        except NoWheelError:
            return None

    def _other_release(self, distribution: Distribution, python: TaskPython) -> str:
        """Return the remedy for a missing wheel: the next release with one, or else the last; "" if none."""
        versions = self.index.versions_with_wheel(distribution.name, python.all_ranks)
        if not versions:
            return ""
        later = [version for version in versions if version > Version(distribution.version)]
        nearest = min(later, default=max(versions))
        return f' ({nearest} has one: install that, or set packages=["{distribution.name}=={nearest}"])'

    def private_wheel(self, distribution: Distribution, python: TaskPython, settings: Sequence[str]) -> Path:
        """Return the wheel of a release from any of pip's indexes. Raises NoWheelError if none has it.

        Args:
            settings: the lines of a stated file that name indexes.
        """
        from pymw_packager.interpreters import library, requirements

        lines = [*settings, f"{distribution.name}=={distribution.version}"]

        def download() -> Path:
            if distribution.origin:
                raise _no_other_build(distribution, python)
            if not distribution.tags:  # no index has built it
                raise _no_wheel(distribution, python)
            own_tags = sorted(tag.platform for tag in distribution.tags)
            own_abi = wheel_tags.abi(library.RUNNING, library.FREE_THREADED)
            with workshop.folder() as work, suppress(NoWheelError):
                (work / "own").mkdir()
                own = requirements.download_release(lines, own_tags, library.RUNNING, own_abi, work / "own")
                with zipfile.ZipFile(own) as archive:
                    is_same = _has_all_files(distribution, wheel_files.hashes(archive))
                if is_same:
                    abi = wheel_tags.abi(python.minor)
                    wheel = requirements.download_release(lines, python.all_tags, python.version, abi, work)
                    # pip takes each wheel from any index that has one, so this one may be a stranger's.
                    if _has_same_modules(distribution, wheel):
                        return workshop.keep_wheel(wheel)
            raise _no_wheel(distribution, python)

        return _remembered(distribution, python, settings, download)


def pip_variables() -> str:
    """Return the variables that configure pip, for keys: with another index, a name may mean other files."""
    return ascii(sorted(item for item in process_environment.copy().items() if item[0].startswith("PIP_")))


def _remembered(
    distribution: Distribution, python: TaskPython, settings: Sequence[str], download: Callable[[], Path]
) -> Path:
    key = cache.digest(["wheel", distribution.digest, python.minor, *python.all_tags, *settings])
    note = store.recall(key)
    wheel = workshop.kept_wheel(note) if note else None
    if wheel is None:
        wheel = download()
        store.remember(key, workshop.note_of(wheel))
    return wheel


def _no_wheel(distribution: Distribution, python: TaskPython, remedy: str = "") -> NoWheelError:
    error = NoWheelError(
        f"{distribution.name} {distribution.version} is compiled, and no index has a wheel of the installed "
        f"release for Python {python.minor} on {python.platform.name}{remedy}."
    )
    error.package = distribution.name
    return error


def _no_other_build(distribution: Distribution, python: TaskPython) -> NoWheelError:
    """Return the error for a package from a folder or a URL. Wheels with its version may have other code."""
    name, version = distribution.name, distribution.version
    error = NoWheelError(
        f"{name} {version} is compiled, and was installed from a directory or a URL, so PyMW cannot tell "
        f"which wheel has the same code for Python {python.minor} on {python.platform.name}. Put its wheels "
        "for that platform and for this computer into the directory of PIP_FIND_LINKS, run `pip install "
        f'--force-reinstall --no-deps --no-index {name}=={version}`, and set packages=["{name}"].'
    )
    error.package = name
    return error


def _name_and_version(wheel: Path) -> tuple[str, str]:
    name, version, *_ = wheel.name.split("-")
    return name.lower().replace("_", "-").replace(".", "-"), version


def _best(files: Sequence[IndexFile], ranks: Mapping[Tag, int]) -> IndexFile | None:
    fitting = [(ranks[tag], file) for file in files for tag in file.tags if tag in ranks]
    return min(fitting, key=lambda pair: pair[0])[1] if fitting else None


def _has_all_files(distribution: Distribution, hashes: Mapping[str, str]) -> bool:
    """Return whether a wheel has each installed file, with the same content."""
    if not hashes:
        return not distribution.files
    return not _not_in_wheel(distribution, hashes)


def _not_in_wheel(distribution: Distribution, hashes: Mapping[str, str]) -> list[str]:
    """Return the installed files that a wheel lacks, or has with other content; none if it cannot be read."""
    if not hashes:
        return []
    differing = [name for name, file in distribution.files.items() if hashes.get(name) != file.sha256]
    return [name for name in differing if not name.startswith(wheel_files.SCRIPTS)]  # see _has_all_scripts


def _has_all_scripts(distribution: Distribution, hashes: Mapping[str, str]) -> bool:
    """Return whether a wheel has each installed script, except for the first line that installers rewrite."""
    for name, file in distribution.files.items():
        if name.startswith(wheel_files.SCRIPTS) and hashes.get(name) != file.sha256:
            content = Path(file.path).read_bytes()
            originals = [wheel_files.PYTHON_LINE.sub(line, content) for line in _FIRST_LINES]
            if hashes.get(name) not in [hashlib.sha256(each).hexdigest() for each in originals]:
                return False
    return True


def _has_most_modules(distribution: Distribution, hashes: Mapping[str, str]) -> bool:
    """Return whether most of a wheel's modules are installed. Debian patches some, and moves others."""
    installed = {file.sha256 for file in distribution.files.values()}
    empty = hashlib.sha256().hexdigest()
    modules = [
        sha256
        for name, sha256 in hashes.items()
        if name.endswith(".py") and sha256 != empty and "/tests/" not in name
    ]
    return 2 * sum(sha256 in installed for sha256 in modules) > len(modules)


def _is_built_from(distribution: Distribution, sources: Mapping[str, str]) -> bool:
    """Return whether an archive of sources has each installed file that a compiler has not made."""
    if any(tag.platform.startswith(("manylinux", "musllinux")) for tag in distribution.tags):
        return False  # pip does not build such wheels
    return bool(sources and _plain_files(distribution)) and not _not_in_sources(distribution, sources)


def _not_in_sources(distribution: Distribution, sources: Mapping[str, str]) -> list[str]:
    """Return the plain files that an archive of sources has under no name; none if it cannot be read."""
    if not sources:
        return []
    hashes = set(sources.values())
    return [name for name in _plain_files(distribution) if distribution.files[name].sha256 not in hashes]


def _plain_files(distribution: Distribution) -> list[str]:
    """Return the names of the files with content that neither a compiler nor an installer has written."""
    return [
        name
        for name, file in distribution.files.items()
        if file.size and not is_compiled(name) and not name.startswith(wheel_files.SCRIPTS)
    ]


def _has_same_modules(distribution: Distribution, wheel: Path) -> bool:
    """Return whether a wheel for another platform has most of the installed modules, line ends aside."""
    modules = {name: file for name, file in distribution.files.items() if name.endswith(".py") and file.size}
    equal = 0
    with zipfile.ZipFile(wheel) as archive:
        for member in archive.namelist():
            if file := modules.get(wheel_files.installed_name(member)):
                equal += archive.read(member).splitlines() == Path(file.path).read_bytes().splitlines()
    return not modules or 2 * equal > len(modules)
