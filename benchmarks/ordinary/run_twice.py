"""Computes a run, and then reads its values again."""

import places


def cube(number):
    return number**3


if __name__ == "__main__":
    numbers = range(places.size())
    for _ in range(2):
        with places.master(run="study") as master:
            assert list(master.map(cube, numbers)) == list(map(cube, numbers))
