"""Makes BOINC's tools publish PyMW's application, and nothing else in the project.

bin/update_versions publishes every version in apps/ that the database lacks, and bin/xadd writes all of
project.xml into the database: including other people's unfinished work. Both read the current folder. So they
run in a temporary one, which contains only our part of the project.
"""

from __future__ import annotations

import filecmp
import shutil
import tempfile
from collections.abc import Collection, Iterable
from pathlib import Path
from urllib.parse import urlsplit

from pymw.errors import ProjectError
from pymw.system import files
from pymw_packager import gzip_transfer, hashing, version_xml
from pymw_packager.names import APP, BROWSER_PAGE, VERSION_XML, hash_in, version_num

from pymw_server.protocol import code_signing
from pymw_server.stock import tools
from pymw_server.stock.home import ServerHome
from pymw_server.stock.setup import project_files, scheduling
from pymw_server.stock.setup.installation import Installation
from pymw_server.stock.xml_edit import XmlText

# With each of these, BOINC's create_account.php refuses the request of the page for browsers.
_AGAINST_ACCOUNTS = (
    "disable_account_creation",
    "disable_account_creation_rpc",
    "account_creation_rpc_require_consent",
)
PUBLIC_KEY = "code_sign_public"
# update_versions of release 1.2 ignores --noconfirm, and asks about the key and each version that it sees.
_ANSWERS = b"y\n" * 200
_SIGNATURE = ".sig"
_UNFINISHED = ".pymw_unfinished"  # update_versions skips names that begin with a dot
# Programs in html/inc find each other through the current folder, so this folder itself is not a link.
_INCLUDED = Path("html", "inc")


def add_application(home: ServerHome, project: XmlText, platforms: Collection[str]) -> str:
    """Add the application and its platforms from project.xml to the database; return bin/xadd's output.

    Raises ProjectError.
    """
    return _run(home, "xadd", project=project_files.with_only(project, {APP, *platforms}))


def add_versions(home: ServerHome, folders: Iterable[Path]) -> str:
    """Publish app versions; return the output of bin/update_versions.

    Raises ProjectError.

    Args:
        folders: apps/pymw/VERSION/PLATFORM.
    """
    versions = list(folders)
    for folder in versions:
        for path in sorted(folder.glob("[!.]*")):
            if path.name != VERSION_XML and path.suffix != _SIGNATURE:
                _put_into_download(home, path)
    output = _run(home, "update_versions", "--noconfirm", versions=versions)
    return output


def damaged_download(home: ServerHome, path: Path) -> Path | None:
    """Return the missing or damaged copy of an app version's file that volunteers get. Raises OSError."""
    published = home.download_dir / path.name
    if not (published.is_file() and filecmp.cmp(path, published, shallow=False)):
        return published
    if _is_gzipped(path) and not gzip_transfer.is_intact(_gzipped(published), path):
        return _gzipped(published)
    return None


def is_signed(home: ServerHome, path: Path, signature: str) -> bool:
    """Return whether clients accept a file with this signature. Raises ProjectError."""
    key_path = home.key_dir / PUBLIC_KEY
    with files.error_context(key_path, "read"):
        key_text = key_path.read_text(encoding="latin-1")
    try:
        key = code_signing.read_public(key_text)
    except ProjectError as error:
        raise ProjectError(f"{key_path} is damaged: {error}") from error
    with files.error_context(path, "read"):
        return code_signing.signed_digest(signature, key) == hashing.hashes(path).md5


def _put_into_download(home: ServerHome, path: Path) -> None:
    """Copy a file to the folder from which volunteers download it.

    update_versions would do it too, but after a disk-full error, half of the file would stay there forever.
    """
    published = home.download_dir / path.name
    with files.error_context(published, "written"):
        # A name with a hash has only one content. For other names, update_versions reports a difference.
        if not published.exists() or (hash_in(path.name) and damaged_download(home, path) == published):
            files.write_durably(published, path.read_bytes(), files.PUBLIC)
        if _is_gzipped(path) and not gzip_transfer.is_intact(_gzipped(published), published):
            files.write_durably(_gzipped(published), gzip_transfer.compressed(published), files.PUBLIC)


