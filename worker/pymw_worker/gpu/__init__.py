"""The graphics card of a task that has the option gpu (docs/scientists/gpu.md).

    context = gpu.opencl_context()
    device = gpu.webgpu_device()

CUDA's libraries need neither: the task's card is the only one that they see.
"""

import os
import sys

from pymw_worker import names, text
from pymw_worker.errors import NoCard

__all__ = ["NoCard", "opencl_context", "webgpu_device"]

_opened = {}  # calls that run in one process share a context: drivers take up to seconds to make one


def opencl_context():
    """Return a pyopencl.Context for the task's card; the same one for all calls in a process.

    Raises NoCard.
    """
    return _open("opencl", "pyopencl")


def webgpu_device():
    """Return a wgpu.GPUDevice for the task's card; the same one for all calls in a process.

    Raises NoCard.
    """
    return _open("webgpu", "wgpu")


def _open(kind, package):
    from pymw_worker.gpu import cards, drivers

    assigned = cards.parse(os.environ.get(names.CARD_VARIABLE, ""))
    if assigned is None or (kind == cards.WEBGPU and cards.ADAPTER_VARIABLE not in os.environ):
        raise ValueError('the task has no such graphics card: use pymw.Master(..., gpu="%s")' % kind)
    key = kind, os.getpid()  # no driver's context works in a fork
    if key not in _opened:
        library = __import__(package)
        try:
            if kind == cards.OPENCL:
                card = cards.choose(drivers.opencl(), assigned, True)
                # pyopencl's wheels have their own loader, which may order the drivers in another way.
                _opened[key] = library.Context([library.Device.from_int_ptr(card.handle)])
            else:
                adapter = library.gpu.enumerate_adapters_sync()[int(os.environ[cards.ADAPTER_VARIABLE])]
                _opened[key] = adapter.request_device_sync()
        except Exception:
            raise NoCard("the graphics card cannot be used: %s" % text.message_of(sys.exc_info()[1]))
    return _opened[key]
