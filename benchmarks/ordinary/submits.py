"""Submits each call to an executor."""

from concurrent.futures import as_completed

import places

RATES = {"birth": 0.3, "death": 0.1}


def growth(years):
    return years * (RATES["birth"] - RATES["death"])


if __name__ == "__main__":
    with places.executor() as executor:
        futures = {executor.submit(growth, years): years for years in range(places.size())}
        assert all(future.result() == growth(futures[future]) for future in as_completed(futures))
