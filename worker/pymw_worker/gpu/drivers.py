"""Asks this computer's drivers for their cards. A broken driver may crash or hang: see probe.py.

OpenCL and CUDA are called through ctypes, so that a task needs only the packages that it uses itself.
"""

import ctypes
import os
import sys

from pymw_worker.errors import NoCard
from pymw_worker.gpu import cards
from pymw_worker.gpu.cards import Card

_LIBRARIES = {  # for Windows, macOS and the others
    cards.OPENCL: ("OpenCL.dll", "/System/Library/Frameworks/OpenCL.framework/OpenCL", "libOpenCL.so.1"),
    cards.CUDA: ("nvcuda.dll", "libcuda.dylib", "libcuda.so.1"),
}
_MAX_HANDLES = 64  # platforms, and devices of one

# CL/cl.h
_GPU, _ACCELERATOR, _ALL = 4, 8, 0xFFFFFFFF
_PLATFORM_NAME, _MEMORY, _NAME, _VENDOR, _DRIVER = 0x902, 0x101F, 0x102B, 0x102C, 0x102D
_KERNEL = "kernel void nothing(global int *x) { x[0] = 0; }".encode("ascii")

_BACKENDS = ("Vulkan", "Metal", "D3D12", "OpenGL")  # wgpu lists a card once for each; the best comes first
_PCI_VENDORS = {0x10DE: cards.NVIDIA, 0x1002: cards.AMD, 0x8086: cards.INTEL, 0x106B: cards.APPLE}


def _library(kind):
    """Return the system's library for OpenCL or CUDA. Raises NoCard."""
    name = _LIBRARIES[kind][{"win32": 0, "darwin": 1}.get(sys.platform, 2)]
    try:
        return (ctypes.WinDLL if os.name == "nt" else ctypes.CDLL)(name)
    except EnvironmentError:
        raise NoCard("%s is not installed: %s" % (cards.TITLES[kind], sys.exc_info()[1]))


def _call(function, *values):
    """Call a driver's function that returns 0 for success. Raises NoCard."""
    status = function(*values)
    if status:
        raise NoCard("%s failed with error %d" % (function.__name__, status))


def _text(buffer):
    return str(buffer.value.decode("ascii", "ignore")).strip()


def _handles(function, *values):
    """Return OpenCL's platforms or devices. It reports an error if there are none."""
    handles, count = (ctypes.c_void_p * _MAX_HANDLES)(), ctypes.c_uint()
    if function(*(values + (_MAX_HANDLES, handles, ctypes.byref(count)))):
        return []
    return [ctypes.c_void_p(handle) for handle in handles[: count.value]]


def _info(function, handle, name, value=None):
    """Query an OpenCL object for a text, or for a number if `value` is a ctypes object to hold it."""
    into = ctypes.create_string_buffer(1024) if value is None else value
    _call(function, handle, name, ctypes.c_size_t(ctypes.sizeof(into)), ctypes.byref(into), None)
    if value is None:
        return _text(into)
    return into.value


def opencl():
    """Return the Cards that OpenCL has, numbered as BOINC's client/gpu_opencl.cpp does. Raises NoCard."""
    library, listed = _library(cards.OPENCL), []
    platforms = _handles(library.clGetPlatformIDs)
    titles = [_info(library.clGetPlatformInfo, platform, _PLATFORM_NAME) for platform in platforms]
    for position, platform in enumerate(platforms):
        # pyopencl takes the last platform whose name contains the text.
        is_unique = len([title for title in titles if titles[position].lower() in title.lower()]) == 1
        can_be_named = is_unique and titles[position] and ":" not in titles[position]
        choice = titles[position] if can_be_named else "%d" % position
        gpus, accelerators, everything = [  # Apple's driver finds nothing for two types at once
            _handles(library.clGetDeviceIDs, platform, ctypes.c_uint64(bits))
            for bits in (_GPU, _ACCELERATOR, _ALL)
        ]
        for device in gpus + accelerators:
            vendor, name, driver = [
                _info(library.clGetDeviceInfo, device, parameter) for parameter in (_VENDOR, _NAME, _DRIVER)
            ]
            type = cards.type_of(vendor)
            memory = _info(library.clGetDeviceInfo, device, _MEMORY, ctypes.c_uint64())
            # CUDA_VISIBLE_DEVICES will hide NVIDIA's other cards from OpenCL, too.
            index = [each.value for each in everything].index(device.value) if type != cards.NVIDIA else 0
            variables = {"PYOPENCL_CTX": "%s:%d" % (choice, index)}
            driver = "%s %s" % (titles[position], driver)
            listed.append(Card(type, _count(listed, type), memory, name, driver, variables, device.value))
    return listed


