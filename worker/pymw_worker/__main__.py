"""The worker's command, which the launcher or a user starts: runs one task in the current folder."""

import os
import signal
import sys

from pymw_worker import names
from pymw_worker.boinc import client as clients
from pymw_worker.boinc import exit_codes, other_pid
from pymw_worker.boinc.slot import LOCK_POSTPONED, LOCK_TIMEOUT, Slot, SlotLost
from pymw_worker.errors import Unloadable
from pymw_worker.stay import invitation as invitations
from pymw_worker.stay import messages
from pymw_worker.stay.client_fields import Forbidden
from pymw_worker.supervisor import (
    environment,
    job_options,
    options,
    postponing,
    slot_links,
    supervise,
    tidying,
    workspace,
)
from pymw_worker.supervisor.interruption import Interrupted, Interruption
from pymw_worker.system.clock import Clock
from pymw_worker.system.stderr import open_stderr, say, say_unloadable
from pymw_worker.text import message_of

_USAGE = """%prog [options]

Runs one PyMW task in the current directory: reads the code bundle and the arguments, calls
the function in a separate process, and writes the result and the log.

  By hand:         run this in a directory that contains pymw_bundle and pymw_arguments, or
                   name these files: --bundle FILE --arguments FILE. Ctrl-C stops it.
  Under a client:  if there is an init_data.xml, the worker obeys the BOINC client (suspend,
                   resume, quit, abort) and reports progress to it, and file names may
                   be BOINC's soft links.

Exit status: 0 a result was written, also if the function raised an exception; 195 the
task's process died; 205 out of memory; 206 it could not be started or loaded here;
194 the client aborted it; 130 Ctrl-C."""

_RETRY = 300  # seconds; by then the computer may have free disk space, or whatever else it lacked


def main(python=None, loaded=None):
    """Run the worker with the arguments of this process, and exit.

    Args:
        python: the EmbeddedPython that runs this process, or None.
        loaded: as in environment.starter.
    """
    open_stderr(os.getcwd())
    if hasattr(signal, "SIGCHLD"):  # if the parent has set it to be ignored, no process can be waited for
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    task_options = parse(sys.argv[1:])
    if task_options.serve:
        from pymw_worker.supervisor import serve

        serve.start()
    interruption = Interruption()
    folder = os.getcwd()
    try:
        slot = Slot(folder)
        code = _leave_stand_in(slot)
        if code is None:
            code = run(slot, task_options, interruption, python=python, loaded=loaded)
    except SlotLost:
        code = exit_codes.ABORTED_BY_CLIENT
    except Interrupted:
        code = _exit_after(interruption.signal)
    except KeyboardInterrupt:  # before the signal handlers were installed
        code = _exit_after(signal.SIGINT)
    if os.name == "nt":  # on Unix the holder does that
        other_pid.withdraw_own(other_pid.status_channel(folder))
    os._exit(code)  # stderr is already flushed; sys.exit would waste time on cleaning up each module


def _leave_stand_in(slot):
    """Under a client on Unix, continue in a new process; return an exit code if there is none."""
    if not (slot.has_client and hasattr(os, "fork")):
        return None
    from pymw_worker.boinc import stand_in

    try:
        stand_in.begin(slot.folder)
    except EnvironmentError:
        error = sys.exc_info()[1]
        try:
            return _give_back(slot, clients.connect(slot.folder, Clock()), error)
        except EnvironmentError:
            return _postpone(slot, _RETRY, message_of(error))
    return None


def parse(arguments):
    """Return the options. Ends this process with status 2 and a message if they are wrong."""
    parser = options.parser(_USAGE)
    parser.add_option(
        "--serve",
        action="store_true",
        default=False,
        help="keep running, and run the tasks that stdin names; cannot be combined "
        "(docs/contributors/worker.md)",
    )
    task_options = options.read(parser, arguments)
    if task_options.serve and len(arguments) > 1:
        parser.error("--serve cannot be combined with other options: the options of each task come on stdin")
    return task_options


