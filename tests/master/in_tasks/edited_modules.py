"""A program that edits and reloads its own modules while tasks run; each task has one version of them."""

import importlib
import os
import sys
from pathlib import Path

import pymw
from pymw.interfaces.generic import GenericInterface
from pymw.interfaces.multicore import MulticoreInterface

HERE = Path(__file__).parent
sys.dont_write_bytecode = True  # its files change faster than a file's time tells


def write(version):
    (HERE / "inner.py").write_text(f"VERSION = {version}\n")
    (HERE / "mine.py").write_text(
        "from pathlib import Path\n"
        "import inner\n"
        f"VERSION = {version}\n"
        "class Kind: pass\n"
        "def versions(): return VERSION, inner.VERSION, Path(__file__).with_name('data').exists()\n"
        f"def fail(): raise ValueError  # in version {version}\n"
    )


def main():
    (HERE / "data").write_text("beside it")
    write(1)
    sys.path.insert(0, str(HERE))
    import inner
    import mine

    def lazily():
        import mine

        return mine.versions()

    in_place = sys.argv[1] == "multicore"  # data beside a module are found where the program has them
    interface = MulticoreInterface(1) if in_place else GenericInterface(1)
    with pymw.Master(interface, doubts="warn") as master:  # on generic, the calls miss the file
        futures = []
        for version in (1, 2, 3):
            write(version)
            importlib.invalidate_caches()
            importlib.reload(inner)
            importlib.reload(mine)
            expected = version, version, in_place
            futures += [(master.submit(function), expected) for function in (mine.versions, mine.versions)]
            futures[-1][0].result(60)
            kind = master.submit(mine.Kind).result(60)
            assert type(kind) is mine.Kind
            trace = master.submit(mine.fail)
            trace.exception(60)
            assert f"# in version {version}" in trace.traceback, trace.traceback
        for future, value in futures:
            assert future.result(60) == value, (future.result(), value)
        assert master.submit(lazily).result(60) == (3, 3, in_place)
        assert master.submit(os.getpid).result(60)


if __name__ == "__main__":
    main()
    print("right")
