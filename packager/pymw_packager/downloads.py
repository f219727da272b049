"""Explains failed downloads in the same words, whether pip, apt or httpx has tried them."""

import re
from typing import NamedTuple
from urllib.parse import quote

from pymw_packager.errors import FetchError, NetworkError

# Where users name a mirror, as the end of a sentence.
FOR_PIP = "of PyPI in the variable PIP_INDEX_URL"
FOR_CONDA = "of conda-forge in the variable CONDA_CHANNEL_ALIAS"
FOR_APT = "in apt's sources"
FOR_DEBIAN = "of Debian with --debian-mirror URL or in the variable PYMW_DEBIAN_MIRROR"

OLD_RELEASES = "an old release moves from the mirrors to the distribution's archive, which its web site names"

_NETWORK = "check the network and any proxy"
_ABSENT = re.compile(r"status (404|410)\b|no such file")  # in the words of `downloader`


class _Cause(NamedTuple):
    """A fault of the network in plain words. `can_pass` is False if only the user can end it."""

    words: str
    remedy: str = _NETWORK
    can_pass: bool = True


# By the words of these tools and of the three operating systems. The first match counts.
_CAUSES = {
    r"certificate[ _]verif\w+ failed|invalid peer certificate": _Cause(
        "the server's certificate is not trusted",
        "check this computer's clock, install the certificate of your network "
        "or name its file in the variables SSL_CERT_FILE and PIP_CERT",
        can_pass=False,
    ),
    r"\b407 +Proxy|(ProxyError|Tunnel connection failed): 40[137]\b|status 407\b": _Cause(
        "the proxy refuses it",
        "check the proxy and its login in the variable HTTPS_PROXY",
        can_pass=False,
    ),
    r"dependencies for SOCKS|determine SOCKS version": _Cause(
        "pip cannot use the SOCKS proxy",
        "set https_proxy to an HTTP proxy, add the server to no_proxy",
        can_pass=False,
    ),
    r"ProxyError": _Cause("the proxy does not let it through"),
    r"name resolution|service not known|nor servname|getaddrinfo failed|No address associated|dns error"
    r"|Could not resolve (host|')|failure resolving": _Cause("the server's name was not found"),
    r"Connection refused|actively refused": _Cause("the connection was refused"),
    r"(connect\w*|read|operation) timed out|(Connect|Read|Write|Pool)Timeout": _Cause(
        "the server does not answer"
    ),
    r"Network is unreachable|No route to host|Connection (reset|aborted|broken)|establish a new connection"
    r"|(Unable|Failed|Could not) (to )?connect to|error sending request"
    r"|^(Connect|Read|Write|RemoteProtocol)Error|Download failed after|incomplete-download": _Cause(
        "the connection failed"
    ),
}
# HTTP statuses of a server that is overloaded or restarting, in the words of pip and of `downloader`.
_BUSY = re.compile(r"\b(status |too many )(408|429|5\d\d)\b|\b(408|429|5\d\d) (Client|Server) Error")
# A URL, or a host as urllib3 prints it.
_ADDRESS = re.compile(r"\w+://[^\s'\")]*[^\s'\").:]|(?<=host=')[^']+")


def url_of(mirror: str, path: str) -> str:
    """Return the URL of a mirror's file, spelled as apt does it. To Amazon's S3, a bare `+` is a space."""
    quoted = quote(path, safe="/+!").replace("+", "%2b").replace("~", "%7e")
    return f"{mirror}/{quoted}"


def failed(address: str, reason: str, mirror: str) -> FetchError:
    """Return the error for a download.

    Args:
        address: what was requested.
        reason: the tool's own words, which are shown only if they are not about the network.
        mirror: `FOR_PIP`, `FOR_CONDA`, `FOR_APT` or `FOR_DEBIAN`.
    """
    remedy = "check the address" if _ABSENT.search(reason) else _NETWORK
    cause = _cause(reason) or _Cause(reason, remedy, can_pass=bool(_BUSY.search(reason)))
    message = f"the download from {address} failed: {cause.words}; {cause.remedy}, or name a mirror {mirror}."
    kind = NetworkError if cause.can_pass else FetchError
    return kind(without_passwords(message))


def network_error(output: str, mirror: str) -> FetchError | None:
    """Return the error for a tool's output if that shows a fault of the network, else None."""
    lines = [line for line in output.splitlines() if _cause(line)]
    if not lines:
        return None
    addresses = (match[0] for line in lines if (match := _ADDRESS.search(line)))
    return failed(next(addresses, "the package server"), "\n".join(lines), mirror)


def without_advice(error: FetchError) -> str:
    """Return what has failed, for a message that has better advice."""
    return str(error).partition("; ")[0].rstrip(".")


def without_passwords(text: str) -> str:
    """Replace passwords in a text's URLs, and user names that may be keys, by `***`."""
    return re.sub(r"(?<=://)([^/@\s:]+:)?[^/\s]+(?=@)", r"\1***", text)


def _cause(text: str) -> _Cause | None:
    return next((cause for words, cause in _CAUSES.items() if re.search(words, text, re.IGNORECASE)), None)