def _is_gzipped(path: Path) -> bool:
    """Return whether clients download the file compressed, as its version.xml says. Raises OSError."""
    has_gzip = version_xml.GZIP.encode() in path.with_name(VERSION_XML).read_bytes()  # not up to 1.4
    return has_gzip and gzip_transfer.applies_to(path.name)


def _gzipped(published: Path) -> Path:
    return published.with_name(published.name + gzip_transfer.SUFFIX)


def _run(
    home: ServerHome, tool: str, *arguments: str, project: bytes = b"", versions: Iterable[Path] = ()
) -> str:
    """Run a tool in a folder with only this project.xml and these versions; return its output."""
    with (
        tempfile.TemporaryDirectory(prefix="pymw_setup_") as name,
        files.error_context(Path(name), "written"),
    ):
        folder = Path(name)
        for entry in ("bin", "config.xml"):
            (folder / entry).symlink_to(home.folder / entry)
        (folder / _INCLUDED).mkdir(parents=True)
        for path in (home.folder / _INCLUDED).iterdir():
            (folder / _INCLUDED / path.name).symlink_to(path)
        (folder / "project.xml").write_bytes(project)
        (folder / "apps").mkdir()
        for path in versions:
            link = folder / path.relative_to(home.folder)
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(path, target_is_directory=True)
        return tools.run(home.folder, tool, *arguments, stdin=_ANSWERS, folder=folder)[1]


def closed_to_browsers(config: XmlText) -> str:
    """Return why config.xml keeps new browsers out, and what to change; "" if it lets them in."""
    settings = " and ".join(f"<{name}>" for name in _AGAINST_ACCOUNTS if scheduling.is_on(config, name))
    if not settings:
        return ""
    return f"no new browser can join, because each creates an account: set {settings} to 0 in config.xml"


def write_browser_page(home: ServerHome, name: str, version: Path) -> None:
    """Write the page. Raises ProjectError.

    Args:
        name: the project's.
        version: folder of the app version.
    """
    from pymw_server.embedded.web import browser  # noqa: PLC0415  it imports a web server

    downloads = [path for path in version.iterdir() if path.name != VERSION_XML and path.suffix != ".sig"]
    nbytes = sum(path.stat().st_size for path in downloads)
    folder = home.folder / "html" / "user" / BROWSER_PAGE
    with files.error_context(folder, "written"):
        folder.mkdir(exist_ok=True)
        for file, content in browser.site(
            browser.StockProject(name, urlsplit(home.master_url).path), nbytes
        ).items():
            files.write_durably(folder / file, content, files.PUBLIC)


def begin_version(folder: Path) -> None:
    """Create apps/pymw/VERSION, and mark it as unfinished unless it already has files. Raises OSError."""
    folder.mkdir(parents=True, exist_ok=True)
    if not any(folder.iterdir()):  # otherwise the administrator may have built and signed them
        (folder / _UNFINISHED).touch()


def link_version(folder: Path, link: Path) -> None:
    """Give an app version's files and signatures to another app version. Raises OSError."""
    link.parent.mkdir(parents=True, exist_ok=True)
    link.unlink(missing_ok=True)
    link.symlink_to(Path("..", "..", *folder.parts[-3:]), target_is_directory=True)


def remove_unpublished(home: ServerHome, installation: Installation) -> None:
    """Remove the unpublished app versions in all marked folders, and the marks. Raises OSError.

    An interrupted setup leaves them. If the next one has other options, it does not complete them, and the
    administrator's next bin/update_versions would give them to volunteers.
    """
    for mark in (home.folder / "apps" / APP).glob(f"*/{_UNFINISHED}"):
        number = version_num(mark.parent.name)
        for folder in mark.parent.glob("[!.]*/"):
            if folder.is_dir() and installation.version(number, folder.name) is None:
                shutil.rmtree(folder)
        mark.unlink()
