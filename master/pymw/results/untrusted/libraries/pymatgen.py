"""pymatgen: structures are attributes; some classes look for names among those of their parts."""

from typing import Any

from pymw.results.untrusted.classes import named, set_attributes


def _lattice(made: Any, state: Any) -> None:
    """Set a lattice's attributes, and the empty caches that its pickle leaves out."""
    caches: Any = {"_inv_matrix": None, "_lll_matrix_mappings": {}, "_lll_inverse": None}
    set_attributes(made, caches | named(type(made), state))


STATES = {"pymatgen.core.lattice.Lattice": _lattice}
DATA = {
    "pymatgen.core.periodic_table._ElementMeta",
    "pymatgen.core.periodic_table.DummySpecies",
    "pymatgen.core.periodic_table.ElementBase",
    "pymatgen.core.periodic_table.Species",
    "pymatgen.core.sites.PeriodicSite",
    "pymatgen.core.sites.Site",
}
