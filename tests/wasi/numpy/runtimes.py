"""Compiles the runtimes with numpy that `make beyond-ci` needs: python -m tests.wasi.numpy.runtimes

Beside other tests, the first compilation takes longer than any test may. One test needs four runtimes.
"""

from pymw_packager import wasi
from pymw_packager.progress import PlainProgress

from tests.wasi.numpy.conftest import EMULATED


def main() -> None:
    for platform in [*EMULATED, "windows_x86_64"]:
        print(wasi.program(platform, PlainProgress(), ("numpy",)), flush=True)


if __name__ == "__main__":
    main()
