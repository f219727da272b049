"""What code bundles have besides a pickled function: files, source text, and parts for older workers."""
