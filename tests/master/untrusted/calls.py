"""Makes a pickle call what a test chooses."""


class Call:
    """Is pickled as the call, and the state, that it is given."""

    def __init__(self, *reduced):
        self.reduced = reduced

    def __reduce__(self):
        return self.reduced
