"""The parts of a code bundle besides its pickled function; code_bundle.py puts them together.

source_text.py     a function as source text, for `portable=True`
oldest_python.py   the versions of Python that can run such a text
older_workers.py   what Python 2 and the workers of earlier releases need in addition
several_calls.py   a bundle that makes many calls in one task
runtime_limits.py  the compiled packages that a bundle needs from the wasi runtime
"""
