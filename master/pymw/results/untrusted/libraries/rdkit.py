"""rdkit: molecules as workers write them (pymw_worker.pickling.molecules).

Its own reader crashes on altered bytes."""

from typing import Any

from pymw_worker.pickling import molecules
from rdkit import Chem

_MOST_ATOMS = 10_000  # rdkit looks for rings with a function that calls itself for each atom
_FLAG = (False, True)
# Only the kinds of common molecules: for others rdkit expects more data than a number.
_CHIRALITY = (Chem.CHI_UNSPECIFIED, Chem.CHI_TETRAHEDRAL_CW, Chem.CHI_TETRAHEDRAL_CCW)
_BONDS = {Chem.BondType.names[name] for name in ("SINGLE", "DOUBLE", "TRIPLE", "AROMATIC", "DATIVE")}
_ATOM = (
    *(range(119), range(-128, 128), _CHIRALITY, Chem.HybridizationType.values),
    *(range(256), range(256), range(1 << 16), range(1 << 24), _FLAG, _FLAG),
)


def _taken(rows: Any, length: int | None = None) -> list[Any]:
    """Take the rows out of a list: what is built of them takes far more time and memory than a reference."""
    if type(rows) is not list or len(set(map(id, rows))) != len(rows):
        raise TypeError("invalid molecule")
    if not all(type(row) is tuple and len(row) == (length or len(row)) for row in rows):
        raise TypeError("invalid molecule")
    taken = rows[:]
    rows.clear()
    return taken


def _check(numbers: Any, allowed: Any) -> None:
    for number, good in zip(numbers, allowed, strict=True):
        if type(number) not in (int, bool) or number not in good:
            raise ValueError("a molecule with impossible numbers")


def _molecule(atoms: Any, bonds: Any, rings: Any, shapes: Any, properties: Any = None) -> Any:
    atoms, bonds, rings, shapes = _taken(atoms, 10), _taken(bonds, 8), _taken(rings), _taken(shapes, 3)
    if len(atoms) > _MOST_ATOMS:
        raise ValueError("a molecule with too many atoms")
    places = range(len(atoms))
    kinds = (_BONDS, Chem.BondDir.values, Chem.BondStereo.values)
    for atom in atoms:
        _check(atom, _ATOM)
    for begin, end, kind, direction, stereo, beside, *flags in bonds:
        _check((begin, end, kind, direction, stereo, *flags), (places, places, *kinds, _FLAG, _FLAG))
        if type(beside) is not tuple or len(beside) not in (0, 2):
            raise TypeError("invalid molecule")
        _check(beside, [places] * len(beside))
    for ring in rings:
        _check(ring, [places] * len(ring))
        if len(ring) < 3 or len(set(ring)) != len(ring):
            raise ValueError("a ring of too few atoms")
    whole = []
    for number, is_3d, positions in shapes:
        _check((number, is_3d), (range(1 << 24), _FLAG))
        if type(positions) is not list or len(positions) != 3 * len(atoms):
            raise ValueError("a molecule with other positions than those of its atoms")
        if not {float}.issuperset(map(type, positions)):
            raise TypeError("a position that does not consist of numbers")
        whole.append((number, is_3d, positions[:]))
        positions.clear()
    properties = [] if properties is None else _taken(properties, 3)
    owners = range(1 + len(atoms) + len(bonds) + len(whole))
    for owner, _, _ in properties:  # `molecule` checks the names and values
        _check([owner], [owners])
    return molecules.molecule(atoms, bonds, rings, whole, properties)


def _attributes(value: Any, state: Any) -> None:
    """Set the attributes that Python code has given a molecule or a fingerprint."""
    (attributes,) = state
    if type(attributes) is not dict or not all(type(name) is str for name in attributes):
        raise TypeError("invalid attributes")
    if any(_is_special(name) or hasattr(type(value), name) for name in attributes):
        raise ValueError("an attribute that hides a method")
    vars(value).update(attributes)


def _is_special(name: str) -> bool:
    """Return whether a name is like `__deepcopy__`, unlike the `__sssAtoms` that rdkit adds in notebooks."""
    return name.startswith("__") and name.endswith("__")


def _fingerprint(bits: Any) -> Any:
    if type(bits) is not str or not set(bits) <= {"0", "1"}:
        raise TypeError("invalid fingerprint")
    return molecules.fingerprint(bits)


def _kind(cls: Any, number: Any) -> Any:
    """Return the member of an enumeration."""
    return cls.values[number]


CALLS = {
    "pymw_worker.molecules.fingerprint": _fingerprint,
    "pymw_worker.molecules.molecule": _molecule,
}
STATES = {
    "rdkit.Chem.rdchem.Mol": _attributes,
    "rdkit.DataStructs.cDataStructs.ExplicitBitVect": _attributes,
}
NEW = {
    f"rdkit.Chem.rdchem.{name}": _kind
    for name in ("BondDir", "BondStereo", "BondType", "ChiralType", "HybridizationType")
}
