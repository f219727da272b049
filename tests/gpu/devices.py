"""Two graphics cards from Mesa's software drivers, and tasks for them."""

import json
from pathlib import Path

LIBRARIES = Path("/usr/lib/x86_64-linux-gnu")
DRIVERS = ("libRusticlOpenCL.so.1", "libvulkan_lvp.so")
NAMES = ("Testpipe (", "Twinpipe (")  # how the cards' names begin
VARIABLES = {"RUSTICL_ENABLE": "llvmpipe", "RUSTICL_DEVICE_TYPE": "gpu", "LP_NUM_THREADS": "1"}


def install(folder: Path) -> dict[str, str]:
    """Write the drivers of two cards for OpenCL and Vulkan; return the variables that lead to them.

    Mesa has one software device, so each card is a copy of its drivers with another name. Their vendor
    becomes AMD, because a BOINC client can count only the cards of the large vendors.
    """
    manifest = json.loads(Path("/usr/share/vulkan/icd.d/lvp_icd.x86_64.json").read_bytes())
    for number, name in enumerate(NAMES):
        for library in DRIVERS:
            data = (LIBRARIES / library).read_bytes().replace(b"llvmpipe (LLVM", f"{name}LLVM".encode())
            (folder / f"{number}{library}").write_bytes(data.replace(b"Mesa/X.org", b"AMD (Mesa)"))
        (folder / f"{number}.icd").write_text(f"{folder}/{number}libRusticlOpenCL.so.1\n")
        manifest["ICD"]["library_path"] = f"{folder}/{number}libvulkan_lvp.so"
        (folder / f"{number}.json").write_text(json.dumps(manifest))
    vulkan = ":".join(map(str, sorted(folder.glob("*.json"))))
    return {**VARIABLES, "OCL_ICD_VENDORS": str(folder), "VK_ICD_FILENAMES": vulkan}


def opencl_squares(count, wait=False):  # type: ignore[no-untyped-def]
    """Return squares, the card's name, a variable, and whether there was a checkpoint.

    wait: after a checkpoint, hold the card until the process is ended.
    """
    import array
    import os
    import sys
    import time

    from pymw_worker import checkpoint, gpu

    context = gpu.opencl_context()
    cl = sys.modules["pyopencl"]  # not imported by name: it must travel all the same
    has_continued = checkpoint.load(False)
    if wait and not has_continued:
        checkpoint.save(True)
        Path("holder.part").write_text(f"{os.getpid()}\n{context.devices[0].name}")
        Path("holder.part").rename("holder")
        time.sleep(600)
    source = "kernel void square(global int *x) { int i = get_global_id(0); x[i] = i * i; }"
    queue, squares = cl.CommandQueue(context), array.array("i", [0] * count)
    on_card = cl.Buffer(context, cl.mem_flags.WRITE_ONLY, 4 * count)
    cl.Program(context, source).build().square(queue, (count,), None, on_card)
    cl.enqueue_copy(queue, squares, on_card)
    return list(squares), context.devices[0].name, os.environ["HIP_VISIBLE_DEVICES"], has_continued


def webgpu_squares(count):  # type: ignore[no-untyped-def]
    """Return squares, and the card's name."""
    from pymw_worker import gpu

    device = gpu.webgpu_device()
    source = """
    @group(0) @binding(0) var<storage, read_write> x: array<u32>;
    @compute @workgroup_size(1)
    fn main(@builtin(global_invocation_id) id: vec3<u32>) { x[id.x] = id.x * id.x; }
    """
    compute = {"module": device.create_shader_module(code=source), "entry_point": "main"}
    pipeline = device.create_compute_pipeline(layout="auto", compute=compute)
    on_card = device.create_buffer(size=4 * count, usage="STORAGE|COPY_SRC")
    entries = [{"binding": 0, "resource": {"buffer": on_card}}]
    encoder = device.create_command_encoder()
    step = encoder.begin_compute_pass()
    step.set_pipeline(pipeline)
    step.set_bind_group(
        0, device.create_bind_group(layout=pipeline.get_bind_group_layout(0), entries=entries)
    )
    step.dispatch_workgroups(count)
    step.end()
    device.queue.submit([encoder.finish()])
    return list(device.queue.read_buffer(on_card).cast("I")), device.adapter.info["device"]
