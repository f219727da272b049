"""Checks a job's signatures, before any of it is unpacked, unpickled or imported.

The trusted keys are in the app version's configuration, which BOINC's code signature covers; the launcher
passes them on. Without keys, every job may run. docs/owners/security.md says what this protects against.
"""

import os
import re
import sys

from pymw_worker import names, outputs, permissions, text
from pymw_worker.errors import FormatError, Unloadable, Unreadable, Untrusted
from pymw_worker.formats import arguments, bundle, container, member_names, signatures
from pymw_worker.supervisor import postponing, workspace
from pymw_worker.system import paths

_ID = re.compile("[0-9a-f]{16}\\Z")

# If the task's folder had such files, `import` would prefer them to the signed or installed module.
_IMPORTABLE = (".py", ".pyc", ".pyo", ".pyw", ".so", ".sl", ".pyd", ".dll", ".dylib", ".pth", ".egg")


class Trust(object):
    """The keys that may sign.

    Args:
        keys: dictionary of public keys (bytes) by id.
        revoked: ids of former keys.
    """

    def __init__(self, keys, revoked=()):
        self.revoked = list(revoked)
        self.keys = keys

    def check(self, bundle_path, arguments_path, task="", run="", data=()):
        """Raise Untrusted or FormatError unless the files may be run here.

        Args:
            task, run: the names that the workunit gives; the signed arguments must have the same.
            data: pairs of name and path of further files for the task. These are not signed, so they must not
                be code.
        """
        bundle_box = container.read(bundle_path, bundle.KIND)
        arguments_box = container.read(arguments_path, arguments.KIND)
        self._check_signed(bundle_box, bundle.KIND, "the code bundle")
        self._check_signed(arguments_box, arguments.KIND, "the arguments file")
        if arguments_box.facts.get("bundle") != bundle_box.digest:
            raise Untrusted("the arguments were signed for another code bundle")
        for fact, expected in (("task", task), ("run", run)):
            if arguments_box.facts.get(fact, "") != paths.from_client(expected):
                raise Untrusted("the arguments were signed for another %s than the workunit names" % fact)
        _check_data(data, bundle_box)

    def _check_signed(self, box, kind, label):
        signers = signatures.signers(box, kind, self.keys)
        if [name for name in signers if name not in self.revoked]:
            return
        if signers:
            raise Untrusted("%s is signed with the key %s, which has been revoked" % (label, signers[0]))
        claimed = signatures.claimed(box)
        if not claimed:
            raise Untrusted("%s is not signed, and this application runs only signed code" % label)
        if claimed[0] in self.keys:
            raise Untrusted("%s has a signature of the key %s that is wrong" % (label, claimed[0]))
        raise Untrusted(
            "%s is signed with the key %s, which this application does not trust" % (label, claimed[0])
        )


def parse(keys, revoked=None):
    """Return the Trust for comma-separated public keys and ids of revoked keys, as in the configuration.

    Without keys return None: then every job may run. Raises ValueError.
    """
    if keys is None:
        return None
    trusted = {}
    for digits in keys.split(","):
        public = signatures.public_key(digits.strip())
        trusted[signatures.key_id(public)] = public
    revoked_ids = [name.strip() for name in (revoked or "").split(",") if name.strip()]
    for name in revoked_ids:
        if not _ID.match(name):
            raise ValueError("%r is not a key id, which has 16 hexadecimal digits" % (name,))
    return Trust(trusted, revoked_ids)


def misnamed(slot, options):
    """Return an Untrusted if the task's command line names a file outside the slot, else None.

    The server writes that line, and the worker writes to some of these files. So it must not even write a
    result then.
    """
    if options.trust is None or not slot.has_client:
        return None
    files = [options.bundle, options.arguments, options.result, options.log, options.files]
    for name in files + [source for _, source in options.data]:
        parts = name.replace("\\", "/").split("/")
        if name[:1] in "/\\" or ":" in name or ".." in parts:
            return Untrusted("the workunit names the file %s, which is not in its slot" % paths.to_text(name))
    return None


