"""Catches the exception of every third call."""

import places


def inverse(number):
    return 1 / (number % 3)


if __name__ == "__main__":
    with places.executor() as executor:
        futures = [executor.submit(inverse, number) for number in range(places.size(30))]
        failures = [type(future.exception()) for future in futures]
    assert failures == [ZeroDivisionError, type(None), type(None)] * (len(futures) // 3)
