"""Recognizes other passwords, tokens and keys, by a file's name and by its contents.

The rules are strict, because a task fails without its file: `token: hello` in a corpus is not a secret. The
prefixes of tokens are those that their issuers document for scanners.
"""

import codecs
import re
from pathlib import PurePosixPath
from typing import NamedTuple

HEAD = 1 << 20  # bytes of a file that are searched at once

_NAME = re.compile(
    r"""
      \.env(\..*)? | .*\.env | \.envrc | [._]netrc | \.pypirc | \.npmrc | \.pgpass | \.htpasswd
    | pip\.(conf|ini) | \.Renviron | kaggle\.json | \.(cds|ecmwf)apirc | \.git-credentials | \.my\.cnf
    | \.\w+_history | \.Rhistory | \.s3cfg | \.?rclone\.conf | \.boto | \.passwd-s3fs | \.dockercfg
    | \.databrickscfg | \.vault-token | kubeconfig | \.pg_service\.conf | \.synapseConfig
    | id_(rsa|dsa|ecdsa|ed25519)(_sk)? | .*\.(p12|pfx|jks|keystore|kdbx|ppk)
    | (.*[._-])?
      (credentials?|secrets?|passwords?|api[_-]?keys?|service[_-]account|(access|api|auth)[_-]token)
      ([._-].*)? \.(json|ya?ml|toml|ini|cfg|conf|txt|csv|xml|key)
    | (.*[._-])? credentials | token(\.(json|txt|pickle))?
    """,
    re.IGNORECASE | re.VERBOSE,
)
# These hold nothing but a login. A model's added_tokens.json is none of them.
_LOGIN = re.compile(
    r"""
      \.? ((access|api|auth|refresh)[_-])? token (\.(json|txt|pickle))?
    | stored_tokens | credentials(\.json)? | kaggle\.json
    """,
    re.IGNORECASE | re.VERBOSE,
)
_FOLDERS = frozenset([".git", ".hg", ".svn", ".ssh", ".aws", ".gnupg", ".azure", ".docker", ".kube"])
_COMPILED = (".pyc", ".so", ".pyd", ".dll", ".dylib")
_SOURCE = (".py", ".pyi")
_PROSE = (".md", ".rst", ".html", ".tex")  # their passwords are examples
_PRIVATE_KEY = re.compile(rb"-----BEGIN [A-Z ]*PRIVATE KEY( BLOCK)?-----\s*(\\n)?[\w+/]")
_PUBLIC_PEM = re.compile(rb"-----BEGIN [A-Z0-9 ]*(CERTIFICATE|PUBLIC KEY|PARAMETERS|CRL)")
# `re` compiles the patterns in lists on first use: every program imports this module, and few need them.
# Each begins with a literal, which `re` finds many times faster than one of several alternatives.
_TOKENS = [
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
]
_LOGINS = [
    rb"://[^\s/:@\"']{1,100}:([^\s/@\"']{3,200})@[\w\[]",
    rb"machine\s+\S{1,200}\s+login\s+\S{1,100}\s+password\s+(\S{3,200})",  # as in .netrc
]
_WORDS = (b"key", b"token", b"secret", b"pass", b"pwd", b"pat", b"auth")
# `api_key: VALUE`, `"password": "VALUE"`, `export TOKEN=VALUE`, `token <- "VALUE"`, `<db_passwd>VALUE`,
# `connect(user, password="VALUE")`, `--token=VALUE`, `UID=lab;PWD=VALUE`
_SETTING = re.compile(
    rb"""(?: ^[ \t]*(?:-[ ]|export[ ]|set[ ])? | ["'<]
      | (?:[;?&]|--)(?=[\w-]{1,60}=) | [(,][ ]?(?=\w{1,60}[ ]?=[ ]?\\?["']) )
    ([\w.-]{1,60}) \\?["']? [ \t]* (?:[:=>]|<-) [ \t]* \\?(["']?) (?:[Bb]earer[ ])? ([^\s"'<,;\\]{4,500})
    ([ ]\w)?""",
    re.MULTILINE | re.VERBOSE,
)
# These names leave no doubt in a file of settings, so their values need not look random.
_OF_PASSWORD = re.compile(
    rb"(?:password|passwd|passphrase|(?:\b|_)pwd|_pass"
    rb"|secret[_-]?(?:access[_-]?)?key|(?:client|api|app)[_-]secret)$",
    re.IGNORECASE,
)
_OF_TOKEN = re.compile(
    rb"(?:token|secret|(?:api|access|secret|private|auth|account|owner|license)[_-]?key|_pat"
    rb"|authorization|authenticator)$",
    re.IGNORECASE,
)
# Data has fields such as "token" and "key", so a long file needs a name that leaves no doubt.
# Each pattern begins with the last word of such names, for speed, and is applied in lower case.
_SURE_NAMES = {
    "key": ["api", "api_", "api-", "secret_", "secret_access_"],
    "token": ["api", "api_", "access_", "auth_"],
    "secret": ["client_"],
}
_VALUE = r"""\\?["']?[ \t]*(?:[:=>]|<-)[ \t]*\\?["']?([^\s"'<,;&)\\]{20,500})"""
_SURE_SETTINGS = [
    f"{word}(?:{'|'.join(f'(?<={start}{word})' for start in starts)}){_VALUE}".encode()
    for word, starts in _SURE_NAMES.items()
]
_OF_ACCOUNT = re.compile(rb"(?i)url|host|user(?:name)?")
_PLACEHOLDER = re.compile(
    rb"^[$%{\[(<!*]|^(none|null|true|false|pass(word)?|secret|changeme)$|your|xxx|example|\.\.\.|\(|environ",
    re.IGNORECASE,
)
_RANDOM_TEXT = re.compile(rb"(?=.*\d)(?=.*[A-Za-z])[\w+/=.:~-]{12,}")
_FILE_NAME = re.compile(rb".*\.[a-z]{2,5}")
# Account keys of BOINC, and many other keys, have no prefix. Only its name tells a checksum from one.
_BARE_KEY = re.compile(rb"(?=.*[0-9])(?=.*[a-f])(?:[0-9a-f]{32}){1,2}")
_OF_CHECKSUM = re.compile(r"(?i)md5|sha\d|sums?\b|hash|digest|etag|uuid|version")
_MAX_ACCOUNT = 500  # bytes of a file that has nothing but an account
_MAX_SETTINGS = 1 << 16  # bytes; the lines of a longer file are data


