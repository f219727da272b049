"""The parts of a code bundle besides its pickled function: files, source text, code for older workers."""
