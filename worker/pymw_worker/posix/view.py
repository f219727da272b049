"""Linux without Landlock: gives a task a root in which only its allowed paths exist, as bubblewrap does.

The root is a small file system in memory. Each allowed file or folder is mounted at its real path, and the
links on the way there are copied, so every path keeps its meaning. As under Landlock, the folders in between
cannot be listed: a task must not take them for empty.
"""

import os

from pymw_worker.posix import allowed_paths, mounts

_ONLY_PASSING, _LISTING = 73, 365  # the modes 0111 and 0555
_MOST_LINKS = 40  # in one path, as in the kernel
# These lead into /proc/self, which is another folder for each process.
_LINKS_TO_SELF = ("/dev/fd", "/dev/stdin", "/dev/stdout", "/dev/stderr", "/etc/mtab")
_TERMINALS, _NEW_TERMINAL = "/dev/pts", "/dev/ptmx"


def enter(rules, writable, empty, place):
    """Change this process's root. Raises EnvironmentError, and then leaves the root as it is.

    Args:
        rules: as from allowed_paths.of_task.
        writable: the real paths of the folders that are not read-only.
        empty: the paths of further folders, for later mounts.
        place: the real path of a folder that the root may cover while it is built.
    """
    plan = Plan(rules)
    mounts.new("tmpfs", place, mounts.NO_SETUID | mounts.NO_DEVICES, "mode=%o" % _ONLY_PASSING)
    try:
        # Otherwise the mount of the slot would contain the root itself.
        mounts.set_propagation(place, mounts.UNBINDABLE)
        root = _Root(place)
        for path in empty:
            root.make_folder(plan.resolve(path) or path)
        root.fill(plan, writable)
        # A disk that the computer mounts later would not be read-only.
        mounts.set_propagation(place, mounts.PRIVATE | mounts.RECURSIVE)
        mounts.make_read_only(place, [place + path for path in writable])
        mounts.change_root(place)
    except EnvironmentError:
        mounts.detach(place)
        raise


class Plan(object):
    """What a view with some rules consists of.

    Attributes:
        shown: the real paths to mount.
        listed: the real paths of folders that may be listed, although only parts of them are shown.
        links: the text of each link to copy, by its path.
    """

    def __init__(self, rules):
        self.shown, self.listed, self.links = set(), set(), {}
        self._resolved = {"/": "/"}
        for path, access in rules:
            real = path not in (_TERMINALS, _NEW_TERMINAL) and self.resolve(path)
            if real and access == allowed_paths.LIST:
                self.listed.add(real)
                self._note_links([real + "/" + name for name in allowed_paths.names_in(real)])
            elif real:
                self.shown.add(real)
        self._note_links(_LINKS_TO_SELF)

    def resolve(self, path, depth=0):
        """Return the real path of an absolute one, and note the links on the way; None if it is missing."""
        if path not in self._resolved:
            folder, _, name = path.rpartition("/")
            folder = depth < _MOST_LINKS and self.resolve(folder or "/", depth)
            self._resolved[path] = self._step(folder, name, depth) if folder else None
        return self._resolved[path]

    def passed(self):
        """Return the real paths of the folders that a path leaves again by "..", which must exist."""
        leaving = [path for path in self._resolved if path.endswith("/..") and self._resolved[path]]
        return [self._resolved[path[: -len("/..")] or "/"] for path in leaving]

    def _step(self, folder, name, depth):
        path = folder.rstrip("/") + "/" + name
        if not os.path.exists(path):
            return None
        if name in ("", os.curdir, os.pardir):
            return os.path.normpath(path)
        if not os.path.islink(path):
            return path
        self.links[path] = os.readlink(path)
        return self.resolve(os.path.join(folder, self.links[path]), depth + 1)

    def _note_links(self, paths):
        for path in filter(os.path.islink, paths):
            self.links[path] = os.readlink(path)


class _Root(object):
    """The new root while it is built. Nothing is mounted before all is made, so no real folder is changed."""

    def __init__(self, place):
        self._place = place
        self._folders = set(["/"])

    def fill(self, plan, writable):
        mounted = [path for path in plan.shown if not _is_below_any(path, plan.shown)]
        mounted = sorted(set(mounted + writable))
        for path in plan.passed() + [_TERMINALS]:
            self.make_folder(path)
        for path in plan.listed:
            self.make_folder(path)
            os.chmod(self._place + path, _LISTING)
        for path, target in plan.links.items():
            self.make_folder(os.path.dirname(path))
            os.symlink(target, self._place + path)
        for path in mounted:
            self._make_mount_point(path)
        self._add_terminals()
        for path in mounted:
            mounts.bind(path, self._place + path)

    def make_folder(self, path):
        if path not in self._folders:
            self.make_folder(os.path.dirname(path))
            os.mkdir(self._place + path, _ONLY_PASSING)
            self._folders.add(path)

    def _make_mount_point(self, path):
        if os.path.isdir(path):
            self.make_folder(path)
        else:
            self.make_folder(os.path.dirname(path))
            os.close(os.open(self._place + path, os.O_CREAT | os.O_WRONLY, 0))

    def _add_terminals(self):
        """Give the task its own terminals: the computer's /dev/ptmx does not work as a separate mount."""
        os.symlink("pts/ptmx", self._place + _NEW_TERMINAL)
        try:
            mounts.new("devpts", self._place + _TERMINALS, mounts.NO_SETUID, "newinstance,ptmxmode=0666")
        except EnvironmentError:
            pass  # few tasks need any


def _is_below_any(path, folders):
    while path:
        path = path.rpartition("/")[0]
        if path in folders:
            return True
    return False
