"""Takes the place of the compiled part of multiprocessing."""

from pymw_absent import absent_module

raise absent_module("processes", "multiprocessing")
