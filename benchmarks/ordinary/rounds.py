"""Changes a global between the maps of an iteration."""

import places

SHIFT = 0


def shifted(number):
    return number + SHIFT


if __name__ == "__main__":
    with places.master() as master:
        for SHIFT in range(places.size(3)):
            assert list(master.map(shifted, range(20))) == list(range(SHIFT, SHIFT + 20))
