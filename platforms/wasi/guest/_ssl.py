"""Takes the place of the compiled part of ssl, which many packages import though few tasks use it."""

from pymw_absent import absent

_CONSTANTS = """
CERT_NONE=0 CERT_OPTIONAL=1 CERT_REQUIRED=2 ENCODING_DER=2 ENCODING_PEM=1 HAS_ALPN=1 HAS_ECDH=1 HAS_NPN=0
HAS_PSK=1 HAS_SNI=1 HAS_SSLv2=0 HAS_SSLv3=0 HAS_TLS_UNIQUE=1 HAS_TLSv1=1 HAS_TLSv1_1=1 HAS_TLSv1_2=1
HAS_TLSv1_3=1 HOSTFLAG_NEVER_CHECK_SUBJECT=32 OP_ALL=2147483728 OP_CIPHER_SERVER_PREFERENCE=4194304
OP_ENABLE_KTLS=8 OP_ENABLE_MIDDLEBOX_COMPAT=1048576 OP_IGNORE_UNEXPECTED_EOF=128 OP_LEGACY_SERVER_CONNECT=4
OP_NO_COMPRESSION=131072 OP_NO_RENEGOTIATION=1073741824 OP_NO_SSLv2=0 OP_NO_SSLv3=33554432
OP_NO_TICKET=16384 OP_NO_TLSv1=67108864 OP_NO_TLSv1_1=268435456 OP_NO_TLSv1_2=134217728
OP_NO_TLSv1_3=536870912 OP_SINGLE_DH_USE=0 OP_SINGLE_ECDH_USE=0 PROTOCOL_SSLv23=2 PROTOCOL_TLS=2
PROTOCOL_TLS_CLIENT=16 PROTOCOL_TLS_SERVER=17 PROTOCOL_TLSv1=3 PROTOCOL_TLSv1_1=4 PROTOCOL_TLSv1_2=5
PROTO_MAXIMUM_SUPPORTED=-1 PROTO_MINIMUM_SUPPORTED=-2 PROTO_SSLv3=768 PROTO_TLSv1=769 PROTO_TLSv1_1=770
PROTO_TLSv1_2=771 PROTO_TLSv1_3=772 SSL_ERROR_EOF=8 SSL_ERROR_INVALID_ERROR_CODE=10 SSL_ERROR_SSL=1
SSL_ERROR_SYSCALL=5 SSL_ERROR_WANT_CONNECT=7 SSL_ERROR_WANT_READ=2 SSL_ERROR_WANT_WRITE=3
SSL_ERROR_WANT_X509_LOOKUP=4 SSL_ERROR_ZERO_RETURN=6 VERIFY_ALLOW_PROXY_CERTS=64 VERIFY_CRL_CHECK_CHAIN=12
VERIFY_CRL_CHECK_LEAF=4 VERIFY_DEFAULT=0 VERIFY_X509_PARTIAL_CHAIN=524288 VERIFY_X509_STRICT=32
VERIFY_X509_TRUSTED_FIRST=32768
"""
for _constant in _CONSTANTS.split():
    _name, _, _value = _constant.partition("=")
    globals()[_name] = int(_value)

OPENSSL_VERSION = "OpenSSL 3.5.0"
OPENSSL_VERSION_INFO = _OPENSSL_API_VERSION = (3, 5, 0, 0, 0)
OPENSSL_VERSION_NUMBER = 0x30500000
_DEFAULT_CIPHERS = ""


class SSLError(OSError):
    pass


class SSLZeroReturnError(SSLError):
    pass


class SSLWantReadError(SSLError):
    pass


class SSLWantWriteError(SSLError):
    pass


class SSLSyscallError(SSLError):
    pass


class SSLEOFError(SSLError):
    pass


class SSLCertVerificationError(SSLError, ValueError):
    pass


def _refuse(*args, **keywords):
    raise absent("network", "ssl")


def _pass(*args, **keywords):
    pass


def _setting(name):
    return property(
        lambda self: vars(self).get(name, 0), lambda self, value: vars(self).update({name: value})
    )


class _SSLContext:
    """Can be made, as some packages do when they are imported, but not be used."""

    def __new__(cls, protocol):
        self = super().__new__(cls)
        vars(self)["protocol"] = protocol
        return self

    protocol, options, verify_flags, verify_mode = map(_setting, ("protocol", "options", "flags", "mode"))
    check_hostname, _host_flags, post_handshake_auth = map(_setting, ("hostname", "host", "auth"))
    minimum_version, maximum_version = map(_setting, ("minimum", "maximum"))
    sni_callback, _msg_callback = map(_setting, ("sni", "message"))
    set_ciphers = _set_alpn_protocols = set_ecdh_curve = set_default_verify_paths = _pass
    load_verify_locations = load_cert_chain = load_dh_params = _pass
    _wrap_socket = _wrap_bio = _refuse


class MemoryBIO:
    __new__ = _refuse


class SSLSession:
    __new__ = _refuse


def get_default_verify_paths():
    return "", "", "", ""


RAND_status = RAND_add = RAND_bytes = _refuse
_OBJECTS = {
    "1.3.6.1.5.5.7.3.1": (129, "serverAuth", "TLS Web Server Authentication"),
    "1.3.6.1.5.5.7.3.2": (130, "clientAuth", "TLS Web Client Authentication"),
}


def txt2obj(text, name=False):
    return *_OBJECTS[text], text


def nid2obj(number):
    return next((*found, text) for text, found in _OBJECTS.items() if found[0] == number)
