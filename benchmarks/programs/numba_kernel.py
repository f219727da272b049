"""A numba kernel, which each process must compile."""

import itertools

import numba


@numba.njit
def escaped(height):
    """Return the iterations that a line through the Mandelbrot set takes."""
    total = 0
    for column in range(20_000):
        point, value = complex(column / 8000 - 2, height), 0j
        for _ in range(6000):
            value = value * value + point
            total += 1
            if value.real**2 + value.imag**2 > 4:
                break
    return total


def line(height):
    """Call the kernel."""
    return escaped(height)


def rounds(pool):
    """Yield the values of each round."""
    for step in itertools.count():
        yield pool.map(line, [0.1 + number / 100 + step / 10_000 for number in range(8)])


if __name__ == "__main__":
    import harness

    harness.run(rounds)
