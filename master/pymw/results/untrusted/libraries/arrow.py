"""arrow: a time is attributes; `__getattr__` passes other names to its datetime."""

DATA = {"arrow.arrow.Arrow"}
