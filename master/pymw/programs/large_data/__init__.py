"""Keeps large arrays once for all tasks: on this computer, and on those of volunteers."""