def refusal(slot, options, bundle_path, arguments_path):
    """Return None, or an Unloadable that says why the job must not be run. Raises EnvironmentError.

    Args:
        options: of the task's command line.
    """
    if options.trust is None:
        return None
    data = [(name, slot.resolve(source)) for name, source in options.data]
    try:
        options.trust.check(bundle_path, arguments_path, options.task, options.run, data)
    except FormatError:
        _raise_if_passing(sys.exc_info()[1])
        return Unloadable(text.message_of(sys.exc_info()[1]))
    except Untrusted:
        return sys.exc_info()[1]
    return None


def network_refusal(slot, worker_options):
    """Return None, or an Unloadable if the task asks for the network but this app version forbids it."""
    if not slot.has_client or permissions.NETWORK or not worker_options.network:
        return None
    return Unloadable(
        "the task was submitted with network=True, but this application gives tasks no network: "
        "build a new version of it with --network (pymw-package, pymw_setup)"
    )


def may_have_planted(files, bundle_path):
    """Return whether a server may have put code into the task's folder since its checkpoint or journal.

    The folder's name is random, but a traceback may have shown it: in a part, or from an earlier job in a
    KeptFolder. A server can send files only before a start of the worker, so these are newer than the
    checkpoint. Raises EnvironmentError if only a later start can tell.

    Args:
        files: the job's Workspace.
    """
    if not files.state.kept and not workspace.may_exist(files.journal):  # nothing has shown the name
        return False
    if not files.saved_work():  # the folder is not used again
        return False
    try:
        saved = max(map(os.path.getmtime, files.saved_work()))
        newer = _files_since(files.task_folder, saved)
        signed = bundle.read(bundle_path).inputs()
        changed = outputs.chosen(newer, ["**"], signed)
    except (EnvironmentError, FormatError):
        _raise_if_passing(sys.exc_info()[1])
        return True
    signed_names = set(map(member_names.folded, signed))
    return bool([name for name in changed if member_names.folded(name) in signed_names or _is_code(name)])


def _raise_if_passing(error):
    """Raise an error of the system that may go away, so that the job waits and keeps its saved work."""
    if isinstance(error, Unreadable):
        error = error.error
    if isinstance(error, EnvironmentError) and postponing.can_pass(error):
        raise error


def _files_since(folder, moment):
    """Return the paths of the files below a folder that are newer than a time, by their names there."""
    top, files = paths.whole(folder), {}
    for parent, _, file_names in os.walk(top, onerror=_raise_if_passing):
        for path in [os.path.join(parent, name) for name in file_names]:
            status = os.lstat(path)
            # On Windows, a copy has the original's time of change; st_ctime is the time of its creation.
            written = max(status.st_mtime, status.st_ctime) if os.name == "nt" else status.st_mtime
            if written > moment and not os.path.islink(path):
                files[paths.to_text(path[len(top) + 1 :]).replace(os.sep, "/")] = path
    files.pop(names.MAIN, None)  # each start writes it anew
    return files


def _is_code(name):
    """Return whether `import` could use a file of this name in the task's folder."""
    # upper() first, because file systems also take the old long s for an s.
    extensions = [os.path.splitext(part)[1].upper().lower() for part in member_names.folded(name).split("/")]
    return bool(set(extensions).intersection(_IMPORTABLE))


def _check_data(data, bundle_box):
    """Raise Untrusted if a data file could replace signed code: a file of the bundle, or any module.

    Names are compared as file systems do it that ignore case and Unicode forms.
    """
    signed = set(
        [member_names.folded(text.to_text(name[name.find("/") + 1 :])) for name in bundle_box.members]
    )
    for name, path in data:
        if not os.path.isfile(path):
            raise Untrusted("the data file %s is not a file" % name)
        if _is_code(name):
            raise Untrusted("the data file %s is not signed, and could be taken for code" % name)
        if member_names.folded(name) in signed:
            raise Untrusted("the data file %s would replace a file of the code bundle" % name)
