"""Tensors with the real torch. test_tensors.py runs this file in the environment that has it."""

import pickle
import random
import subprocess
import sys
import warnings
from types import SimpleNamespace

import pymw
import pytest
import torch
from pymw.interfaces.pool import returned
from pymw.interfaces.volunteer_check import StateComparison
from pymw.programs.changes import fingerprint
from pymw.programs.large_data import blobs
from pymw.programs.pickles import pickling, tensor_views
from pymw.results import read_untrusted
from pymw.results.untrusted import stand_ins
from pymw_worker.pickling import values

from tests.master.untrusted import made_up_tensors

DTYPES = "bool uint8 int8 int16 int32 int64 float16 bfloat16 float32 float64 complex64 complex128"


def grid():
    return torch.arange(120.0).reshape(2, 3, 4, 5)


def marked(tensor):
    tensor._is_initialized = True
    return tensor


SAMPLES = {
    **{name: lambda name=name: grid().to(getattr(torch, name)) for name in DTYPES.split()},
    **{name: lambda name=name: grid().to(getattr(torch, name))[1] for name in ("uint16", "float8_e4m3fn")},
    "a number": lambda: torch.tensor(1.5),
    "empty": lambda: torch.zeros(0, 3),
    "an empty slice": lambda: grid()[2:, 3:],
    "a slice": lambda: grid()[1, :, ::2],
    "transposed": lambda: grid().transpose(0, 2),
    "expanded": lambda: torch.arange(3).expand(4, 3),
    "conjugated": lambda: torch.conj(grid() * 1j),
    "negated": lambda: (grid() * 1j).conj().imag,
    "with a gradient": lambda: (grid().requires_grad_() * 2)[0],
    "of inference": torch.inference_mode()(lambda: grid()[0]),
    "a parameter": lambda: torch.nn.Parameter(grid()),
    "a marked parameter": lambda: marked(torch.nn.Parameter(grid()[1], requires_grad=False)),
    "a marked slice": lambda: marked(grid()[1]),
    "large": lambda: torch.arange(5_000_000.0),
}


@pytest.fixture(autouse=True)
def without_torch_s_loader(monkeypatch):
    monkeypatch.setattr(torch, "load", None)


@pytest.mark.parametrize("name", SAMPLES)
def test_a_tensor_comes_back_whole_and_with_equal_bytes(name):
    tensor, twin = SAMPLES[name](), SAMPLES[name]()
    data = values.dumps([tensor, tensor])
    assert data == values.dumps([twin, twin])
    assert len(data) < 1000 + tensor.numel() * tensor.element_size()
    found, again = read_untrusted(data)
    assert found is again
    for part in ("__class__", "__dict__", "dtype", "shape", "requires_grad"):
        assert getattr(found, part) == getattr(tensor, part)
    assert torch.equal(found.to(torch.complex128), tensor.to(torch.complex128))
    assert StateComparison().where(found, read_untrusted(values.dumps(found))) is None
    assert found.stride() == tensor.stride() or name.endswith("slice") or name == "negated"


@pytest.mark.parametrize("name", ["float32", "bfloat16", "uint16", "a slice", "transposed", "an empty slice"])
def test_older_workers_and_comparisons_have_the_same_elements(name):
    tensor = SAMPLES[name]()
    data = pickle.dumps(tensor, 3)
    assert read_untrusted(data).tolist() == stand_ins.describe(data, {}).tolist() == tensor.tolist()


def test_the_weights_of_a_model_come_back():
    model = torch.nn.Sequential(torch.nn.Linear(3, 3), torch.nn.BatchNorm1d(3))
    weights, size, dtype = read_untrusted(values.dumps([model.state_dict(), grid().shape, torch.float16]))
    assert (type(size), size, dtype) == (torch.Size, grid().shape, torch.float16)
    assert weights._metadata == model.state_dict()._metadata
    torch.testing.assert_close(weights, model.state_dict(), rtol=0, atol=0)


class Derived(torch.Tensor): ...


def test_other_tensors_are_refused_and_trusted_readers_get_them(monkeypatch):
    monkeypatch.undo()
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        quantized = torch.quantize_per_tensor(grid(), 1, 0, torch.quint8)
        for tensor in (grid().to_sparse(), grid().to("meta"), grid().as_subclass(Derived), quantized):
            data = values.dumps(tensor)
            with pytest.raises(pymw.UntrustedResult):
                read_untrusted(data)
            assert repr(pickle.loads(data)) == repr(tensor)


