"""emcee, with astropy in the likelihood. A round is one step of 16 walkers, which makes two maps."""

import emcee
import numpy
from astropy.cosmology import LambdaCDM

REDSHIFTS = numpy.linspace(0.01, 2, 18_000)
MODULI = LambdaCDM(70, 0.3, 0.7, Tcmb0=2.7).distmod(REDSHIFTS).value


def log_probability(position):
    """Return how well a universe explains the distances of supernovae."""
    hubble, matter = position
    moduli = LambdaCDM(hubble, abs(matter), 0.7, Tcmb0=2.7).distmod(REDSHIFTS).value
    return -0.5 * float(numpy.mean((moduli - MODULI) ** 2)) / 0.01**2


def rounds(pool):
    """Yield the values of each round."""
    start = numpy.random.default_rng(1).normal((70, 0.3), (0.5, 0.01), (16, 2))
    sampler = emcee.EnsembleSampler(16, 2, log_probability, pool=pool)
    first = emcee.State(start, random_state=numpy.random.RandomState(1).get_state())
    for state in sampler.sample(first, iterations=None, store=False):
        # Not the probabilities: an embedded Python brings its own libm, whose sinh may round differently.
        yield state.coords


if __name__ == "__main__":
    import harness

    harness.run(rounds)
