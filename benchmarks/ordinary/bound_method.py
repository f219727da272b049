"""Maps a method of an object that holds a table."""

import places


class Model:
    def __init__(self):
        self.weights = {feature: feature % 13 for feature in range(5000)}

    def predict(self, first):
        total = 0
        for feature in range(first, first + 10):
            total += self.weights[feature]
        return total


model = Model()

if __name__ == "__main__":
    inputs = range(places.size())
    with places.pool() as pool:
        assert pool.map(model.predict, inputs) == list(map(model.predict, inputs))
