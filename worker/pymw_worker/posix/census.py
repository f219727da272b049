"""Unix: finds the processes of a tree, with their CPU time, in /proc or with `ps`."""

import os

_PROC = "/proc"
_MAX_STAT = 4096  # bytes of a `stat` file, which has a few hundred
_COLUMNS = ("pid", "ppid", "pgid", "state", "time", "rss")  # of ps; the last one in KiB


class Member(object):
    """A living process.

    Args:
        cpu: its seconds and those of its children that have ended.
        memory: resident bytes.
    """

    def __init__(self, pid, parent, group, cpu, memory):
        self.pid = pid
        self.parent = parent
        self.group = group
        self.cpu = cpu
        self.memory = memory


def take(root, group, earlier, outsiders):
    """Return the living members of a tree as a list of Member.

    Args:
        root: id of the process whose descendants they are; it is not a member itself.
        group: id of a process group; its processes are members whatever their parent is.
        earlier: the members in the last census; they stay members when their parent has ended.
        outsiders: ids of children of the root that are not members.
    """
    if _has_proc():
        processes = _from_proc([name for name in os.listdir(_PROC) if name.isdigit()])
    else:
        processes = _from_ps()
    groups = dict([(member.pid, member.group) for member in earlier])
    members = dict([(m.pid, m) for m in processes if m.group == group or groups.get(m.pid) == m.group])
    parents = dict([(root, None)] + list(members.items()))
    new = parents
    while new:
        new = dict(
            [
                (m.pid, m)
                for m in processes
                if m.parent in new and m.pid not in parents and m.pid not in outsiders
            ]
        )
        members.update(new)
        parents.update(new)
    members.pop(root, None)
    return list(members.values())


def refresh(members):
    """Return the members that are still alive, with their new CPU time. Much cheaper than a census.

    Without /proc it returns the members unchanged.
    """
    if not _has_proc():
        return members
    groups = dict([(str(member.pid), member.group) for member in members])
    return [member for member in _from_proc(groups) if groups[str(member.pid)] == member.group]


def children():
    """Return the ids of this process's children; None if /proc does not list them."""
    try:
        return _children(os.getpid(), os.getpid())
    except EnvironmentError:
        return None


def descendants(outsiders):
    """Return the ids of this process's descendants, except the outsiders; None if /proc does not list them.

    Processes that are being started at this moment may be missing.
    """
    pids = children()
    if pids is None:
        return None
    return with_descendants([pid for pid in pids if pid not in outsiders])


def with_descendants(pids):
    """Return these ids, and those of their descendants as far as /proc lists them."""
    pids = list(pids)
    for parent in pids:  # the list grows during the loop
        pids += children_of(parent)
    return pids


def children_of(parent):
    """Return the ids of a process's children, as far as /proc lists them."""
    pids = []
    try:
        for thread in os.listdir("%s/%d/task" % (_PROC, parent)):
            pids += _children(parent, int(thread))
    except EnvironmentError:
        pass  # ended meanwhile
    return pids


def living(pids):
    """Return the processes that are alive, as a list of Member. Only on systems with /proc."""
    return _from_proc([str(pid) for pid in pids])


def _children(process, thread):
    stream = open("%s/%d/task/%d/children" % (_PROC, process, thread), "rb")
    try:
        return [int(word) for word in stream.read().split()]
    finally:
        stream.close()


def _has_proc():
    """Return whether the system has a /proc like Linux's."""
    return os.path.exists(_PROC + "/self/stat")


def _from_proc(names):
    """Return the living processes among those with these names in /proc."""
    members = []
    ticks, page = float(os.sysconf("SC_CLK_TCK")), os.sysconf("SC_PAGE_SIZE")
    for name in names:
        try:
            # A file object takes three times as long, and a computer may have a thousand processes.
            descriptor = os.open("%s/%s/stat" % (_PROC, name), os.O_RDONLY)
            try:
                line = os.read(descriptor, _MAX_STAT).decode("latin-1")
            finally:
                os.close(descriptor)
        except EnvironmentError:
            continue  # ended meanwhile
        # The name in parentheses may contain anything. The next field is number 3 in proc(5).
        fields = line[line.rfind(")") + 2 :].split(None, 22)
        if len(fields) > 21 and fields[0] not in "ZX":
            cpu = sum([int(field) for field in fields[11:15]]) / ticks
            members.append(Member(int(name), int(fields[1]), int(fields[2]), cpu, int(fields[21]) * page))
    return members


def _from_ps():
    """Return all living processes from the program `ps` (macOS, BSD); none if it cannot be run."""
    import subprocess

    try:
        process = subprocess.Popen(
            ["ps", "-A"] + [part for name in _COLUMNS for part in ("-o", name + "=")],
            stdout=subprocess.PIPE,
            env={"PATH": os.environ.get("PATH") or os.defpath, "LC_ALL": "C"},
        )
        lines = process.communicate()[0].decode("latin-1").splitlines()
    except EnvironmentError:
        return []
    members = []
    for fields in [line.split() for line in lines]:
        if len(fields) == 6 and not fields[3].startswith("Z") and fields[0] != str(process.pid):
            pid, parent, group = [int(field) for field in fields[:3]]
            members.append(Member(pid, parent, group, _seconds(fields[4]), 1024 * int(fields[5])))
    return members


def _seconds(text):
    """Seconds from ps's [[days-]hours:]minutes:seconds[.hundredths]."""
    days, rest = ("0-" + text).split("-")[-2:]
    seconds = 0.0
    for part in rest.split(":"):
        seconds = seconds * 60 + float(part)
    return int(days) * 86400 + seconds
