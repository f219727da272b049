"""One task: its options, keys and agreement, and how an attempt at it ended."""
