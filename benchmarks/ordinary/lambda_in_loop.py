"""Maps a new lambda for each of several parameters."""

import places

if __name__ == "__main__":
    numbers = range(places.size(100))
    with places.master() as master:
        for power in range(5):
            values = master.map(lambda number, power=power: number**power, numbers)
            assert list(values) == [number**power for number in numbers]
