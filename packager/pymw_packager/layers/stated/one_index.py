"""Guards a dependency that a project file takes from one certain index.

    [tool.poetry.dependencies]
    fitter = { version = "^1", source = "lab" }

pip cannot express that: it takes the newest release from any index, which may be a stranger's. Tasks are safe
with the installed copy, for which pip is not asked, and with the hashes of a lock file.
"""

from pathlib import Path

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from pymw_packager.errors import FormatError
from pymw_packager.layers import distributions
from pymw_packager.parsing import undisturbed


def require_installed(line: str, index: str, file: Path) -> None:
    """Raise FormatError unless the program has a package that satisfies a requirement from this index."""
    if index.lower() in ("", "pypi"):
        return
    requirement = undisturbed(Requirement, line)
    installed = distributions.installed().get(canonicalize_name(requirement.name))
    if not distributions.is_satisfied(requirement, installed):
        raise FormatError(
            f"{file} takes {requirement.name} from one certain index ({index}), but pip may take a "
            "stranger's package of that name: install it here first, or name the project's lock file."
        )