def _count(listed, type):
    return len([card for card in listed if card.type == type])


def cuda():
    """Return the Cards that CUDA's driver API has. Raises NoCard."""
    library, listed = _library(cards.CUDA), []
    count, version = ctypes.c_int(), ctypes.c_int()
    _call(library.cuInit, 0)
    _call(library.cuDriverGetVersion, ctypes.byref(version))
    _call(library.cuDeviceGetCount, ctypes.byref(count))
    driver = "CUDA %d.%d" % (version.value // 1000, version.value % 1000 // 10)
    for number in range(count.value):
        device, name, memory = ctypes.c_int(), ctypes.create_string_buffer(256), ctypes.c_size_t()
        _call(library.cuDeviceGet, ctypes.byref(device), number)
        _call(library.cuDeviceGetName, name, len(name), device)
        _call(library.cuDeviceTotalMem_v2, ctypes.byref(memory), device)
        listed.append(Card(cards.NVIDIA, number, memory.value, _text(name), driver, None, device))
    return listed


def webgpu():
    """Return the Cards that wgpu has. Raises ImportError.

    Clients know nothing of WebGPU. So an adapter gets the type and number of the OpenCL card with its name,
    or else of the next one of its vendor.
    """
    everything = __import__("wgpu").gpu.enumerate_adapters_sync()
    try:
        unmatched = opencl()
    except NoCard:
        unmatched = []
    adapters, listed = _best_adapters(everything), []
    twins = [_take(unmatched, "name", adapter.info["device"]) for adapter in adapters]
    has_hardware = [adapter for adapter in adapters if adapter.info["adapter_type"] != "CPU"]
    for adapter, twin in zip(adapters, twins):
        info, type = adapter.info, _type_of(adapter)
        is_software = info["adapter_type"] == "CPU" and not twin
        if is_software and has_hardware:
            continue
        twin = twin or _take(unmatched, "type", type)
        card = twin or Card(type, len(listed) if type == cards.DECLARED else _count(listed, type))
        driver = "%s %s%s" % (
            info["backend_type"],
            info["description"],
            cards.SOFTWARE if is_software else "",
        )
        variables = dict(card.variables, WGPUPY_WGPU_ADAPTER_NAME=adapter.summary)
        variables[cards.ADAPTER_VARIABLE] = "%d" % everything.index(adapter)
        listed.append(Card(card.type, card.number, card.memory, info["device"], driver, variables, adapter))
    return listed


def _best_adapters(everything):
    """Return each vendor's adapters of the best backend that has any."""
    backends, best = {}, []
    for backend in _BACKENDS:
        for adapter in everything:
            vendor = _type_of(adapter), adapter.info["adapter_type"] == "CPU"
            if adapter.info["backend_type"] == backend and backends.setdefault(vendor, backend) == backend:
                best.append(adapter)
    return best


def _type_of(adapter):
    type = _PCI_VENDORS.get(adapter.info["vendor_id"]) or cards.type_of(
        adapter.info["device"]
    )  # Metal has no id
    return type if type in _PCI_VENDORS.values() else cards.DECLARED


def _take(unmatched, attribute, value):
    """Remove and return the first Card with this value of an attribute; None if there is none."""
    for card in unmatched:
        if getattr(card, attribute) == value:
            unmatched.remove(card)
            return card
    return None


LISTS = {cards.OPENCL: opencl, cards.WEBGPU: webgpu, cards.CUDA: cuda}


def try_out(kind, card):
    """Open a card as a task would. Raises NoCard, or any exception of wgpu."""
    if kind == cards.WEBGPU:
        card.handle.request_device_sync()
    elif kind == cards.CUDA:
        _call(_library(kind).cuDevicePrimaryCtxRetain, ctypes.byref(ctypes.c_void_p()), card.handle)
    else:
        # Compile too: in a task, a missing compiler looks like a mistake in the program's kernel.
        library, device = _library(kind), ctypes.byref(ctypes.c_void_p(card.handle))
        context = _made(library.clCreateContext, None, 1, device, None, None)
        source = ctypes.byref(ctypes.c_char_p(_KERNEL))
        program = _made(library.clCreateProgramWithSource, context, 1, source, None)
        _call(library.clBuildProgram, program, 1, device, None, None, None)


def _made(function, *values):
    """Call one of OpenCL's clCreate functions, and return the new object. Raises NoCard."""
    status = ctypes.c_int()
    function.restype = ctypes.c_void_p
    handle = function(*(values + (ctypes.byref(status),)))
    if not handle:
        raise NoCard("%s failed with error %d" % (function.__name__, status.value))
    return ctypes.c_void_p(handle)
