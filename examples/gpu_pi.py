"""Estimates pi on graphics cards, with OpenCL. Needs `pip install pyopencl`.

python examples/gpu_pi.py             on this computer's cards
python examples/gpu_pi.py PROJECT     on those of a project's volunteers
"""

import argparse

import numpy as np
import pymw
import pyopencl as cl
from pymw_worker import checkpoint, gpu

POINTS = 1 << 20  # in one round
KERNEL = """
kernel void inside(global const float2 *points, global uchar *hits) {
    size_t i = get_global_id(0);
    hits[i] = dot(points[i], points[i]) < 1.0f;
}
"""


def share_inside(seed: int, rounds: int) -> float:
    """Return the share of random points of the unit square that are inside the circle."""
    context = gpu.opencl_context()
    queue, inside = cl.CommandQueue(context), cl.Program(context, KERNEL).build().inside
    hits = np.empty(POINTS, np.uint8)
    results = cl.Buffer(context, cl.mem_flags.WRITE_ONLY, hits.nbytes)
    # When the volunteer needs the card, the task is ended; later it continues from here.
    first, total = checkpoint.load((0, 0))
    for number in range(first, rounds):
        points = np.random.default_rng([seed, number]).random((POINTS, 2), np.float32)
        on_card = cl.Buffer(context, cl.mem_flags.COPY_HOST_PTR, hostbuf=points)
        inside(queue, (POINTS,), None, on_card, results)
        cl.enqueue_copy(queue, hits, results)
        total += int(hits.sum())
        if checkpoint.every(60):
            checkpoint.save((number + 1, total))
    return float(total / (rounds * POINTS))


def main() -> None:
    """Run the tasks, and print the estimate."""
    parser = argparse.ArgumentParser(description="Estimates pi on graphics cards.")
    parser.add_argument("project", nargs="?", help="its directory or URL (default: this computer's cards)")
    parser.add_argument("--tasks", type=int, default=8)
    parser.add_argument("--rounds", type=int, default=10, help="of a million points, in each task")
    options = parser.parse_args()
    # Cards round differently, so a point at the edge may be inside on only one of two computers.
    with pymw.Master(project=options.project, gpu="opencl", agreement=pymw.Close(1e-5)) as master:
        futures = [master.submit(share_inside, seed, options.rounds) for seed in range(options.tasks)]
        shares = [future.result() for future in futures]
    cards = sorted({future.log["gpu"] for future in futures})
    print(f"pi is about {4 * sum(shares) / len(shares):.4f}, by {', '.join(cards)}")


if __name__ == "__main__":
    main()
