"""Small stand-ins for libraries that import other packages late, and functions that use them."""

from pathlib import Path

from tests.layers.index import Index, install

FRAMES = """
import importlib, importlib.util

def correlate(number):
    from ranks import rank  # as pandas imports scipy
    return rank(number)

def save(number):
    try:
        engine = importlib.import_module("columns")
    except ImportError:
        engine = None
    if engine is None:
        raise ValueError("Unable to find a usable engine: pip install one")
    return f"{number} saved by {engine.__name__}"

def convert(style):
    from importlib.metadata import entry_points
    return {entry.name: entry for entry in entry_points(group="frames.styles")}[style].load()

def styles():
    from importlib.metadata import entry_points
    return [entry.name for entry in entry_points(group="themes")]

def add(number):
    return number + 1, bool(importlib.util.find_spec("speedup"))

def instantiate(target):
    module, _, name = target.rpartition(".")
    try:
        return getattr(importlib.import_module(module), name)()
    except ImportError as error:
        raise RuntimeError(f"Error locating target {target!r}") from error
"""


def publish(index: Index, site: Path) -> None:
    """Install public packages: `frames`, and those that it imports late. `ranks` needs `sorting`."""
    ranks = "import sorting\ndef rank(number):\n    return -number\n"
    install(
        site,
        index.add("frames", files={"frames/__init__.py": FRAMES}),
        index.add("ranks", files={"ranks/__init__.py": ranks}, needs=["sorting"]),
        *(index.add(name) for name in ("sorting", "columns", "speedup")),
    )


def correlate(number):
    import frames

    return frames.correlate(number)


def save(number):
    import frames

    return frames.save(number)


def add(number):
    import frames

    return frames.add(number)


def convert(style):
    import frames

    return frames.convert(style)


def styles():
    import frames

    return frames.styles()


def instantiate(target):
    import frames

    return frames.instantiate(target)


def notes_of(error: BaseException | None, caplog) -> str:
    """Return an exception's notes, or the warnings if it has none."""
    return "\n".join(getattr(error, "__notes__", caplog.messages))
