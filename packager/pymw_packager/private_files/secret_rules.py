"""Recognizes other passwords, tokens and keys, by a file's name and by its contents.

The rules are strict, because a task fails without its file: `token: hello` in a corpus is not a secret. The
prefixes of tokens are those that their issuers document for scanners.
"""

import codecs
import re
from pathlib import PurePosixPath

HEAD = 1 << 20  # bytes at the start of a file in which tokens are looked for

_NAME = re.compile(
    r"""
      \.env(\..*)? | .*\.env | \.envrc | [._]netrc | \.pypirc | \.npmrc | \.pgpass | \.htpasswd
    | pip\.(conf|ini) | \.Renviron | kaggle\.json | \.(cds|ecmwf)apirc | \.git-credentials | \.my\.cnf
    | \.\w+_history | \.Rhistory
    | id_(rsa|dsa|ecdsa|ed25519)(_sk)? | .*\.(p12|pfx|jks|keystore|kdbx|ppk)
    | (.*[._-])?
      (credentials?|secrets?|passwords?|api[_-]?keys?|service[_-]account|(access|api|auth)[_-]token)
      ([._-].*)? \.(json|ya?ml|toml|ini|cfg|conf|txt|csv|xml|key)
    | (.*[._-])? credentials | token(\.(json|txt|pickle))?
    """,
    re.IGNORECASE | re.VERBOSE,
)
_FOLDERS = frozenset([".git", ".hg", ".svn", ".ssh", ".aws", ".gnupg"])
_COMPILED = (".pyc", ".so", ".pyd", ".dll", ".dylib")
_SOURCE = (".py", ".pyi")
_PROSE = (".md", ".rst", ".html", ".tex")  # their passwords are examples
_PRIVATE_KEY = re.compile(rb"-----BEGIN [A-Z ]*PRIVATE KEY( BLOCK)?-----\s*(\\n)?[\w+/]")
_PUBLIC_PEM = re.compile(rb"-----BEGIN [A-Z0-9 ]*(CERTIFICATE|PUBLIC KEY|PARAMETERS|CRL)")
# Each begins with a literal, which `re` finds many times faster than one of several alternatives.
_TOKENS = [
    re.compile(pattern)
    for pattern in (
        rb"gh[pousr]_[A-Za-z0-9]{36}",
        rb"github_pat_\w{50}",
        rb"glpat-[\w-]{20}",
        rb"hf_[A-Za-z0-9]{34}\b",
        rb"sk-(?:ant|proj|svcacct)-[\w-]{30}",
        rb"sk-[A-Za-z0-9]{48}\b",
        rb"xox[abprs]-\d[\w-]{20}",
        rb"hooks\.slack\.com/services/T\w+/B\w+/\w{20}",
        rb"pypi-AgE[\w-]{50}",
        rb"AIza[\w-]{35}(?![\w+/-])",
        # Letters alone may be a protein.
        rb"AKIA(?=[A-Z]{0,15}[2-7])[A-Z2-7]{16}\b(?<!EXAMPLE)",
        rb"eyJ[\w-]{10,500}\.eyJ[\w-]{10,2000}\.[\w-]{20}",
    )
]
_LOGIN = re.compile(rb"://[^\s/:@\"']{1,100}:([^\s/@\"']{3,200})@[\w\[]")
_WORDS = (b"key", b"token", b"secret", b"pass", b"pwd", b"pat", b"authorization")
# `api_key: VALUE`, `"password": "VALUE"`, `export TOKEN=VALUE`, `token <- "VALUE"`, `<db_passwd>VALUE`
_SETTING = re.compile(
    rb"""(?: ^[ \t]*(?:-[ ]|export[ ]|set[ ])? | ["'<] )
    ([\w.-]{1,60}) \\?["']? [ \t]* (?:[:=>]|<-) [ \t]* \\?(["']?) (?:[Bb]earer[ ])? ([^\s"'<,;\\]{4,500})
    ([ ]\w)?""",
    re.MULTILINE | re.VERBOSE,
)
_OF_PASSWORD = re.compile(rb"(?:password|passwd|passphrase|(?:\b|_)pwd|_pass)$", re.IGNORECASE)
_OF_TOKEN = re.compile(
    rb"(?:token|secret|(?:api|access|secret|private|auth|account|license)[_-]?key|_pat|authorization)$",
    re.IGNORECASE,
)
_PLACEHOLDER = re.compile(
    rb"^[$%{\[(<!*]|^(none|null|true|false|pass(word)?|secret|changeme)$|your|xxx|example|\.\.\.|\(|environ",
    re.IGNORECASE,
)
_RANDOM_TEXT = re.compile(rb"(?=.*\d)(?=.*[A-Za-z])[\w+/=.:~-]{12,}")
_FILE_NAME = re.compile(rb".*\.[a-z]{2,5}")
_MAX_SETTINGS = 1 << 16  # bytes; the lines of a longer file are data


def by_name(name: str) -> bool:
    """Return whether a path with slashes is that of a secret."""
    path = PurePosixPath(name)
    if not _FOLDERS.isdisjoint(path.parts[:-1]):
        return True
    return path.suffix not in (*_COMPILED, *_SOURCE) and bool(_NAME.fullmatch(path.name))


def by_content(name: str, head: bytes) -> bool:
    """Return whether the first bytes of a file have a secret; its name tells what kind of file it is."""
    suffix = PurePosixPath(name).suffix.lower()
    if suffix in _COMPILED:
        return False
    if head.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        head = head[2:].replace(b"\0", b"")
    if suffix == ".pem" and head and not _PUBLIC_PEM.search(head):  # a key in any other form
        return True
    if has_private_key(head):
        return True
    if b"\0" in head[:8000]:  # random bytes look like a token sooner or later
        return False
    if any(token.search(head) for token in _TOKENS):
        return True
    if suffix in (*_SOURCE, *_PROSE) or ".dist-info/" in name or len(head) > _MAX_SETTINGS:
        return False
    return _has_secret_setting(head.removeprefix(codecs.BOM_UTF8))


def has_private_key(content: bytes) -> bool:
    """Return whether some bytes have a private key in the format of OpenSSL, SSH or PGP."""
    return bool(_PRIVATE_KEY.search(content))


def is_code(name: str) -> bool:
    """Return whether a file is a module or a compiled library."""
    return name.endswith((*_COMPILED, *_SOURCE))


def _has_secret_setting(text: bytes) -> bool:
    if any(not _PLACEHOLDER.search(password) for password in _LOGIN.findall(text)):
        return True
    lower = text.lower()
    if not any(word in lower for word in _WORDS):
        return False
    for key, quote, value, next_word in _SETTING.findall(text):
        if _PLACEHOLDER.search(value):
            continue
        # A vocabulary has `"password": 2046`, and a book may have a line "password: he said".
        is_plain = not quote and (next_word or value.rstrip(b"}").isdigit())
        if _OF_PASSWORD.search(key) and not is_plain:
            return True
        if _OF_TOKEN.search(key) and _RANDOM_TEXT.fullmatch(value) and not _FILE_NAME.fullmatch(value):
            return True
    return False
