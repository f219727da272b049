"""Puts together all that one call depends on: its own reading, and what its process has kept.

An error in here must not fail a call. It makes the call's list incomplete, and the run then repeats the call.
"""

import os
import threading

from pymw_worker.formats import input_list
from pymw_worker.reads import arguments, kept, states, uses


class _Process(object):
    """What one process watches.

    Attributes:
        watchers: How many calls of watch.begin have had no `end`.
        tasks: The running ones, by the ids of their threads.
        is_program: Whether this is the program's own process.
        awaited: The modules with functions to observe that are not imported yet.
    """

    def __init__(self):
        self.lock = threading.RLock()
        self.watchers = 0
        self.awaited = ()
        self.tasks = {}
        self.scope = None
        self.is_program = False
        self.last_blocks = (), []
        self.kept = kept.Kept()


process = _Process()


def absolute(given):
    """Return a normalized path, and 1 if it was relative, otherwise 0. Raises OSError."""
    if os.pardir in given:  # after a link, ".." does not undo the part before it
        return os.path.realpath(given), int(not os.path.isabs(given))
    is_plain = os.name == "posix" and not ("//" in given or "./" in given or given.endswith((".", "/")))
    if not is_plain:
        return os.path.abspath(given), int(not os.path.isabs(given))
    return (given, 0) if given.startswith("/") else (os.getcwd().rstrip("/") + "/" + given, 1)


def _blocks_of(entries):
    """Return what input_list.write does. The calls of a map often read the same."""
    last_entries, blocks = process.last_blocks
    if entries != last_entries:
        blocks = input_list.write(list(entries))
        process.last_blocks = entries, blocks
    return blocks


class Call(object):
    """One call; the arguments are a Task's. Most short calls read nothing, so what they need is made late.

    Attributes:
        has_pattern: Whether it has called `glob`.
    """

    is_incomplete = has_pattern = False
    _called = _uses = None
    _named = frozenset()  # the paths of the files in its arguments
    _serving = _replaced = ()  # the Holders that it may rely on, and those whose variables were loaded again

    def __init__(self, key, folders):
        self._key, self._folders = key, folders
        self._start = uses.start()

    def note_function(self, called, values):
        """Note what is about to be called, with its arguments. A wrapper's inner function follows it."""
        self._called = called
        try:
            if process.kept.holders:
                self._serving, self._replaced = process.kept.for_call(self._key, called)
            for given in arguments.paths_in(called, values, process.is_program):
                self._note_argument(*absolute(given))
        except Exception:
            self.is_incomplete = True

    def _note_argument(self, path, is_relative):
        if path not in self._named and self.counts(path, True):
            status = self.uses_of(None).find(path, is_relative, uses.POSSIBLE)
            if states.is_folder(status) and self.counts(path + os.sep, True):
                self._note_folder(path, is_relative)
            self._named = self._named or set()
            self._named.add(path)

    def _note_folder(self, path, is_relative):
        if not process.scope.contains_home(path):
            self.uses_of(None).receive_folder(path, is_relative, self._key, process.is_program)

    def forget_arguments(self):
        """Take note that the arguments so far are those of several calls, each of which notes its own."""
        if self._named:
            self.uses_of(None).forget(self._named)
        self._named = frozenset()

    def counts(self, path, is_own_code):
        """Return what Scope.counts does."""
        for folder in self._folders:
            if folder and path.startswith(folder + os.sep):
                return False
        return process.scope.counts(path, is_own_code)

    def uses_of(self, owner):
        """Return the Uses for a Site's owner."""
        if self._uses is None:
            self._comparisons = {}  # by Site
            self._sites = {}  # those that may fill a cache, by the name of what was read there
            self._uses = {}
        if owner not in self._uses:
            self._uses[owner] = uses.Uses(self._start)
        return self._uses[owner]

    def note_site(self, site, name, frame):
        """Note where a file, a pattern or a variable is read, after `uses_of`."""
        if site.may_fill_cache and site.owner is None:
            self._sites.setdefault(name, set()).add(site)
            if site not in self._comparisons:
                self._comparisons[site] = kept.Comparison(frame, self._called)

    def end(self):
        """Return its blocks."""
        if self._uses is None and not (self._serving or self._replaced or self.is_incomplete):
            return ()
        try:
            blocks = self._blocks()
        except Exception:
            return [input_list.INCOMPLETE]
        return blocks + [input_list.INCOMPLETE] if self.is_incomplete else blocks

    def _blocks(self):
        process.kept.drop(self._replaced)
        inherited = list(self._serving)
        own = (self._uses or {}).get(None)
        for owner, of_owner in list((self._uses or {}).items()):
            if owner is not None:
                inherited.append(self._keep_for_owner(owner, of_owner))
        entries = own.entries() if own else []
        holders = list(self._serving)
        for site, comparison in list(self._comparisons.items()) if own else ():
            self._keep(site, comparison.changed(), entries, holders)
        for holder in holders:
            holder.follow(self._key, self._called)
        blocks = []
        for holder in inherited:
            blocks += holder.blocks(self._named, own.written if own else ())
        return blocks + _blocks_of(tuple(entries + own.outputs())) if own else blocks

    def _keep_for_owner(self, owner, of_owner):
        holder = process.kept.of_owner(owner, self._key)
        for entry in of_owner.entries():
            holder.add(entry, None, False)
        return holder

    def _keep(self, site, variables, entries, holders):
        """Let later calls inherit what was read at a site, if some variables have changed since."""
        if not variables:
            process.kept.clear_site(site)
        for variable in variables:
            holder = process.kept.of_variable(variable, holders)
            for entry in entries:
                if site in self._sites.get(entry[1], ()):
                    holder.add(entry, site, entry[1] in self._named)
