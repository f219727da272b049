"""Plain Python."""

import itertools


def longest_chain(start):
    """Return the most steps that Collatz's rule takes for some numbers."""
    longest = 0
    for first in range(start, start + 25_000):
        number, steps = first, 0
        while number > 1:
            number = 3 * number + 1 if number % 2 else number // 2
            steps += 1
        longest = max(longest, steps)
    return longest


def rounds(pool):
    """Yield the values of each round."""
    for step in itertools.count():
        yield pool.map(longest_chain, range(10**6 + step, 10**6 + 200_000, 25_000))


if __name__ == "__main__":
    import harness

    harness.run(rounds)
