"""Names of workunits, files, plan classes and batches, which BOINC and every file system must accept."""

from __future__ import annotations

import hashlib
import os
import re
import sys
import unicodedata
from contextlib import suppress
from pathlib import Path, PureWindowsPath
from typing import Any

from pymw_packager import hashing
from pymw_packager.names import WASI
from pymw_worker.gpu.cards import AMD, APPLE, INTEL, NVIDIA

NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.+-]{0,199}")

REMOTE_PREFIX = "pymw_remote_"
REMOTE_FILE = re.compile(REMOTE_PREFIX + "(?:bundle|arguments)_[0-9a-f]{32}")
MULTITHREADED = "pymw_mt"  # the number of cores follows
GRAPHICS = "pymw_gpu"
# A stock server may send a job to any version of its application, so jobs for cards have their own.
CARD_APP = "pymw_gpu"
# How plan classes name the types of cards. Not "ati": clients take such a class to need AMD's old CAL.
VENDORS = {NVIDIA: "nvidia", AMD: "amd", INTEL: "intel_gpu", APPLE: "apple_gpu"}
_PREFIX = "pymw_"
_LONGEST = 40
_ENCODED = "xn--"  # marks Punycode (RFC 3492)
_KERNELS = ("ipykernel_launcher", "colab_kernel_launcher")  # programs that run notebooks
_LABELLED = re.compile(r"pymw_([A-Za-z0-9-]+)_[0-9a-f]{12}(?:_[0-9]+)?")


def is_name(name: str) -> bool:
    """Return whether this is a valid name for a workunit, a result or a file."""
    return NAME.fullmatch(name) is not None and ".." not in name and not name.endswith(".")


def batch_of(job: str) -> str:
    """Return the name of the batch, given that of one of its jobs."""
    return job.rpartition("_")[0]


def remote_file(kind: str, data: bytes | Path) -> str:
    """Return the name of a "bundle" or "arguments" file, which depends only on its content."""
    return remote_name(kind, hashing.sha256(data))


def remote_name(kind: str, sha256: str) -> str:
    """Return the same name, given the content's hash in hexadecimal digits."""
    return f"{REMOTE_PREFIX}{kind}_{sha256[:32]}"


# Names of plan classes: BOINC treats each as a separate app version, even with the same files.


def plan_class(cores: int) -> str:
    """Return the plan class of tasks that use this many processors; "" for one."""
    return f"{MULTITHREADED}{cores}" if cores > 1 else ""


def card_class(kind: str, card: str, cores: int, megabytes: int = 0) -> str:
    """Return the plan class of tasks with a graphics card.

    Args:
        kind: The option gpu. Clients check that the card supports the "opencl" or "cuda" in a class's name
            (client/client_types.cpp).
        card: The client's name for the type of card.
        megabytes: The memory that it must have, if the class requires any.
    """
    vendor = VENDORS.get(card) or hashlib.sha256(card.encode()).hexdigest()[:8]
    name = f"{GRAPHICS}_{kind}_{vendor}"
    if megabytes > 0:
        name += f"_{megabytes}mb"
    if cores > 1:
        name += f"_mt{cores}"
    return name


def is_plan_class(plan_class: str) -> bool:
    """Return whether app versions of a plan class may come from pymw_setup."""
    return plan_class in ("", WASI) or plan_class.startswith((MULTITHREADED, GRAPHICS))


def label(run: str | os.PathLike[str] | None) -> str:
    """Return the name of a run, or without one that of this program or notebook; "" if it has no file."""
    if run is not None:
        return Path(run).name
    program = Path(sys.argv[0] if sys.argv else "")
    if program.stem == "__main__":  # python -m PACKAGE
        return program.absolute().parent.name
    if program.stem in _KERNELS:
        return _notebook()
    return "" if program.name == "-c" else program.stem


def _notebook() -> str:
    """Return the name of the notebook that this process works for, as far as its server says it."""
    main: Any = sys.modules["__main__"]
    path = getattr(main, "__vsc_ipynb_file__", "") or os.environ.get("JPY_SESSION_NAME", "")
    return PureWindowsPath(path).name.partition(".ipynb")[0] or "notebook"  # it parts names at / and \\


def labelled(label: str, batch: str) -> str:
    """Put a label into the name of a batch, pymw_0123456789ab. All but letters and digits become "-"."""
    word = _words(re.sub(r"[\u0300-\u036f]", "", unicodedata.normalize("NFKD", label)))
    if not word.isascii():  # BOINC's names are ASCII, so other alphabets are written as in domain names
        word = _words(unicodedata.normalize("NFKC", label))
        forms = (_ENCODED + word[:end].encode("punycode").decode() for end in range(len(word), 0, -1))
        word = next((form for form in forms if len(form) <= _LONGEST), "")
    return f"{_PREFIX}{word}_{batch.removeprefix(_PREFIX)}" if word else batch


def _words(text: str) -> str:
    """Return the beginning of a text, with "-" in place of all but letters, their marks and digits."""
    spaced = "".join(char if unicodedata.category(char)[0] in "LMN" else " " for char in text)
    return "-".join(spaced.split())[:_LONGEST].strip("-")


def mark_of(batch: str) -> str:
    """Return what tells a batch from others with its label, such as "#3f2a"; "" if it has no label."""
    match = _LABELLED.fullmatch(batch)
    return f"#{batch[match.end(1) + 1 :][:4]}" if match else ""


def label_of(batch: str) -> str:
    """Return the label of a batch; its name if it has none."""
    match = _LABELLED.fullmatch(batch)
    if match and match[1].startswith(_ENCODED):
        with suppress(UnicodeError):  # any account that may submit chooses the name
            return _words(match[1].removeprefix(_ENCODED).encode().decode("punycode")) or batch
    return match[1] if match else batch
