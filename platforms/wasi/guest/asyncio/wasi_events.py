"""The event loop of the wasi runtime: it runs coroutines and sleeps, without sockets, pipes and processes."""

import time

from pymw_absent import absent

from . import base_events, events

__all__ = ("DefaultEventLoopPolicy", "EventLoop", "WasiEventLoop")


class _Sleeper:
    """What is left of a selector."""

    def select(self, timeout):
        if timeout is None:
            raise RuntimeError("the program waits for something that can never happen")
        if timeout > 0:
            time.sleep(timeout)
        return ()


class WasiEventLoop(base_events.BaseEventLoop):
    def __init__(self):
        super().__init__()
        self._selector = _Sleeper()

    def _process_events(self, event_list):
        pass

    def _write_to_self(self):
        pass

    async def getaddrinfo(self, *args, **keywords):
        raise absent("network", "connections of asyncio")

    async def _make_subprocess_transport(self, *args, **keywords):
        raise absent("processes", "subprocesses of asyncio")


class DefaultEventLoopPolicy(events.BaseDefaultEventLoopPolicy):
    _loop_factory = WasiEventLoop


EventLoop = WasiEventLoop