class _Setting(NamedTuple):
    """The groups of _SETTING."""

    key: bytes
    quote: bytes
    value: bytes
    next_word: bytes


def by_name(name: str) -> bool:
    """Return whether a path with slashes is that of a secret."""
    path = PurePosixPath(name)
    if not _FOLDERS.isdisjoint(path.parts[:-1]):
        return True
    return path.suffix not in (*_COMPILED, *_SOURCE) and bool(_NAME.fullmatch(path.name))


def is_login(file_name: str) -> bool:
    """Return whether a file in a library's own folder has only the user's login, and no settings."""
    return bool(_LOGIN.fullmatch(file_name))


def by_content(name: str, head: bytes) -> bool:
    """Return whether the first bytes of a file have a secret; its name tells what kind of file it is."""
    suffix = PurePosixPath(name).suffix.lower()
    if suffix in _COMPILED:
        return False
    if _is_utf_16(head):
        head = head[2:].replace(b"\0", b"")
    if suffix == ".pem" and head and not _PUBLIC_PEM.search(head):  # a key in any other form
        return True
    if _is_in_piece(name, head, is_text=_is_text(head)):
        return True
    if not _is_text(head) or not _may_have_settings(name) or len(head) > _MAX_SETTINGS:
        return False
    text = head.removeprefix(codecs.BOM_UTF8)
    if _BARE_KEY.fullmatch(text.strip()):
        return not _OF_CHECKSUM.search(PurePosixPath(name).name)
    return _has_secret_setting(text)


def is_secret_script(name: str, head: bytes) -> bool:
    """Return whether a Python file is named as secrets are, or assigns a password in a string."""
    path = PurePosixPath(name)
    if path.suffix not in _SOURCE:
        return False
    return by_name(f"{path.stem}.conf") or _has_secret_setting(head[:_MAX_SETTINGS], is_source=True)


def by_later_content(name: str, head: bytes, piece: bytes) -> bool:
    """Return whether a later piece of a file has a secret, given its first bytes."""
    if is_code(name):
        return False
    if _is_utf_16(head):
        return _is_in_piece(name, piece.replace(b"\0", b""), is_text=True)
    return _is_in_piece(name, piece, _is_text(head))


def is_code(name: str) -> bool:
    """Return whether a file is a module or a compiled library."""
    return name.endswith((*_COMPILED, *_SOURCE))


def _is_utf_16(head: bytes) -> bool:
    return head.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))


def _is_text(head: bytes) -> bool:
    return b"\0" not in head[:8000]


def _may_have_settings(name: str) -> bool:
    return not name.lower().endswith((*_SOURCE, *_PROSE)) and ".dist-info/" not in name


def _is_in_piece(name: str, piece: bytes, is_text: bool) -> bool:
    """Return whether some bytes have a secret that cannot be data, whatever the size of their file."""
    if _PRIVATE_KEY.search(piece):
        return True
    if not is_text:  # random bytes look like a token sooner or later
        return False
    if any(re.search(token, piece) for token in _TOKENS):
        return True
    return _may_have_settings(name) and _has_sure_setting(piece)


def _has_sure_setting(text: bytes) -> bool:
    lower = text.lower()
    values = (value for setting in _SURE_SETTINGS for value in re.findall(setting, lower))
    return any(_is_random(value) and not _PLACEHOLDER.search(value) for value in values)


def _has_secret_setting(text: bytes, is_source: bool = False) -> bool:
    passwords = (password for login in _LOGINS for password in re.findall(login, text))
    if not all(map(_PLACEHOLDER.search, passwords)):
        return True
    lower = text.lower()
    if not any(word in lower for word in _WORDS):
        return False
    settings = list(map(_Setting._make, _SETTING.findall(text)))
    is_account = len(text) <= _MAX_ACCOUNT and any(_OF_ACCOUNT.fullmatch(key) for key, *_ in settings)
    # In source code, a value without quotes is an expression.
    return any(_is_secret(setting, is_account) for setting in settings if setting.quote or not is_source)


def _is_secret(setting: _Setting, is_account: bool) -> bool:
    key, quote, value, next_word = setting
    if _PLACEHOLDER.search(value):
        return False
    # A vocabulary has `"password": 2046`, and a book may have a line "password: he said".
    is_plain = not quote and (next_word or value.rstrip(b"}").isdigit())
    if _OF_PASSWORD.search(key) and not is_plain:
        return True
    is_of_token = _OF_TOKEN.search(key) or (is_account and key.lower() == b"key")
    return bool(is_of_token) and _is_random(value)


def _is_random(value: bytes) -> bool:
    return bool(_RANDOM_TEXT.fullmatch(value)) and not _FILE_NAME.fullmatch(value)
