"""Chooses where Debian's packages come from: the user's mirror, the mirror of apt, or apt itself.

The functions raise MissingToolError if there is no source, and other PackagerErrors if it cannot be read.
"""

import os
from collections.abc import Callable

from pymw_packager.debian import apt, named_mirror, releases
from pymw_packager.debian.index import NoSuchSuiteError
from pymw_packager.debian.mirror import Mirror
from pymw_packager.debian.source import Source
from pymw_packager.errors import FetchError, MissingToolError

Say = Callable[[str], None]


def for_client(architecture: str, say: Say) -> Source:
    """Return the source of BOINC's client."""
    # With Debian 12's C library, it could not load a newer desktop's OpenCL drivers or name services.
    return _preferring(releases.DEBIAN_13, architecture, say)


def for_python(minor: str, architecture: str, say: Say) -> Source:
    """Return a source with this minor version of Python; if there is none, one with another version."""
    if apt.is_installed() and not named_mirror.url():
        # apt goes before its mirror, because it also has the owner's own sources and preferences.
        own = apt.for_architecture(architecture)
        if minor not in releases.BY_PYTHON or own.has(f"python{minor}-minimal"):
            return own
    return _preferring(releases.BY_PYTHON.get(minor, releases.NEWEST), architecture, say)


def _preferring(release: releases.Release, architecture: str, say: Say) -> Source:
    """Return a mirror of a release, or else this computer's apt with whatever release it has."""
    if os.name == "nt":  # they have symbolic links and executable files
        raise MissingToolError("Debian's packages cannot be unpacked on Windows; use WSL, Linux or a Mac.")
    if url := named_mirror.url():
        mirror = _named(url, release, architecture, say)
        mirror.add_security_updates()
        return mirror
    if not apt.is_installed():
        raise MissingToolError(f"this computer has no apt to fetch Debian's packages; {named_mirror.ADVICE}.")
    archives = apt.archives(architecture)
    if apt.MAIN not in archives:
        return apt.for_architecture(architecture)
    try:
        mirror = Mirror(archives[apt.MAIN], release, architecture, say, apt.download_file)
    except FetchError as error:  # a site's mirror may have only one release, or sign with the site's key
        own = apt.for_architecture(architecture)
        say(f"note: taking apt's packages instead of those of Debian {release.codename}, because {error}")
        return own
    mirror.add_security_updates(archives.get(apt.SECURITY))
    return mirror


def _named(url: str, release: releases.Release, architecture: str, say: Say) -> Mirror:
    """Return a release on the user's mirror; the newest known one, if that release has left it."""
    try:
        return Mirror(url, release, architecture, say)
    except NoSuchSuiteError as error:
        if release == releases.NEWEST:
            raise
        mirror = Mirror(url, releases.NEWEST, architecture, say)
        say(f"note: taking the packages of Debian {releases.NEWEST.codename}, because {error}")
        return mirror
