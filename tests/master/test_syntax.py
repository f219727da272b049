"""Two threads may parse at once."""

import gc
import time
from concurrent.futures import ThreadPoolExecutor

from pymw.programs import syntax


def test_a_garbage_collection_within_a_parse_lets_no_other_thread_parse():
    def nested(depth):
        return nested(depth - 1) if depth else len(syntax.parse("x = [[1, 2]]\n" * 2000).body)

    def switch(*_):
        time.sleep(0.001)

    gc.callbacks.append(switch)
    try:
        with ThreadPoolExecutor(2) as threads:
            assert list(threads.map(nested, [0, 30] * 3)) == [2000] * 6
    finally:
        gc.callbacks.remove(switch)
