"""Pickles single objects: what cloudpickle refuses or sends incompletely, and what a pickle needs."""
