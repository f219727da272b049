"""Pickles the molecules of rdkit as numbers: rdkit's reader crashes on altered pickles.

rdkit's own pickles lack a molecule's properties, such as the fields of its SD file, and round its positions
to 32 bits. `whole` is for the readers that are trusted with a binary.
"""

import re
import sys

from pymw_worker import old_paths, text
from pymw_worker.pickling import omitted_attributes

__name__ = old_paths.name_in_pickles(__name__)

_SETTERS = {text.TEXT: "SetProp", bool: "SetBoolProp", int: "SetIntProp", float: "SetDoubleProp"}
_INTEGER = re.compile(r"\s*[-+]?\d")
_NOT_INDICES = ("_ChiralityPossible", "_MolFile", "_NonExplicit", "_Query", "_UnknownStereo")


def reducer(kind):
    """Return the reducer that pickles an rdkit class canonically; None if the class has none."""
    if kind.__module__ == "rdkit.Chem.rdchem" and kind.__name__ == "Mol":
        return _molecule
    if kind.__module__ == "rdkit.DataStructs.cDataStructs" and kind.__name__ == "ExplicitBitVect":
        return _fingerprint
    return whole if is_molecule(kind) else None


def is_molecule(kind):
    """Return whether a class is rdkit's Mol, or a subclass such as RWMol."""
    return issubclass(kind, getattr(sys.modules.get("rdkit.Chem.rdchem"), "Mol", ()))


def whole(value, with_computed=True):
    """Return rdkit's own reduction of a molecule, but with all its state."""
    reduction = value.__reduce_ex__(2)
    if list(map(type, reduction[1])) != [text.BYTES]:  # a subclass has decided otherwise
        return reduction
    return (reduction[0], (binary_of(value, with_computed),)) + reduction[2:]


def binary_of(value, with_computed):
    """Return a molecule in rdkit's format, with or without the properties that rdkit has computed."""
    options = sys.modules["rdkit.Chem.rdchem"].PropertyPickleOptions
    wanted = options.AllProps | options.CoordsAsDouble
    return value.ToBinary(wanted if with_computed else wanted & ~options.ComputedProps)


def _with_attributes(value, reduction):
    """Add the attributes that Python code has given an object, as rdkit's own pickle has them."""
    return reduction + ((vars(value),),) if vars(value) else reduction


def _fingerprint(value):
    return _with_attributes(value, (fingerprint, (value.ToBitString(),)))


def _molecule(value):
    __import__("numpy")  # for the positions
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
        if rebuilt.ToBinary(0) == value.ToBinary(0):  # without properties, whatever the task's default is
            properties = _properties(value)
            parts = (atoms, bonds, rings, shapes) + ((properties,) if properties else ())
            return _with_attributes(value, (molecule, parts))
    except (RuntimeError, ValueError):
        pass
    return whole(value)  # such as a query, which is more than atoms and bonds


def _owners(value):
    """Return the parts of a molecule that have properties."""
    return [value] + list(value.GetAtoms()) + list(value.GetBonds()) + list(value.GetConformers())


def _properties(value):
    """Return the argument `properties` of `molecule`, and report those that it has no place for."""
    rows = []
    for number, owner in enumerate(_owners(value)):
        stated = list(owner.GetPropNames(True, False))
        computed = [name for name in owner.GetPropNames(True, True) if name not in stated]
        values = _values_of(owner) if stated or (number and computed) else {}
        # What rdkit computes is its bookkeeping, which it renews, except for numbers such as atoms' charges.
        charges = [name for name in computed if number and type(values.get(name)) is float]
        for name in stated + charges:
            if _can_be_set(number, name, values.get(name)):
                rows.append((number, name, values[name]))
            else:
                omitted_attributes.report_name("%s.%s" % (type(owner).__name__, name))
    return rows


def _values_of(owner):
    try:
        return owner.GetPropsAsDict(True, True, False)  # private and computed ones, and text as it is
    except (UnicodeError, TypeError):  # an SD file has another encoding, or rdkit lacks the third argument
        return {}


def _can_be_set(owner_number, name, value):
    """Return whether `molecule` takes a property."""
    if type(name) is not text.TEXT or name == "__computedProps" or type(value) not in _SETTERS:
        return False
    if type(value) is int and not -(1 << 31) <= value < 1 << 32:
        return False
    # rdkit uses some private integers of atoms and bonds as indices, unchecked. It converts text to them.
    is_integer = type(value) is int or (type(value) is text.TEXT and _INTEGER.match(value))
    is_private = name.startswith("_") and not name.startswith(_NOT_INDICES)
    return not (owner_number and is_private and is_integer)


CHANGEABLE = (_fingerprint, _molecule, whole)

# Pickles call these functions: their names and parameters are part of the format.


def fingerprint(bits):
    """Rebuild an ExplicitBitVect from a text such as "0110"."""
    __import__("rdkit.DataStructs")
    return sys.modules["rdkit.DataStructs"].CreateFromBitString(bits)


def molecule(atoms, bonds, rings, shapes, properties=()):
    """Rebuild a Mol.

    Args:
        rings: the atoms of each ring, in order.
        shapes: for each conformer its number, whether it is 3-D, and its positions.
        properties: for each its owner's place among the molecule, its atoms, its bonds and its conformers;
            its name; and its value.
    """
    __import__("rdkit.Chem")
    __import__("numpy")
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
    return _with_properties(editable.GetMol(), properties)


def _with_properties(value, properties):
    owners = _owners(value) if properties else []
    for number, name, entry in properties:
        if not _can_be_set(number, name, entry):
            raise ValueError("a molecule with an impossible property")
        is_unsigned = type(entry) is int and entry >= 1 << 31
        getattr(owners[number], "SetUnsignedProp" if is_unsigned else _SETTERS[type(entry)])(name, entry)
    return value