def run(slot, task_options, interruption, lock_timeout=LOCK_TIMEOUT, python=None, loaded=None):
    """Run the task in a Slot, and return the exit code. The other arguments are those of `main`.

    Raises Interrupted, SlotLost.
    """
    code = slot.finish_code()
    if code is not None:
        say("this job has already finished")
        slot_links.remove_own(slot)
        return code
    try:
        try:
            if not slot.lock(lock_timeout):
                return _postpone(
                    slot,
                    LOCK_POSTPONED,
                    "Waiting to acquire slot directory lock.  Another instance may be running.",
                )
            if slot.has_client:  # an earlier worker may have been killed before it could do so
                workspace.remove_links(slot)
            slot_links.remove_abandoned(slot)
            slot.forget_postponement()
            if task_options.tidy:
                return tidying.run(slot)
            return _supervise(slot, task_options, interruption, python, loaded)
        except (Interrupted, SlotLost):
            raise
        except supervise.Postponed:
            postponed = sys.exc_info()[1]
            return _postpone(slot, postponed.seconds, message_of(postponed))
        except EnvironmentError:
            return _postpone(slot, _RETRY, message_of(sys.exc_info()[1]))
        except Exception:
            sys.excepthook(*sys.exc_info())
            say_unloadable(
                "this is a bug in the worker; please report it with the lines above", Unloadable.OTHER
            )
            slot_links.remove_own(slot)
            return exit_codes.INIT_FAILURE
    finally:
        slot.unlock()


def _supervise(slot, task_options, interruption, python, loaded):
    """Run the job in a locked Slot, and return the exit code. Raises what Supervisor.run does."""
    clock = Clock()
    interruption.listen()
    starter, keeper = environment.starter(interruption, loaded), None
    try:
        client = clients.connect(slot.folder, clock)
        try:
            worker_options = job_options.read(slot.resolve(task_options.arguments))
        except EnvironmentError:
            return _give_back(slot, client, sys.exc_info()[1])
        stay, keeper = _stay(slot, client, clock, task_options, worker_options, interruption, python)
        supervisor = supervise.Supervisor(
            slot,
            client,
            clock,
            task_options,
            interruption,
            starter.start,
            python,
            stay,
            keeper,
            worker_options,
        )
        code = supervisor.run()
    finally:
        if keeper is not None:
            keeper.close()
        starter.close()
    # A job that will start again needs its links: only the state's link names the checkpoint.
    if code != exit_codes.OK or client.is_aborted or slot.has_finished():
        slot_links.remove_own(slot)
    return code


def _give_back(slot, client, error):
    """Return the exit code of a job that cannot begin. Raises the error if the job may wait."""
    may_have_saved = workspace.may_exist(slot.path(names.STATE))
    refusal = slot.has_client and postponing.refusal(error, slot, client, may_have_saved)
    if not refusal:
        raise error
    say_unloadable(message_of(refusal), refusal.kind)
    return exit_codes.INIT_FAILURE


def _stay(slot, client, clock, task_options, worker_options, interruption, python):
    """Return a function that returns the job's Stay, and its Keeper; both None if the job must not stay."""
    try:
        invitation = invitations.find(slot, task_options, worker_options)
    except (Forbidden, EnvironmentError):  # if the task needs such a file, the supervisor tells the project
        say(messages.NO_STAY + message_of(sys.exc_info()[1]))
        return None, None
    if invitation is None:
        return None, None
    if os.name != "nt":
        from pymw_worker.posix import children

        children.keep_zombies()

    from pymw_worker.stay import kept_processes

    created, keeper = [], kept_processes.keeper_of(slot, invitation, client)

    def stay():
        if not created:
            from pymw_worker.stay.staying import Stay  # only now: the task may be a fork of this process

            created.append(Stay(invitation, slot, client, clock, task_options, interruption, python, keeper))
        return created[0]

    return stay, keeper


def _postpone(slot, seconds, reason):
    """Return the exit code that lets the client try again later. Without a client this is a failure."""
    if not slot.has_client:
        say_unloadable(reason, Unloadable.OTHER)
        return exit_codes.INIT_FAILURE
    say(reason)
    try:
        slot.postpone(seconds, reason)
    except EnvironmentError:
        say("the delay cannot be written to the slot, so the client will start the worker again at once")
    return exit_codes.OK


def _exit_after(number):
    """Return the exit code after a signal.

    Under a client, end by the signal itself instead: the client then does not count a failure.
    """
    if hasattr(os, "killpg") and os.path.exists("init_data.xml"):
        signal.signal(number, signal.SIG_DFL)
        os.kill(os.getpid(), number)
    return 128 + number


if __name__ == "__main__":
    main()
