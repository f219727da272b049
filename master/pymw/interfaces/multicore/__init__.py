"""The default interface: runs tasks on the cores of this computer.

interface: for masters. worker_pool: which worker gets which tasks. worker: one worker, and the size of its
batches. process: its current process, which launching starts. loop: the thread that reads from processes,
watches and starts them. The code inside the processes is pymw.interfaces.pool.
"""

from __future__ import annotations

from pymw.interfaces.multicore.interface import MulticoreInterface

__all__ = ["MulticoreInterface"]
