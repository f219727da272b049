"""Stays: a worker that has finished its job stays, and asks the project itself for more.

    client ──request──► Scheduler ──► a *carrier*: a job with an invitation (carriers.py)
      └ worker ──ask──► handler.py ──► exchange.py: takes its result, and gets a *guest* from the Scheduler
                          └ long_polls.py holds the ask until there is one

Guests are ordinary results, with the same records, quorums and credit. pymw_worker/stay/messages.py has the
messages. Stays are kept only in memory: when a server starts, earlier guests go back into the queue, and
their workers' secrets are unknown.
"""
