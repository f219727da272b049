"""Stays: a worker that has finished its job stays, and asks the project itself for more.

    client ──request──► Scheduler ──► a *carrier*: a job with an invitation (carriers.py)
      └ worker ──ask──► handler.py ──► exchange.py: takes its result, and gets a *guest* from the Scheduler
                          └ long_polls.py holds the ask until there is one

Staying changes how a job arrives, and nothing else. Guests are ordinary results, with the same records,
quorums and credit, and the database has all that is known about a stay (records/stays.py). A silent guest is
a late task like any other. pymw_worker/stay/messages.py has the messages.

What must never happen:

* A guest is given up while its client has the carrier, unless its worker is one that does not keep guests.
* A carrier is aborted or acknowledged while its guest is needed: its spare outputs may have the result.
* A job that has started is taken from a client's queue (client_queue.py).
"""
