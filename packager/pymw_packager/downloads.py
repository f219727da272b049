"""Explains failed downloads in the same words, whether pip, apt or httpx has tried them."""

import re

from pymw_packager.errors import FetchError, NetworkError

# Where users name a mirror, as the end of a sentence.
FOR_PIP = "of PyPI in the variable PIP_INDEX_URL"
FOR_CONDA = "of conda-forge in the variable CONDA_CHANNEL_ALIAS"
FOR_APT = "in apt's sources"

_NETWORK = "check the network and any proxy"
# The words of these tools and of the three operating systems; the cause; the remedy. The first match counts.
_CAUSES = {
    r"certificate[ _]verif\w+ failed|invalid peer certificate": (
        "the server's certificate is not trusted",
        "check this computer's clock, install the certificate of your network's proxy",
    ),
    r"ProxyError|\b407 +Proxy": ("the proxy does not let it through", _NETWORK),
    r"name resolution|service not known|nor servname|getaddrinfo failed|No address associated|dns error"
    r"|Could not resolve (host|')|failure resolving": ("the server's name was not found", _NETWORK),
    r"Connection refused|actively refused": ("the connection was refused", _NETWORK),
    r"(connect\w*|read|operation) timed out|(Connect|Read|Write|Pool)Timeout": (
        "the server does not answer",
        _NETWORK,
    ),
    r"Network is unreachable|No route to host|Connection (reset|aborted|broken)|establish a new connection"
    r"|(Unable|Failed|Could not) (to )?connect to|error sending request"
    r"|^(Connect|Read|Write|RemoteProtocol)Error|Download failed after|incomplete-download": (
        "the connection failed",
        _NETWORK,
    ),
}
# HTTP statuses of a server that is overloaded or restarting, in the words of pip and of `downloader`.
_BUSY = re.compile(r"\b(status |too many )(408|429|5\d\d)\b|\b(408|429|5\d\d) (Client|Server) Error")
# A URL, or a host as urllib3 prints it.
_ADDRESS = re.compile(r"\w+://[^\s'\")]*[^\s'\").:]|(?<=host=')[^']+")


def failed(address: str, reason: str, mirror: str) -> FetchError:
    """Return the error for a download.

    Args:
        address: what was requested.
        reason: the tool's own words, which are shown only if they are not about the network.
        mirror: `FOR_PIP`, `FOR_CONDA` or `FOR_APT`.
    """
    cause, remedy = _cause(reason) or (reason, _NETWORK)
    message = f"the download from {address} failed: {cause}; {remedy}, or name a mirror {mirror}."
    kind = NetworkError if _cause(reason) or _BUSY.search(reason) else FetchError
    return kind(without_passwords(message))


def network_error(output: str, mirror: str) -> FetchError | None:
    """Return the error for a tool's output if that shows a fault of the network, else None."""
    lines = [line for line in output.splitlines() if _cause(line)]
    if not lines:
        return None
    addresses = (match[0] for line in lines if (match := _ADDRESS.search(line)))
    return failed(next(addresses, "the package server"), "\n".join(lines), mirror)


def without_passwords(text: str) -> str:
    """Replace passwords in a text's URLs, and user names that may be keys, by `***`."""
    return re.sub(r"(?<=://)([^/@\s:]+:)?[^/\s]+(?=@)", r"\1***", text)


def _cause(text: str) -> tuple[str, str] | None:
    return next((cause for words, cause in _CAUSES.items() if re.search(words, text, re.IGNORECASE)), None)
