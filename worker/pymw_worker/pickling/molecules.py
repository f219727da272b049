"""Pickles the molecules of rdkit as numbers: rdkit's reader crashes on altered pickles."""

import sys

from pymw_worker import old_paths

__name__ = old_paths.name_in_pickles(__name__)


def reducer(kind):
    """Return the reducer that pickles an rdkit class canonically; None if the class has none."""
    if kind.__module__ == "rdkit.Chem.rdchem" and kind.__name__ == "Mol":
        return _molecule
    if kind.__module__ == "rdkit.DataStructs.cDataStructs" and kind.__name__ == "ExplicitBitVect":
        return _fingerprint
    return None


def _fingerprint(value):
    return fingerprint, (value.ToBitString(),)


def _molecule(value):
    atoms = [
        (
            atom.GetAtomicNum(),
            atom.GetFormalCharge(),
            int(atom.GetChiralTag()),
            int(atom.GetHybridization()),
            atom.GetNumExplicitHs(),
            atom.GetNumRadicalElectrons(),
            atom.GetIsotope(),
            atom.GetAtomMapNum(),
            atom.GetNoImplicit(),
            atom.GetIsAromatic(),
        )
        for atom in value.GetAtoms()
    ]
    bonds = [
        (
            bond.GetBeginAtomIdx(),
            bond.GetEndAtomIdx(),
            int(bond.GetBondType()),
            int(bond.GetBondDir()),
            int(bond.GetStereo()),
            tuple(bond.GetStereoAtoms()),
            bond.GetIsConjugated(),
            bond.GetIsAromatic(),
        )
        for bond in value.GetBonds()
    ]
    shapes = [
        (shape.GetId(), shape.Is3D(), shape.GetPositions().ravel().tolist())
        for shape in value.GetConformers()
    ]
    try:
        rings = [tuple(ring) for ring in value.GetRingInfo().AtomRings()]
        rebuilt = molecule(atoms, bonds, rings, shapes)
        sys.modules["rdkit.Chem"].GetSymmSSSR(rebuilt)  # a binary says how the rings were found
        if rebuilt.ToBinary() == value.ToBinary():
            return molecule, (atoms, bonds, rings, shapes)
    except (RuntimeError, ValueError):
        pass
    return value.__reduce_ex__(2)  # such as a query, which is more than atoms and bonds


CHANGEABLE = (_fingerprint, _molecule)

# Pickles call these functions: their names and parameters are part of the format.


def fingerprint(bits):
    """Rebuild an ExplicitBitVect from a text such as "0110"."""
    __import__("rdkit.DataStructs")
    return sys.modules["rdkit.DataStructs"].CreateFromBitString(bits)


def molecule(atoms, bonds, rings, shapes):
    """Rebuild a Mol.

    Args:
        rings: the atoms of each ring, in order.
        shapes: for each conformer its number, whether it is 3-D, and its positions.
    """
    __import__("rdkit.Chem")
    chem, numpy = sys.modules["rdkit.Chem"], sys.modules["numpy"]
    editable = chem.RWMol()
    for row in atoms:
        number, charge, chirality, hybridization, hydrogens, radicals, isotope, label, closed, aromatic = row
        atom = chem.Atom(number)
        atom.SetFormalCharge(charge)
        atom.SetChiralTag(chem.ChiralType.values[chirality])
        atom.SetHybridization(chem.HybridizationType.values[hybridization])
        atom.SetNumExplicitHs(hydrogens)
        atom.SetNumRadicalElectrons(radicals)
        atom.SetIsotope(isotope)
        if label:
            atom.SetAtomMapNum(label)
        atom.SetNoImplicit(closed)
        atom.SetIsAromatic(aromatic)
        editable.AddAtom(atom)
    for begin, end, kind, _direction, _stereo, _beside, _conjugated, _aromatic in bonds:
        editable.AddBond(begin, end, chem.BondType.values[kind])
    for bond, (_, _, _, direction, stereo, beside, conjugated, aromatic) in zip(editable.GetBonds(), bonds):
        bond.SetBondDir(chem.BondDir.values[direction])
        if beside:
            bond.SetStereoAtoms(*beside)
        bond.SetStereo(chem.BondStereo.values[stereo])
        bond.SetIsConjugated(conjugated)
        bond.SetIsAromatic(aromatic)
    for number, is_3d, positions in shapes:
        shape = chem.Conformer(len(atoms))
        shape.SetId(number)
        shape.Set3D(is_3d)
        shape.SetPositions(numpy.array(positions, "f8").reshape(-1, 3))
        editable.AddConformer(shape)
    editable.UpdatePropertyCache(False)
    places = dict([(frozenset(bond[:2]), place) for place, bond in enumerate(bonds)])
    for ring in rings:
        pairs = zip(ring, ring[1:] + ring[:1])
        editable.GetRingInfo().AddRing(ring, [places[frozenset(pair)] for pair in pairs])
    if not rings:
        chem.FastFindRings(editable)
    return editable.GetMol()
