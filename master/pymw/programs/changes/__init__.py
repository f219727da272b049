"""Rule 2: a task gets everything as it is at `submit`, and a doubt counts as a change.

    WEIGHTS = numpy.zeros(3)
    def total():
        return WEIGHTS.sum()
    master.submit(total)
    WEIGHTS[0] = 1; master.submit(total)  # must return 1, although WEIGHTS is still the same object

Building a bundle for each call would be slow, so a bundle is used again while the program is unchanged. A
value counts as unchanged only if it is the same object, and either immutable through and through
(immutable.py) or still pickles to the same bytes (digests.py). watch.py checks that before each call, and
versions.py tells workers when to replace what they have.

fingerprint.py answers another question: whether a later run of the program submits the same work.
"""
