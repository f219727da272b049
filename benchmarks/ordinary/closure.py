"""Maps a closure over a table, which a standard pool cannot pickle."""

import places


def interpolator(points):
    def at(position):
        low, high = points[position], points[position + 1]
        return (low[1] + high[1]) / 2

    return at


if __name__ == "__main__":
    positions = range(places.size())
    curve = interpolator([[x, x * x] for x in range(10_000)])
    with places.master() as master:
        assert list(master.map(curve, positions)) == list(map(curve, positions))
