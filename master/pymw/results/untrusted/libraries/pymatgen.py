"""pymatgen: structures are attributes; some classes look for names among those of their parts."""

DATA = {
    "pymatgen.core.lattice.Lattice",
    "pymatgen.core.periodic_table._ElementMeta",
    "pymatgen.core.periodic_table.DummySpecies",
    "pymatgen.core.periodic_table.ElementBase",
    "pymatgen.core.periodic_table.Species",
    "pymatgen.core.sites.PeriodicSite",
    "pymatgen.core.sites.Site",
}
