"""Rule 2: a task gets everything as it is at `submit`, and a doubt counts as a change.

    WEIGHTS = numpy.zeros(3)
    def total():
        return WEIGHTS.sum()
    master.submit(total)
    WEIGHTS[0] = 1; master.submit(total)  # must return 1, although WEIGHTS is still the same object

Building a bundle for each call would be slow, so a bundle is used again while the program is unchanged. A
value counts as unchanged only if it is the same object, and either immutable through and through
(immutable.py) or still has the same contents (mutable_values.py). watch.py checks that before each call, and
versions.py tells workers when to replace what they have. cache_clearing.py makes `cache_clear()` a change.

So WEIGHTS is hashed at each `submit`. An array of 1 MiB or more on multicore is compared with its stored copy
instead (large_data/). Arguments need no check, because they are pickled for each call.

The other modules play no part in that. They answer whether a *later run* of the program submits the same
work: fingerprint.py makes its keys, with key_pickler.py and code_keys.py, and hash_seed.py keeps the order of
sets in workers the same.
"""
