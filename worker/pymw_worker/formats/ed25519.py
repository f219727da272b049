"""Verifies Ed25519 signatures (RFC 8032) in plain integers, under any Python.

Nothing here is secret, so constant time is not needed. Where the RFC leaves a choice, this module is strict:
it uses the equation without cofactor, accepts only the canonical encoding of each number and point, and
rejects public keys of small order, for which signatures can be forged.
"""

import binascii

from pymw_worker.formats.digests import sha512

_P = 2**255 - 19
_L = 2**252 + 27742317777372353535851937790883648493  # the order of the base point
_D = -121665 * pow(121666, _P - 2, _P) % _P
_ROOT_OF_MINUS_1 = pow(2, (_P - 1) // 4, _P)
_WINDOW = 5  # bits of a digit
_PLACES = 51  # digits of a number below _L, which has 253 bits
_MOST_KEYS = 16  # whose tables are kept

# Points have the coordinates (X, Y, Z, T): x = X/Z, y = Y/Z, xy = T/Z; those in tables are prepared for _add.
_NEUTRAL = (0, 1, 1, 0)
_BASE = binascii.unhexlify(("58" + "66" * 31).encode("ascii"))  # encoded: y is 4/5

# Two thirds of a verification depend only on the key, and a worker that stays verifies thousands of jobs.
_tables = {}  # by encoded point


def verify(public, message, signature):
    """Return whether a signature (64 bytes) of a message was made with a public key (32 bytes)."""
    if len(public) != 32 or len(signature) != 64:
        return False
    scalar = _integer(signature[32:])
    table = _table_of(public)
    if scalar >= _L or table is None:
        return False
    digest = _integer(sha512(signature[:32] + public + message).digest()) % _L
    total = _sum_of_products([(scalar, _table_of(_BASE)), (-digest, table)])
    return _encode(total) == _integer(signature[:32])


def _integer(data):
    """Return the integer of little-endian bytes."""
    return int(binascii.hexlify(data[::-1]), 16)


def _decode(data):
    """Return the point that 32 bytes encode, or None (RFC 8032, 5.1.3)."""
    y = _integer(data)
    sign = y >> 255
    y &= (1 << 255) - 1
    if y >= _P:
        return None
    u, v = (y * y - 1) % _P, (_D * y * y + 1) % _P
    x = u * pow(v, 3, _P) * pow(u * pow(v, 7, _P), (_P - 5) // 8, _P) % _P
    if v * x * x % _P == -u % _P:
        x = x * _ROOT_OF_MINUS_1 % _P
    elif v * x * x % _P != u:
        return None
    if x == 0 and sign:
        return None
    if x & 1 != sign:
        x = _P - x
    return x, y, 1, x * y % _P


def _encode(point):
    """Return the integer of the 32 bytes that encode a point."""
    inverse = pow(point[2], _P - 2, _P)
    return point[1] * inverse % _P | (point[0] * inverse % _P & 1) << 255


def _is_neutral(point):
    return point[0] % _P == 0 and (point[1] - point[2]) % _P == 0


def _times_8(point):
    return _double(_double(_double(point)))


def _double(point):
    x, y, z, _ = point
    a, b = x * x, y * y
    h = a + b
    e = (h - (x + y) * (x + y)) % _P
    g = (a - b) % _P
    f = (2 * z * z + g) % _P
    h %= _P
    return e * f % _P, g * h % _P, f * g % _P, e * h % _P


def _prepared(point):
    x, y, z, t = point
    return y + x, y - x, 2 * _D * t % _P, 2 * z


def _add(point, prepared):
    x, y, z, t = point
    plus, minus, t2, z2 = prepared
    a, b, c, d = (y - x) * minus % _P, (y + x) * plus % _P, t * t2 % _P, z * z2 % _P
    e, f, g, h = b - a, d - c, d + c, b + a
    return e * f % _P, g * h % _P, f * g % _P, e * h % _P


def _table_of(encoded):
    """Return a point times the value of each digit's place; None if the bytes cannot be a public key."""
    number = _integer(encoded)
    table = _tables.get(number)
    if table is not None:
        return table
    point = _decode(encoded)
    if point is None or _is_neutral(_times_8(point)):
        return None
    table = [_prepared(point)]
    while len(table) < _PLACES:
        for _ in range(_WINDOW):
            point = _double(point)
        table.append(_prepared(point))
    if len(_tables) > _MOST_KEYS:
        _tables.clear()
    _tables[number] = table
    return table


def _sum_of_products(terms):
    """Return the sum of scalar * point for pairs of a scalar and a point's table (Yao's method)."""
    by_digit = {}
    for scalar, table in terms:
        for digit, (plus, minus, t2, z2) in zip(_digits(scalar), table):
            signed = (plus, minus, t2, z2) if digit > 0 else (minus, plus, -t2, z2)
            by_digit.setdefault(abs(digit), []).append(signed)
    # A point with the digit n is in the last n partial sums, and so the total has it n times.
    total = partial = _NEUTRAL
    for digit in range(max(by_digit), 0, -1):
        for prepared in by_digit.get(digit, ()):
            partial = _add(partial, prepared)
        total = _add(total, _prepared(partial))
    return total


def _digits(scalar):
    """Return the digits of a scalar between -_L and _L, lowest first. They range from -16 to 15."""
    digits, half = [], 1 << (_WINDOW - 1)
    for _ in range(_PLACES):
        scalar, remainder = divmod(scalar + half, 1 << _WINDOW)
        digits.append(remainder - half)
    return digits
