"""Takes values as they come."""

import places


def is_prime(number):
    return number, all(number % divisor for divisor in range(2, int(number**0.5) + 1))


if __name__ == "__main__":
    numbers = range(places.size())
    with places.pool() as pool:
        assert sorted(pool.imap_unordered(is_prime, numbers)) == list(map(is_prime, numbers))
