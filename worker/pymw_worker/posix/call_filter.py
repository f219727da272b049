"""Linux: a seccomp filter for what Landlock cannot forbid: all kinds of sockets, and other processes' memory.

The kernel runs it at each system call. It sees only numbers and cannot follow pointers, so it knows a
socket's family and type, but not the address to which it connects.
"""

import errno
import os
import struct
import sys

from pymw_worker.system import durable

# prctl
_SET_SECCOMP = 22
_FILTER = 2
_NO_NEW_PRIVILEGES = 38

# Instructions (linux/bpf_common.h), and the offsets of the call's data (linux/seccomp.h).
_LOAD, _IF_EQUAL, _IF_AT_LEAST, _AND, _RETURN = 0x20, 0x15, 0x35, 0x54, 0x06
_NUMBER, _ARCHITECTURE, _FIRST, _SECOND = 0, 4, 16, 24
_ALLOW, _FAIL = 0x7FFF0000, 0x00050000

_LOCAL, _STREAM, _KIND_OF_SOCKET = 1, 1, 0xF  # AF_UNIX, SOCK_STREAM, without flags such as SOCK_CLOEXEC
# This mask makes SOCK_SEQPACKET (5), which needs a connection too, look like a stream: for drivers of cards.
_STREAM_OR_PACKETS = 0xB
_SOCKETCALL, _CALLS_SOCKET = 102, 1  # 32-bit Intel: most programs create sockets with this
_X32 = 0x40000000  # 64-bit Intel: the x32 ABI has these numbers for the same calls

# By architecture (linux/audit.h): socket, and calls that no task needs: ptrace, process_vm_readv,
# process_vm_writev, add_key, request_key, keyctl, io_uring_setup (whose sockets no filter sees), pidfd_getfd.
_X86_64 = (0xC000003E, 41, (101, 310, 311, 248, 249, 250, 425, 438))
_I386 = (0x40000003, 359, (26, 347, 348, 286, 287, 288, 425, 438))
_AARCH64 = (0xC00000B7, 198, (117, 270, 271, 217, 218, 219, 425, 438))
_ARM = (0x40000028, 281, (26, 376, 377, 309, 310, 311, 425, 438))

# clone3 and faccessat2, on all architectures. Docker before 20.10.10 refuses them with EPERM, but glibc only
# falls back to the older calls after ENOSYS (moby/moby#42681). The newest filter's error counts.
_TOO_NEW = (435, 439)

NO_NETWORK = errno.ENETUNREACH  # the error that a task gets when it creates a socket


def enter(network, gpu=False):
    """Filter the calls of this process and its future children; return whether the system supports that.

    Args:
        network, gpu: whether it may use the network, and graphics cards.
    """
    instructions = program(os.uname()[4], struct.calcsize("P") == 4, network, gpu)
    if not instructions:
        return False
    try:
        import ctypes
    except ImportError:
        return False
    code = ctypes.create_string_buffer(instructions, len(instructions))
    filter_code = struct.pack("HP", len(instructions) // 8, ctypes.addressof(code))
    prctl = ctypes.CDLL(None).prctl
    if prctl(_NO_NEW_PRIVILEGES, 1, 0, 0, 0) != 0:
        return False
    return prctl(_SET_SECCOMP, _FILTER, ctypes.c_char_p(filter_code), 0, 0) == 0


def is_active():
    """Return whether a filter may already apply to this process."""
    try:
        return "\nSeccomp:\t0\n".encode("ascii") not in durable.read_bytes("/proc/self/status")
    except EnvironmentError:
        return True


def sees_all_sockets():
    """Return whether the filter can recognize network sockets: not in a 32-bit Python on Intel."""
    return struct.calcsize("P") == 8 or _is_arm(os.uname()[4])


def _is_arm(machine):
    """Return whether this is an ARM processor. A 64-bit kernel says "aarch64" to 32-bit programs, too."""
    return machine == "aarch64" or machine.startswith("arm")


def program(machine, is_32_bit, network, gpu=False):
    """Return the filter for a computer in the kernel's format; "" if this computer has none.

    Args:
        machine: as in os.uname.
        is_32_bit: whether this Python has 32 bits.
    """
    if sys.byteorder != "little":
        return ""
    if machine == "x86_64" or machine[:1] == "i" and machine[2:] == "86":
        return _packed(_of(_X86_64, network, gpu) + _of(_I386, network, gpu, not is_32_bit))
    if _is_arm(machine):
        return _packed(_of(_AARCH64, network, gpu) + _of(_ARM, network, gpu))
    return ""


def _of(architecture, network, gpu, no_socketcall=False):
    """Return the instructions for the calls of one architecture. Jumps count the instructions to skip."""
    identity, socket, forbidden = architecture
    rules = [(_LOAD, 0, 0, _NUMBER)]
    if architecture is _X86_64:
        rules += [(_IF_AT_LEAST, 0, 1, _X32), (_RETURN, 0, 0, _FAIL | errno.ENOSYS)]
    for number in forbidden:
        rules += [(_IF_EQUAL, 0, 1, number), (_RETURN, 0, 0, _FAIL | errno.EPERM)]
    for number in _TOO_NEW:
        rules += [(_IF_EQUAL, 0, 1, number), (_RETURN, 0, 0, _FAIL | errno.ENOSYS)]
    if not network:
        if no_socketcall:
            rules += [
                (_IF_EQUAL, 0, 4, _SOCKETCALL),
                (_LOAD, 0, 0, _FIRST),
                (_IF_EQUAL, 0, 1, _CALLS_SOCKET),
                (_RETURN, 0, 0, _FAIL | NO_NETWORK),
                (_RETURN, 0, 0, _ALLOW),
            ]
        rules += [
            (_IF_EQUAL, 0, 6, socket),
            (_LOAD, 0, 0, _FIRST),
            (_IF_EQUAL, 0, 3, _LOCAL),
            (_LOAD, 0, 0, _SECOND),
            (_AND, 0, 0, _STREAM_OR_PACKETS if gpu else _KIND_OF_SOCKET),
            (_IF_EQUAL, 1, 0, _STREAM),
            (_RETURN, 0, 0, _FAIL | NO_NETWORK),
        ]
    rules.append((_RETURN, 0, 0, _ALLOW))
    return [(_LOAD, 0, 0, _ARCHITECTURE), (_IF_EQUAL, 0, len(rules), identity)] + rules


def _packed(rules):
    """Return the instructions as bytes. System calls of any other architecture fail as unknown."""
    rules = rules + [(_RETURN, 0, 0, _FAIL | errno.ENOSYS)]
    return "".encode("ascii").join([struct.pack("=HBBI", *rule) for rule in rules])
