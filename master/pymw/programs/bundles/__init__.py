"""The parts of a code bundle besides its pickled function; code_bundle.py puts them together.

source_text.py     a function as source text, for `portable=True`
oldest_python.py   the versions of Python that can run such a text
python_2.py        what such a text needs under Python 2
worker_calls.py    the calls of the worker's own functions that a bundle makes
reporting.py       whether a function may report
old_bundles.py     what the bundles of PyMW 1.x had in addition
several_calls.py   a bundle that makes many calls in one task
runtime_limits.py  the compiled packages that a bundle needs from the wasi runtime
"""