def test_made_up_views_have_only_elements_of_their_storage():
    for seed in range(1500):
        data, expected = made_up_tensors.random_case(random.Random(seed))
        try:
            found = read_untrusted(data).tolist()
        except pymw.UntrustedResult:
            found = None
        assert found == expected, seed


def test_changed_bytes_are_a_value_or_a_refusal():
    chance = random.Random(0)
    samples = [values.dumps(make()) for name, make in SAMPLES.items() if name != "large"]
    for _ in range(1500):
        changed = bytearray(chance.choice(samples))
        for _ in range(chance.randint(1, 3)):
            changed[chance.choice([1, -1]) * chance.randrange(min(len(changed), 330))] = chance.randrange(256)
        try:
            repr(read_untrusted(bytes(changed)))
        except pymw.UntrustedResult:
            continue


PROGRAM = """
import sys, torch, pymw

torch.manual_seed(0)
MODEL = torch.nn.Sequential(*[torch.nn.Linear(700, 700) for _ in range(3)], torch.nn.BatchNorm1d(700)).eval()
MODEL[1].weight = MODEL[0].weight
MODEL[2].weight.data = MODEL[0].weight.data.t()
ROW = MODEL[0].weight.data[1]
INPUTS = torch.rand(3, 2, 700)

def apply(x):
    first, second, third = (layer.weight for layer in MODEL[:3])
    assert first is second and first.data_ptr() == third.data_ptr() == ROW.data_ptr() - 2800
    assert first.data_ptr() % 64 == x.untyped_storage().data_ptr() % 64 == 0
    with torch.no_grad():
        return MODEL(x), first.untyped_storage().resizable()

torch.set_num_threads(1)
with pymw.Master(sys.argv[1], max_workers=1, run=sys.argv[2] or None) as master:
    for step in range(2):
        for x, (y, is_copy) in zip(INPUTS, master.map(apply, INPUTS)):
            assert torch.equal(y, MODEL(x)) and is_copy == bool(sys.argv[2])
        ROW += 1
"""


@pytest.mark.parametrize(
    ("interface", "run"), [("multicore", ""), ("multicore", "./run"), ("generic", "./run")]
)
def test_a_global_model_is_tied_and_a_second_start_computes_nothing(tmp_path, interface, run):
    """Without a run, multicore maps the weights."""
    (tmp_path / "main.py").write_text(PROGRAM)
    for _ in range(2 if run else 1):
        command = [sys.executable, "main.py", interface, run]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
        assert done.returncode == 0 and "Warning" not in done.stderr, done.stderr
        assert not run or len(pymw.load_run(tmp_path / run, all_versions=True)) == 6


@pytest.mark.parametrize("name", [name for name in SAMPLES if name not in ("uint16", "float8_e4m3fn")])
def test_a_task_gets_what_torch_s_own_pickle_has(monkeypatch, name):
    """torch itself cannot unpickle the other two."""
    monkeypatch.undo()
    tensor, twin = SAMPLES[name](), SAMPLES[name]()
    data, _ = pickling.dumps(tensor)
    assert data == pickling.dumps(twin)[0]
    assert len(blobs.named(data).pickle) < 5000
    found, expected = pickle.loads(data), pickle.loads(pickle.dumps(tensor))
    assert (type(found), vars(found), found.requires_grad) == (
        type(tensor),
        vars(tensor),
        tensor.requires_grad,
    )
    assert (found.is_conj(), found.is_neg()) == (expected.is_conj(), expected.is_neg())
    assert torch.equal(found, expected)
    assert found.untyped_storage().nbytes() <= tensor.numel() * tensor.element_size()
    assert found.untyped_storage().resizable() and tensor.untyped_storage().resizable()


@pytest.mark.parametrize("interface", ["multicore", "generic"])
def test_tensors_of_newer_dtypes_travel_both_ways(monkeypatch, interface):
    monkeypatch.undo()
    names = "uint16", "uint32", "uint64", "float8_e4m3fn", "float8_e5m2"
    wholes = [grid().to(getattr(torch, name)) for name in names]
    tensors = [*wholes, *(marked(whole[1]) for whole in wholes), torch.nn.Parameter(wholes[0], False)]
    with pymw.Master(interface, max_workers=1) as master:
        copies = master.submit(list, tensors).result()
    for found in (copies, stand_ins.describe(values.dumps(wholes[:3]), {})):
        assert [each.tolist() for each in found] == [each.tolist() for each in tensors[: len(found)]]
    assert [(type(each), each.dtype, vars(each)) for each in copies] == [
        (type(each), each.dtype, vars(each)) for each in tensors
    ]


