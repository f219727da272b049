"""The filter's verdict on system calls, on each architecture; numbers are from Linux's own headers.

Only a kernel of that architecture could run it; here a few lines do.
"""

from __future__ import annotations

import errno
import re
import socket
import struct
from collections.abc import Callable
from pathlib import Path

import pytest
from pymw_worker.posix import call_filter

ziglang = pytest.importorskip("ziglang")

ALLOWED, REFUSED, OFFLINE, UNKNOWN = 0, errno.EPERM, errno.ENETUNREACH, errno.ENOSYS
# As uname has it, whether Python has 32 bits, the kernel's number of the architecture, its header.
INTEL_64 = ("x86_64", False, 0xC000003E, "x86-linux-any/asm/unistd_64.h")
INTEL_32 = ("i686", True, 0x40000003, "x86-linux-any/asm/unistd_32.h")
ARM_64 = ("aarch64", False, 0xC00000B7, "aarch64-linux-any/asm/unistd_64.h")
ARM_32 = ("armv7l", True, 0x40000028, "arm-linux-any/asm/unistd-eabi.h")
ALL = [INTEL_64, INTEL_32, ARM_64, ARM_32]
USELESS = "ptrace process_vm_readv process_vm_writev add_key request_key keyctl io_uring_setup pidfd_getfd"

Verdict = Callable[..., int]


def numbers(header: str) -> dict[str, int]:
    """The numbers of all system calls."""
    text = (Path(ziglang.__file__).parent / "lib/libc/include" / header).read_text()
    found = re.findall(r"#define __NR_(\w+) (?:\(__NR_SYSCALL_BASE ?\+ ?)?(\d+)\)?$", text, re.MULTILINE)
    return {name: int(number) for name, number in found}


def judge(program: bytes, architecture: int, call: int, *arguments: int) -> int:
    """Run the filter as the kernel does; return the error that the call ends with, 0 for none."""
    data = struct.pack("<IIQ6Q", call, architecture, 0, *arguments, *[0] * (6 - len(arguments)))
    rules = [struct.unpack_from("<HBBI", program, at) for at in range(0, len(program), 8)]
    at = accumulator = 0
    while True:
        code, if_true, if_false, value = rules[at]
        at += 1
        if code == 0x20:
            (accumulator,) = struct.unpack_from("<I", data, value)
        elif code == 0x54:
            accumulator &= value
        elif code in (0x15, 0x35):
            at += if_true if (accumulator == value if code == 0x15 else accumulator >= value) else if_false
        else:
            assert code == 0x06
            return 0 if value == 0x7FFF0000 else value ^ 0x00050000


@pytest.mark.parametrize("of", ALL, ids=lambda of: str(of[0]))
def test_sockets_of_the_network_and_calls_that_no_task_needs_are_refused(
    of: tuple[str, bool, int, str],
) -> None:
    machine, is_32_bit, architecture, header = of
    calls = numbers(header)
    offline, online = (call_filter.program(machine, is_32_bit, network) for network in (False, True))
    for name in USELESS.split():
        assert judge(offline, architecture, calls[name]) == REFUSED, name
        assert judge(online, architecture, calls[name]) == REFUSED, name
    for family, kind, verdict in (
        (socket.AF_INET, socket.SOCK_STREAM, OFFLINE),
        (socket.AF_INET6, socket.SOCK_DGRAM | socket.SOCK_CLOEXEC, OFFLINE),
        (socket.AF_NETLINK, socket.SOCK_RAW, OFFLINE),
        (socket.AF_UNIX, socket.SOCK_DGRAM, OFFLINE),
        (socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_CLOEXEC, ALLOWED),
    ):
        assert judge(offline, architecture, calls["socket"], family, kind) == verdict, (family, kind)
        assert judge(online, architecture, calls["socket"], family, kind) == ALLOWED
    too_new = {"clone3", "faccessat2"}
    assert {judge(online, architecture, calls[name]) for name in too_new} == {UNKNOWN}
    others = set(calls) - {"socket", "socketcall", *USELESS.split(), *too_new}
    assert len(others) > 250
    assert {judge(offline, architecture, calls[name], 2, 1) for name in others} == {ALLOWED}


@pytest.mark.parametrize("of", ALL, ids=lambda of: str(of[0]))
def test_a_spot_check_can_neither_lock_nor_connect(of: tuple[str, bool, int, str]) -> None:
    machine, _, architecture, header = of
    program = call_filter.program_of_check(machine)
    locking = {6, 7, 13, 14, 37, 38, 1024}
    for name, number in numbers(header).items():
        for command in (1, 3, 5, *locking):
            expected = ALLOWED
            if name == "flock" or (name.startswith("fcntl") and command in locking):
                expected = errno.ENOLCK
            elif name == "connect" or (name, command) == ("socketcall", 3):
                expected = OFFLINE
            assert judge(program, architecture, number, command, command) == expected, (name, command)


def test_a_64_bit_task_cannot_make_sockets_as_32_bit_programs_do() -> None:
    program = call_filter.program("x86_64", False, False)
    makes_socket, makes_pair = 1, 8
    assert judge(program, INTEL_32[2], 102, makes_socket) == OFFLINE
    assert judge(program, INTEL_32[2], 102, makes_pair) == ALLOWED
    assert judge(program, INTEL_64[2], 0x40000000 + 41, 2, 1) == UNKNOWN


def test_a_32_bit_python_keeps_the_call_by_which_it_makes_all_sockets() -> None:
    assert judge(call_filter.program("i686", True, False), INTEL_32[2], 102, 1) == ALLOWED


def test_another_architecture_has_no_calls_and_another_machine_no_filter() -> None:
    assert judge(call_filter.program("x86_64", False, False), ARM_64[2], 0) == UNKNOWN
    assert call_filter.program("riscv64", False, False) == ""


@pytest.mark.parametrize(
    ("machine", "pointer", "sees"),
    [
        ("x86_64", 8, True),
        ("x86_64", 4, False),
        ("i686", 4, False),
        ("armv7l", 4, True),
        ("aarch64", 4, True),
    ],
)
def test_only_a_32_bit_python_on_intel_can_hide_sockets(
    monkeypatch: pytest.MonkeyPatch, machine: str, pointer: int, sees: bool
) -> None:
    """Raspberry Pi OS has a 32-bit Python on a 64-bit kernel."""
    monkeypatch.setattr(call_filter.os, "uname", lambda: ("Linux", "pi", "6.12", "#1", machine))
    monkeypatch.setattr(call_filter.struct, "calcsize", lambda _: pointer)
    assert call_filter.sees_all_sockets() == sees
