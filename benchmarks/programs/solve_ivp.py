"""scipy's solve_ivp."""

import itertools

from scipy.integrate import solve_ivp


def oscillate(damping):
    """Return where a van der Pol oscillator ends."""

    def slope(_, state):
        position, speed = state
        return speed, damping * (1 - position**2) * speed - position

    return solve_ivp(slope, (0, 300), (2.0, 0.0), rtol=1e-8, atol=1e-8).y[:, -1]


def rounds(pool):
    """Yield the values of each round."""
    for step in itertools.count():
        yield pool.map(oscillate, [1 + number / 10 + step / 1000 for number in range(8)])


if __name__ == "__main__":
    import harness

    harness.run(rounds)
