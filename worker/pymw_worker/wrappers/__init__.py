"""Functions that a master puts around a task's function, or runs in its place. Bundles name them."""
