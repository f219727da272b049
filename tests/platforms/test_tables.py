"""The worker cannot read the definition files. These tests name each of its tables that lacks a platform."""

import struct

import pytest
from pymw_platforms import all_platforms, this_host
from pymw_worker.posix import call_filter
from pymw_worker.supervisor import portable
from pymw_worker.system import platforms
from pymw_worker.wrappers import command

SYS_PLATFORM = {"linux": "linux", "windows": "win32", "macos": "darwin"}
LINUX = [platform for platform in all_platforms() if platform.system == "linux"]
WIDE = [platform for platform in all_platforms() if platform.bits == 64]


def name(platform):
    return platform.name


def test_the_worker_s_table_is_that_of_the_definitions():
    defined = {each.name: (each.system, each.bits, " ".join(each.machines)) for each in all_platforms()}
    assert defined == platforms.TABLE, "change worker/pymw_worker/system/platforms.py"


def test_the_worker_and_the_master_agree_about_this_computer():
    assert platforms.here() == this_host().name


@pytest.mark.parametrize("processor", ["riscv64", "ppc64le", "loongarch64", "s390x", "ia64"])
def test_an_unknown_processor_is_never_guessed(processor, monkeypatch):
    assert platforms.name_of("linux", 64, processor) == f"linux for {processor} (64 bits)"
    assert not call_filter.program(processor, False, False)
    monkeypatch.setattr(command.sys, "platform", "linux")
    monkeypatch.setattr(command.platform, "machine", lambda: processor)
    assert command._here() == []


def test_another_system_is_not_taken_for_linux():
    assert platforms.name_of("freebsd14", 64, "amd64") not in platforms.TABLE


@pytest.mark.parametrize("platform", all_platforms(), ids=name)
def test_a_command_prefers_the_program_for_its_own_platform(platform, monkeypatch):
    monkeypatch.setattr(command.sys, "platform", SYS_PLATFORM[platform.system])
    monkeypatch.setattr(command.platform, "machine", lambda: platform.machines[0])
    assert command._here()[:1] == [platform.name], "change worker/pymw_worker/wrappers/command.py"


@pytest.mark.parametrize("platform", LINUX, ids=name)
def test_each_linux_has_a_filter_for_its_system_calls(platform):
    # linux/audit.h: the ELF machine, with flags for little-endian and for 64 bits.
    architecture = platform.executable_machine | 0x40000000 | (0x80000000 if platform.bits == 64 else 0)
    instructions = call_filter.program(platform.machines[0], platform.bits == 32, False) or b""
    constants = [constant for _, _, _, constant in struct.iter_unpack("=HBBI", instructions)]
    assert architecture in constants, "change worker/pymw_worker/posix/call_filter.py"


@pytest.mark.parametrize("platform", WIDE, ids=name)
def test_each_64_bit_platform_has_portable_linear_algebra(platform, monkeypatch):
    monkeypatch.setattr(platforms, "machine", lambda: platform.machines[0])
    assert "OPENBLAS_CORETYPE" in portable.variables([]), "change worker/pymw_worker/supervisor/portable.py"