def random_view(chance, base):
    view = base.view(chance.choice([torch.int32, torch.int32, torch.int16, torch.int64]))
    for _ in range(chance.randrange(4)):
        if not view.dim() or not view.numel():
            break
        axis = chance.randrange(view.dim())
        start, length = chance.randrange(view.shape[axis]), chance.randrange(5)
        steps = [
            view.select(axis, start),
            view[(slice(None),) * axis + (slice(start, start + length, chance.randint(1, 3)),)],
            view.transpose(0, axis),
            view.expand(2, *view.shape),
            view.unfold(axis, min(2, view.shape[axis]), 1),
        ]
        view = chance.choices(steps, [4, 4, 1, 1, 1])[0]
    return view


@pytest.mark.parametrize("plain", [False, True])
def test_views_arrive_as_they_are_in_the_program_and_nothing_else_counts(monkeypatch, plain):
    monkeypatch.undo()
    for seed in range(400):
        chance = random.Random(seed)
        torch.manual_seed(seed)
        base = torch.randint(1, 2**31 - 1, (5, 4, 6), dtype=torch.int32)
        views = [random_view(chance, base) for _ in range(chance.randint(1, 4))]
        if plain:  # torch's own form of a storage has one dtype
            views = [view for view in views if view.dtype == views[0].dtype]
        value = [views[0], SimpleNamespace(others=views[1:])]
        data, key = pickling.dumps(value, plain)[0], fingerprint.of_value(value)
        first, holder = pickle.loads(data)
        copies = [first, *holder.others]
        assert all(map(torch.equal, copies, views)), seed

        before = base.clone()
        for number, (copy, view) in enumerate(zip(copies, views, strict=True)):
            copy.fill_(-1), view.fill_(-1)
            assert plain or all(map(torch.equal, copies, views)), (seed, number)
        assert plain or len({copy.untyped_storage()._cdata for copy in copies}) == 1, seed

        is_covered = base.view(torch.int16) == -1
        base.view(torch.int16).copy_(torch.where(is_covered, before.view(torch.int16), 77))
        assert fingerprint.of_value(value) == key, seed
        assert plain or pickling.dumps(value)[0] == data, seed
        assert plain or before.numpy().tobytes() not in data or is_covered.all(), seed
        if any(view.numel() for view in views):
            base.view(torch.int16)[tuple(chance.choice(is_covered.nonzero().tolist()))] += 1
            assert fingerprint.of_value(value) != key, seed


def gradient_of_a_row(table):
    return torch.autograd.grad((table.requires_grad_() ** 2).sum(), table)[0][3]


PARTS = {
    "a row": lambda table: table[3],
    "two columns": lambda table: (table[:, 0], table[:, 999]),
    "distant rows": lambda table: {"first": table[0], "last": table[-1]},
    "a parameter": lambda table: torch.nn.Parameter(table[:, 3]),
    "a gradient": gradient_of_a_row,
    "a dataset": lambda table: torch.utils.data.TensorDataset(table[:2, :-1], table[:2, -1]),
    "a subclass": lambda table: table[3].as_subclass(Derived),
}


@pytest.mark.parametrize("name", PARTS)
def test_a_part_of_a_large_tensor_is_small(name):
    value = PARTS[name](torch.rand(1000, 1000))
    assert len(pickling.dumps(value)[0]) < 12_000
    assert len(pickling.dumps(value, plain=True)[0]) < 30_000
    assert name == "a subclass" or len(returned.dumps(value)) < 15_000
    with tensor_views.whole_storages():
        assert len(pickling.dumps(value)[0]) > 4_000_000


ROWS = """
import sys, torch, pymw

torch.manual_seed(0)
TABLE = torch.rand(8, 50)
TABLE[5] += float(sys.argv[1])
TWO, SECOND = TABLE[:2], TABLE[1]

def total(row):
    assert SECOND.data_ptr() == TWO.data_ptr() + 200 and TWO.untyped_storage().nbytes() == 400
    return float(row.sum() + SECOND.sum())

with pymw.Master(1, run="./run") as master:
    rows = [row.clone() if number == 1 else row for number, row in enumerate(TABLE)][1:]
    assert list(master.map(lambda row: float(row.sum()), rows)) == [float(row.sum()) for row in rows]
    assert master.submit(total, TABLE[0]).result() == float(TABLE[0].sum() + SECOND.sum())
"""


def test_a_run_repeats_only_the_call_whose_row_has_changed(tmp_path):
    (tmp_path / "main.py").write_text(ROWS)
    for change, saved in (("0", 8), ("1", 9)):
        subprocess.run([sys.executable, "main.py", change], cwd=tmp_path, check=True)
        assert len(pymw.load_run(tmp_path / "run", all_versions=True)) == saved
