from typing import Any

from pymw_worker.errors import NoCard

__all__ = ["NoCard", "opencl_context", "webgpu_device"]

# Any, because a program that uses only one of pyopencl and wgpu does not have the other.
def opencl_context() -> Any: ...
def webgpu_device() -> Any: ...
