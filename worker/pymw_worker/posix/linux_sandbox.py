"""Linux: makes a sandbox of what this kernel allows: namespaces, Landlock, capabilities and seccomp.

Importing it raises ImportError in a Python without ctypes.
"""

import os

from pymw_worker import names
from pymw_worker.posix import (
    allowed_paths,
    call_filter,
    capabilities,
    landlock,
    namespaces,
    short_path,
    trials,
)


def enter(slot, readable, network, gpu):
    """Do what sandbox.enter does."""
    return _Sandbox(slot, readable, network, gpu).enter()


def enter_read_only(slot, needed):
    """Do what sandbox.enter_read_only does."""
    version = landlock.usable_version()
    rules = [("/", allowed_paths.READ), (slot, allowed_paths.OWN)] + allowed_paths.devices()
    is_read_only = False
    if _enter_namespaces(slot, needed, version):
        is_fixed = version or namespaces.refuse_later_mounts()
        is_read_only = is_fixed and namespaces.make_read_only([slot])
        folders = namespaces.replaceable([slot, namespaces.TMP] + needed)  # inputs may be in /tmp
        rules += [(path, allowed_paths.OWN) for path in namespaces.replace(folders, slot)]
        if _needs_own_network(version):
            namespaces.leave_network()
    version = version and trials.attempt(landlock.enter, rules, False)
    _drop_capabilities(slot, needed)
    trials.attempt(call_filter.enter, False)
    return bool(version or is_read_only)


class _Sandbox(object):
    """The sandbox of a task. The arguments are those of sandbox.enter."""

    def __init__(self, slot, readable, network, gpu):
        self._slot = slot
        self._readable = readable
        self._network = network
        self._gpu = gpu
        self._scratch = os.path.join(slot, names.SCRATCH)
        self._rules = allowed_paths.of_task(slot, readable, network, gpu)
        self._landlock = landlock.usable_version()
        self._own_folders = [self._scratch] + _current_folder_in(slot)
        self._has_view = self._has_own_network = self._has_seccomp = False

    def enter(self):
        if _enter_namespaces(self._slot, self._readable, self._landlock):
            self._use_namespaces()
        short_path.mend_variables()
        if self._landlock:
            rules = self._rules + [(path, allowed_paths.OWN) for path in self._own_folders]
            rules.append((allowed_paths.SHARED_MEMORY, allowed_paths.PLAIN_FILES))
            self._landlock = trials.attempt(landlock.enter, rules, self._network)
        _drop_capabilities(self._slot, self._readable)
        self._has_seccomp = trials.attempt(call_filter.enter, self._network, self._gpu)
        return self._description()

    def _use_namespaces(self):
        current, temporary = os.getcwd(), os.environ.get("TMPDIR")
        folders = namespaces.replaceable([self._slot] + self._readable)
        writable = [path for path, access in self._rules if access in allowed_paths.WRITING]
        if namespaces.SHARED_MEMORY not in folders:
            writable.append(namespaces.SHARED_MEMORY)
        if not self._landlock:
            rules = list(self._rules)
            if temporary and os.path.realpath(temporary) == os.path.realpath(self._scratch):
                rules.append((temporary, allowed_paths.READ))  # it may be a link from short_path.of
            self._has_view = namespaces.show_only(rules, writable, folders, self._scratch)
        if not self._has_view:
            namespaces.make_read_only(writable)
        # Until now, the current folder is that of the old mount, which is read-only or outside of the view.
        os.chdir(current if os.path.isdir(current) else "/")
        self._own_folders += namespaces.replace(folders, self._scratch)
        if namespaces.TMP in self._own_folders:
            # A link in /tmp is hidden now. Not /tmp itself: files cannot be renamed across mounts.
            short_path.replace(temporary, self._scratch)
        if not self._network and _needs_own_network(self._landlock):
            self._has_own_network = namespaces.leave_network()

    def _description(self):
        parts = []
        if self._landlock:
            parts.append("landlock %d" % self._landlock)
        if self._has_view:
            parts.append("view")
        if self._has_seccomp:
            parts.append("seccomp")
        if not parts:
            return "none"
        if self._gpu:
            parts.append("gpu")
        return ", ".join(parts + [self._network_in_words()])

    def _network_in_words(self):
        if self._network:
            return "network"
        is_filtered = self._has_seccomp and call_filter.sees_all_sockets()
        if is_filtered or self._has_own_network or self._landlock >= landlock.FORBIDS_UDP:
            return "no network"
        return "no TCP" if self._landlock >= landlock.FORBIDS_TCP else "network"


def _enter_namespaces(slot, needed, has_landlock):
    """Enter a namespace for mounts, if the system allows that; return whether it does."""

    def reaches_files_as_user():
        return namespaces.enter(True) and not capabilities.is_locked_out(slot, needed)

    # Root needs no user namespace to mount. But without Landlock, only that keeps a task from the mounts of
    # other processes, to which their links in /proc lead.
    is_root = os.geteuid() == 0
    if is_root and not has_landlock and trials.works_in_fork(reaches_files_as_user):
        return namespaces.enter(True)
    return trials.works_in_fork(namespaces.enter, not is_root) and namespaces.enter(not is_root)


def _needs_own_network(landlock_version):
    """Return whether Landlock and seccomp leave some sockets open. A network takes time to make."""
    return landlock_version < landlock.FORBIDS_ABSTRACT_SOCKETS or not call_filter.sees_all_sockets()


def _drop_capabilities(slot, readable):
    """Give up root's capabilities, or those that the creator of a user namespace has in it."""
    if capabilities.held():
        trials.attempt(capabilities.drop, slot, readable)


def _current_folder_in(slot):
    """Return a list with the current folder, if it is in the slot.

    That is the task's folder; for a warm process it is the guests' whole slot, in which no client looks.
    """
    folder = os.getcwd()
    return [folder] if os.path.realpath(slot) in (folder, os.path.dirname(folder)) else []
