"""A task's files: where it finds them, and what it does with them. These modules travel in bundles."""
