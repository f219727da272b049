"""Changes a global table in each call, and counts on starting from the program's."""

import places

STOCK = {item: [item] for item in range(1000)}


def after_delivery(item):
    STOCK[0].append(item)
    return STOCK[0][:]


if __name__ == "__main__":
    items = range(places.size(100))
    with places.master() as master:
        assert list(master.map(after_delivery, items)) == [[0, item] for item in items]
