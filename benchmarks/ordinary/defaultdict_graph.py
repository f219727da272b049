"""Reads a global defaultdict, which a missing key would change."""

from collections import defaultdict

import places

FRIENDS = defaultdict(list)
for person in range(5000):
    FRIENDS[person] += [(person * 3) % 5000, (person * 7) % 5000]


def friends_of_friends(person):
    return sorted({other for friend in FRIENDS[person] for other in FRIENDS[friend]})


if __name__ == "__main__":
    inputs = range(places.size())
    with places.pool() as pool:
        assert pool.map(friends_of_friends, inputs) == list(map(friends_of_friends, inputs))
