"""Shows that no ordinary program has become dearer since a release: `make compare`.

asv does not fit here. It measures one process, while most of PyMW's cost is in workers, servers and clients.
"""
