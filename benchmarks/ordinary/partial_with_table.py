"""Binds a table to a function with functools.partial."""

from functools import partial

import places


def price(prices, first):
    basket = []
    for item in range(first, first + 5):
        basket.append(prices[item])
    return sum(basket)


priced = partial(price, {item: item % 17 for item in range(20_000)})

if __name__ == "__main__":
    inputs = range(places.size())
    with places.pool() as pool:
        assert pool.map(priced, inputs) == list(map(priced, inputs))
