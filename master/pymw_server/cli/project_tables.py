"""Prints `pymw project status` and `accounts` as tables. It is separate because `rich` is slow to import."""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping, Sequence

from pymw.boinc.protocol import waiting_reasons
from pymw.boinc.protocol.job_names import label_of, mark_of
from pymw.cli.tables import print_table
from pymw.durations import ago, duration
from pymw.terminal import in_a_line
from pymw_packager.plurals import counted
from pymw_packager.sizes import size

from pymw_server.embedded.records.bans import AccountSummary
from pymw_server.embedded.records.functions import FunctionSummary
from pymw_server.embedded.records.input_files import LargeFiles
from pymw_server.embedded.records.job_queries import Counts, HostSummary
from pymw_server.embedded.records.printed_names import NO_NAME
from pymw_server.embedded.records.time_shares import TIME_TITLES, TimeShares
from pymw_server.embedded.records.waiting import TaskAccount
from pymw_server.embedded.settings import Settings

_STATES = ("waiting", "running", "done", "failed")
_FUNCTIONS = 20  # rows
_COLUMNS = ("computer", "account", "platform", "processors", "client", "jobs", "credit", "errors", "seen")
_ACCOUNT_COLUMNS = ("account", "e-mail", "name", "computers", "credit", "seen", "made", "")


def print_status(
    settings: Settings,
    counts: Counts,
    hosts: Sequence[HostSummary],
    obstacles: Sequence[waiting_reasons.Reason],
    account: TaskAccount,
) -> None:
    """Print a project's status; `obstacles` say why no tasks are being sent, in the order to fix them."""
    print(f"{settings.name}  {settings.url}")
    _print_counts(counts, account)
    _print_functions(account.functions)
    delay = obstacles[0].text if obstacles else ""
    if delay:
        print(f"no tasks are given out: {in_a_line(delay)}")
    for share in account.waits:
        if share.reason.text != delay:
            print(f"waiting, {in_a_line(share.line)}")
    for later in obstacles[1:]:
        if later.kind == "computers":  # the owner can invite them meanwhile
            print(f"{later.text[:1].upper()}{later.text[1:]}.")
    if not hosts:
        return
    if len(hosts) < counts.hosts:
        print(f"computers: {counts.hosts}; the most recently seen (--computers lists all):")
    rows = [
        [
            f"{host.id} {host.domain_name}" + " (banned)" * host.is_banned,
            host.account,
            host.platform,
            str(host.ncpus),
            host.client,
            str(host.in_progress),
            f"{host.credit:.2f}",
            str(host.failures),
            ago(host.last_rpc, time.time()),
        ]
        for host in hosts
    ]
    print_table(_COLUMNS, rows)
    for host in hosts:
        if problem := failures(host):
            print(problem)


def print_time(
    programs: Mapping[str, TimeShares], hosts: Sequence[HostSummary], computers: Mapping[int, TimeShares]
) -> None:
    """Print where the time of programs and of these computers went, and why computers don't stay."""
    named = [(_label(program, programs), shares) for program, shares in programs.items()]
    named += [(f"computer {host.id}", computers[host.id]) for host in hosts if computers[host.id].total]
    rows = [
        [name, duration(shares.total), *(f"{fraction:.0%}" for fraction in shares.fractions().values())]
        for name, shares in named
    ]
    if rows:
        columns = ["total", *TIME_TITLES.values()]
        print_table(["processor time of", *columns], rows, columns)
    for host in hosts:
        if host.stay_problem:
            print(in_a_line(f"computer {host.id} doesn't stay: {host.stay_problem}"))


def layers(large: LargeFiles) -> str:
    """Return the line about the layers on the project's disk."""
    total = size(large.nbytes)
    return f"layers and large data files: {large.files}, {total}; kept for two weeks after their last job"


def _print_counts(counts: Counts, account: TaskAccount) -> None:
    """Print the tasks, and then the workunits, which are gone once their program has ended."""
    print(
        f"tasks: {account.count('waiting'):,} waiting, {account.count('running'):,} {account.running_label}; "
        f"jobs computed since the project began: {account.results:,}; "
        f"app versions: {counts.app_versions}"
    )
    if counts.workunits:
        unfinished = counts.workunits - counts.succeeded - counts.failed
        print(
            f"stored workunits: {unfinished} open, {counts.succeeded} succeeded, {counts.failed} failed; "
            f"their results: {counts.results_unsent} unsent, {counts.results_in_progress} in progress, "
            f"{counts.results_over} over"
        )


def _print_functions(functions: Sequence[FunctionSummary]) -> None:
    rows, batches = [], [each.batch for each in functions]
    for each in functions[:_FUNCTIONS]:
        counts = [f"{getattr(each, state):,}" for state in _STATES]
        program = _label(each.batch, batches) + " (ended)" * each.is_over
        rows.append([each.function or "–", program, *counts])
    if rows:
        print_table(["function", "program", *_STATES], rows, set(_STATES))
    if len(functions) > len(rows):
        print(f"and {counted(len(functions) - len(rows), 'more function')} (--json lists all)")


def _label(batch: str, listed: Iterable[str]) -> str:
    """Return a batch's label, with its mark if another run of the same script is listed."""
    marks = {mark_of(other) for other in listed if label_of(other) == label_of(batch)}
    return f"{label_of(batch)} {mark_of(batch)}" if len(marks) > 1 else label_of(batch) or NO_NAME


def failures(host: HostSummary) -> str:
    """Return how often a computer has failed recently, and why; "" if it has not."""
    if not host.failures or not host.problem:
        return ""
    times = "once" if host.failures == 1 else f"{host.failures} times in a row"
    return in_a_line(f"computer {host.id} has failed {times}: {host.problem}")


def print_accounts(accounts: Sequence[AccountSummary]) -> None:
    """Print the accounts."""
    rows = [
        [
            str(account.id),
            account.email,
            account.name,
            str(account.computers),
            f"{account.credit:.2f}",
            "never" if account.last_rpc is None else _day(account.last_rpc),
            _day(account.created),
            "banned" if account.is_banned else "",
        ]
        for account in accounts
    ]
    print_table(_ACCOUNT_COLUMNS, rows)


def _day(moment: float) -> str:
    return time.strftime("%Y-%m-%d", time.localtime(moment))
