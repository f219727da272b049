"""scikit-learn's cross_val_score."""

import itertools

from sklearn.datasets import make_classification
from sklearn.ensemble import RandomForestClassifier
from sklearn.model_selection import cross_val_score

SAMPLES, LABELS = make_classification(1000, 20, random_state=1)


def score(seed):
    """Return the scores of a forest."""
    return cross_val_score(RandomForestClassifier(25, random_state=seed), SAMPLES, LABELS, cv=3)


def rounds(pool):
    """Yield the values of each round."""
    for step in itertools.count():
        yield pool.map(score, range(8 * step, 8 * step + 8))


if __name__ == "__main__":
    import harness

    harness.run(rounds)
