"""A failed download has the same message whichever tool has tried it, on each operating system."""

import pytest
from pymw_packager import downloads
from pymw_packager.errors import NetworkError

URL = "https://mirror.example/simple/x/"


@pytest.mark.parametrize(
    ("words", "cause"),
    [
        ("Failed to establish a new connection: [Errno -3] Temporary failure in name resolution", "name"),
        ("ConnectError: [Errno 8] nodename nor servname provided, or not known", "name"),
        ("ConnectError: [Errno 11001] getaddrinfo failed", "name"),
        ("Temporary failure resolving 'mirror.example'", "name"),
        ("No connection could be made because the target machine actively refused it", "refused"),
        ("Failed to establish a new connection: [Errno 101] Network is unreachable", "connection failed"),
        ("ReadTimeout: ", "does not answer"),
        ("ConnectError: [SSL: CERTIFICATE_VERIFY_FAILED] certificate verify failed", "not trusted"),
        ("ProxyError('Cannot connect to proxy.', OSError('Connection refused'))", "proxy does not"),
    ],
)
def test_a_fault_of_the_network_is_put_in_plain_words(words: str, cause: str) -> None:
    message = str(downloads.network_error(f"Collecting x\n{words} ({URL})", downloads.FOR_PIP))
    assert message.startswith(f"the download from {URL} failed: the ")
    assert cause in message.partition(";")[0]
    assert words not in message


@pytest.mark.parametrize("words", ["tarfile.ReadError: not a gzip file", "error: command 'gcc' failed"])
def test_other_faults_are_not_blamed_on_the_network(words: str) -> None:
    assert downloads.network_error(f"Downloading {URL}\n{words}", downloads.FOR_PIP) is None


@pytest.mark.parametrize(
    ("words", "can_pass"),
    [
        ("ConnectError: [SSL: CERTIFICATE_VERIFY_FAILED] certificate verify failed", False),
        ("ProxyError: 407 Proxy Authentication Required", False),
        ("ProxyError('Cannot connect to proxy.', OSError('Tunnel connection failed: 403 Forbidden'))", False),
        ("ProxyError('Cannot connect to proxy.', OSError('Connection refused'))", True),
        ("ProxyError: 503 Service Unavailable", True),
        ("it answered with status 429", True),
    ],
)
def test_waiting_does_not_help_against_a_certificate_or_a_proxy_s_refusal(words: str, can_pass: bool) -> None:
    assert isinstance(downloads.failed(URL, words, downloads.FOR_PIP), NetworkError) == can_pass


def test_a_password_may_have_an_at_sign() -> None:
    hidden = downloads.without_passwords("a @ git+https://me:se@cret@host/a@main")
    assert hidden == "a @ git+https://me:***@host/a@main"
