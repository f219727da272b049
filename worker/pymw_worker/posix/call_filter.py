"""Linux: a seccomp filter for what Landlock cannot forbid: all kinds of sockets, and other processes' memory.

The kernel runs it at each system call. It sees only numbers and cannot follow pointers, so it knows a
socket's family and type, but not the address to which it connects.
"""

import errno
import os
import struct
import sys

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
NO_LOCKS = errno.ENOLCK

# What a spot check may not do, because it could disturb the program.
_CONNECT = {_X86_64: 42, _I386: 362, _AARCH64: 203, _ARM: 283}
_FLOCK = {_X86_64: 73, _I386: 143, _AARCH64: 32, _ARM: 143}
_FCNTL = {_X86_64: [72], _I386: [55, 221], _AARCH64: [25], _ARM: [55, 221]}
# F_SETLK and F_SETLKW, also for 64 bits and for open files, and F_SETLEASE (asm-generic/fcntl.h).
_LOCKING = (6, 7, 13, 14, 37, 38, 1024)
_CALLS_CONNECT = 3  # of _SOCKETCALL


def enter(network, gpu=False):
    """Filter the calls of this process and its future children; return whether the system supports that.

    Args:
        network, gpu: whether it may use the network, and graphics cards.
    """
    return _install(program(os.uname()[4], struct.calcsize("P") == 4, network, gpu))


def refuse_locks_and_connections():
    """Add the filter of a spot check; return whether the system supports that."""
    return _install(program_of_check(os.uname()[4]))


def _install(instructions):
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


def sees_all_sockets():
    """Return whether there is a filter that recognizes network sockets: not in a 32-bit Python on Intel."""
    machine = os.uname()[4]
    return _is_arm(machine) or (_is_intel(machine) and struct.calcsize("P") == 8)


def _is_intel(machine):
    return machine == "x86_64" or (machine[:1] == "i" and machine[2:] == "86")


def _is_arm(machine):
    """Return whether this is an ARM processor. A 64-bit kernel says "aarch64" to 32-bit programs, too."""
    return machine == "aarch64" or machine.startswith("arm")


def program(machine, is_32_bit, network, gpu=False):
    """Return the filter for a computer in the kernel's format; "" if this computer has none.

    Args:
        machine: as in os.uname.
        is_32_bit: whether this Python has 32 bits.
    """
    parts = [_of(each, network, gpu, each is _I386 and not is_32_bit) for each in _architectures(machine)]
    return _packed(sum(parts, [])) if parts else ""


def program_of_check(machine):
    """Return the filter that refuses locks and connections, as `program` does."""
    parts = [_of_check(each) for each in _architectures(machine)]
    return _packed(sum(parts, [])) if parts else ""


def _architectures(machine):
    if sys.byteorder != "little":
        return []
    if _is_intel(machine):
        return [_X86_64, _I386]
    return [_AARCH64, _ARM] if _is_arm(machine) else []


def _of(architecture, network, gpu, no_socketcall):
    """Return the instructions for the calls of one architecture. Jumps count the instructions to skip."""
    _, socket, forbidden = architecture
    rules = []
    if architecture is _X86_64:
        rules += [(_IF_AT_LEAST, 0, 1, _X32), (_RETURN, 0, 0, _FAIL | errno.ENOSYS)]
    for number in forbidden:
        rules += [(_IF_EQUAL, 0, 1, number), (_RETURN, 0, 0, _FAIL | errno.EPERM)]
    for number in _TOO_NEW:
        rules += [(_IF_EQUAL, 0, 1, number), (_RETURN, 0, 0, _FAIL | errno.ENOSYS)]
    if not network:
        if no_socketcall:
            rules += _refusal(_SOCKETCALL, _FIRST, [_CALLS_SOCKET], NO_NETWORK)
        rules += [
            (_IF_EQUAL, 0, 6, socket),
            (_LOAD, 0, 0, _FIRST),
            (_IF_EQUAL, 0, 3, _LOCAL),
            (_LOAD, 0, 0, _SECOND),
            (_AND, 0, 0, _STREAM_OR_PACKETS if gpu else _KIND_OF_SOCKET),
            (_IF_EQUAL, 1, 0, _STREAM),
            (_RETURN, 0, 0, _FAIL | NO_NETWORK),
        ]
    return _only_for(architecture, rules)


def _only_for(architecture, rules):
    """Return instructions that give `rules` the numbers of an architecture's calls, and allow the rest."""
    identity = architecture[0]
    rules = [(_LOAD, 0, 0, _NUMBER)] + rules + [(_RETURN, 0, 0, _ALLOW)]
    return [(_LOAD, 0, 0, _ARCHITECTURE), (_IF_EQUAL, 0, len(rules), identity)] + rules


def _of_check(architecture):
    """Return the instructions that refuse locks and connections."""
    rules = [(_IF_EQUAL, 0, 1, _CONNECT[architecture]), (_RETURN, 0, 0, _FAIL | NO_NETWORK)]
    rules += [(_IF_EQUAL, 0, 1, _FLOCK[architecture]), (_RETURN, 0, 0, _FAIL | NO_LOCKS)]
    for number in _FCNTL[architecture]:
        rules += _refusal(number, _SECOND, _LOCKING, NO_LOCKS)
    if architecture is _I386:
        rules += _refusal(_SOCKETCALL, _FIRST, [_CALLS_CONNECT], NO_NETWORK)
    return _only_for(architecture, rules)


def _refusal(number, argument, values, error):
    """Return instructions that refuse a call if an argument has one of some values, and otherwise go on."""
    rules = [(_LOAD, 0, 0, argument)]
    for value in values:
        rules += [(_IF_EQUAL, 0, 1, value), (_RETURN, 0, 0, _FAIL | error)]
    rules.append((_LOAD, 0, 0, _NUMBER))
    return [(_IF_EQUAL, 0, len(rules), number)] + rules


def _packed(rules):
    """Return the instructions as bytes. System calls of any other architecture fail as unknown."""
    rules = rules + [(_RETURN, 0, 0, _FAIL | errno.ENOSYS)]
    return "".encode("ascii").join([struct.pack("=HBBI", *rule) for rule in rules])
