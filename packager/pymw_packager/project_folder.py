"""What `pymw-package` reads in an embedded project's folder, to find its key and to suggest commands."""

import os
import re
from dataclasses import dataclass
from pathlib import Path

from pymw_packager import project_paths, task_keys
from pymw_packager.errors import PackagerError
from pymw_packager.files import read_text
from pymw_packager.names import APP, version_num

_UNSIGNED = re.compile(r"^\s*unsigned\s*=\s*true\b", re.MULTILINE)
_LAUNCHER = re.compile(rf"{APP}_(?P<version>\d+\.\d\d)_")


@dataclass(frozen=True)
class ProjectFolder:
    """The folder of an embedded project, which need not exist yet."""

    path: Path

    @property
    def apps(self) -> Path:
        """The folder in which its server looks for app versions."""
        return self.path / project_paths.APPS

    @property
    def key_file(self) -> Path:
        """The file of its public task key."""
        return self.path / project_paths.KEYS / project_paths.PUBLIC_TASK_KEY

    def exists(self) -> bool:
        """Return whether the project was created."""
        return os.path.exists(self.path / project_paths.SETTINGS)  # noqa: PTH110  Path.exists raises without permission

    def is_unsigned(self) -> bool:
        """Return whether its owner has chosen to do without a task key."""
        try:
            return _UNSIGNED.search(read_text(self.path / project_paths.SETTINGS)) is not None
        except PackagerError:
            return False

    def has_key_among(self, trust: tuple[str, ...]) -> bool:
        """Return whether its task key is one of these public keys."""
        try:
            return task_keys.read_public(self.key_file) in trust
        except PackagerError:
            return False

    def last_version(self) -> int:
        """Return the highest number of an app version that was built into it, or served; 0 for none."""
        built = self.apps.glob(f"{APP}/*/*/{APP}_*")
        served = self.path.glob(f"{project_paths.DOWNLOAD}/*/{APP}_*")
        launchers = [_LAUNCHER.match(file.name) for file in (*built, *served)]
        return max((version_num(match["version"]) for match in launchers if match), default=0)


def nearby() -> list[ProjectFolder]:
    """Return the projects among the current folder and the folders in it."""
    candidates = [ProjectFolder(path) for path in (Path(), *sorted(Path().glob("*")))]
    return [project for project in candidates if project.exists()]
