"""Tensors travel to tasks and back. tests/libraries/check_tensors.py tries the same with the real torch."""

import collections
import os
import pickle
import random
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from pymw import UntrustedResult
from pymw.results import closeness, read_untrusted
from pymw.results.untrusted import stand_ins, tensors
from pymw.tasks.agreement import Close

from tests.master.untrusted import made_up_tensors
from tests.support.soak import rounds


def test_made_up_views_have_only_elements_of_their_storage():
    outcomes = collections.Counter()
    for seed in range(rounds(600, 20_000)):
        data, expected = made_up_tensors.random_case(random.Random(seed))
        try:
            found = stand_ins.describe(data, {})
        except UntrustedResult:
            found = None
        assert (found.tolist() if hasattr(found, "tolist") else None) == expected, seed
        outcomes[expected is None] += 1
    assert min(outcomes.values()) > 100


@pytest.mark.parametrize(
    ("saved", "message"),
    [
        (made_up_tensors.file(b"\0\2", 2, "Bool"), "truth values"),
        (made_up_tensors.file(b"\0", 1, "QInt8"), "not a storage"),
        (made_up_tensors.file(b"\0", 1, "Byte", "cuda:0"), r"return tensor.cpu\(\)"),
        (made_up_tensors.file(b"\0", -1, "Byte"), "another size"),
        (made_up_tensors.file(b"\0", 1, "Byte").replace(b"\x88", b"\x89"), "not a storage"),
        (pickle.dumps(print), "not a storage"),
    ],
    ids=["bool", "quantized", "GPU", "size", "byte order", "any pickle"],
)
def test_only_storages_of_plain_numbers_in_main_memory_are_read(saved, message):
    with pytest.raises(ValueError, match=message):
        tensors.storage(saved)


def test_a_few_bytes_do_not_stand_for_terabytes():
    data = made_up_tensors.tensor(made_up_tensors.file(bytes(4), 1), 0, (1 << 40,), (0,))
    with pytest.raises(UntrustedResult):
        stand_ins.describe(data, {})


def test_a_quorum_compares_the_numbers_of_tensors():
    def difference(*numbers):
        first = stand_ins.describe(made_up_tensors.of_floats([1, 2], name="17"), {})
        second = stand_ins.describe(made_up_tensors.of_floats(numbers, name="4711"), {})
        return closeness.first_difference(first, second, Close(rel=1e-4), 100)

    assert difference(1, 2.00001) is None
    assert difference(1, 2.1).place == "[1]"


def test_an_ordered_dict_keeps_its_attributes_unless_they_hide_a_method():
    weights = collections.OrderedDict(bias=1)
    weights._metadata = {"version": 1}
    assert vars(read_untrusted(pickle.dumps(weights))) == vars(weights)
    weights.keys = None
    with pytest.raises(UntrustedResult):
        read_untrusted(pickle.dumps(weights))


PROGRAM = """
import hashlib, pickle, random, sys
from pymw import UntrustedResult
from pymw.interfaces.volunteer_check import StateComparison
from pymw.programs.changes import fingerprint
from pymw.programs.large_data import blobs, mapped_data, stored_data
from pymw.programs.pickles import pickling
from pymw.results import read_untrusted
from pymw_worker.pickling import values
from tests.master.untrusted import made_up_tensors

read_untrusted(values.dumps([sys.version_info[:], range(3)])), pickling.dumps(random.Random())
assert "torch" not in sys.modules
import torch

def weights():
    whole = torch.arange(300_000)
    return [whole, whole[1:3]]

model, twin = weights(), weights()

# A result has only its own elements, and equal bytes on all computers.
data = values.dumps(model[1])
assert data == values.dumps(twin[1]) and len(data) < 1000
assert read_untrusted(data).elements().tolist() == [1, 2]
assert StateComparison().where(read_untrusted(data), model[1]) is None
for offset, shape, strides in [(1, (1,), (1,)), (0, (1 << 40,), (0,))]:
    try:
        read_untrusted(made_up_tensors.tensor(made_up_tensors.file(bytes(4), 1), offset, shape, strides))
    except UntrustedResult:
        continue
    raise AssertionError(shape)

# A variable has equal bytes and keys in each start. Its large storage is sent once, and stays shared.
data, _ = pickling.dumps(model)
assert data == pickling.dumps(twin)[0] and fingerprint.of_value(model) == fingerprint.of_value(twin)
assert [blob.size for blob in blobs.named(data).blobs] == [1_200_000]
store = stored_data.Store(lambda: ".")
def mapped():
    with mapped_data.storing(store):
        return pickling.dumps(model)[0]
digest = hashlib.sha256(mapped()).digest()
assert len(mapped()) < 2000 and hashlib.sha256(mapped()).digest() == digest
for whole, part in (pickle.loads(data), pickle.loads(mapped())):
    whole.elements()[1] = 7
    assert part.elements().tolist() == [7, 2]

model[0].elements()[2] = 9
assert fingerprint.of_value(model) != fingerprint.of_value(twin)
assert pickle.loads(mapped())[1].elements().tolist() == [1, 9]

# After the program's `resize_`, a storage's elements are elsewhere.
earlier = model[0].storage.data
model[0].storage.data = bytearray(len(earlier))
assert pickle.loads(mapped())[1].elements().tolist() == [0, 0]

# A storage on a GPU keeps torch's own form.
twin[0].storage.device = type(torch.CPU)(type="cuda")
assert b"_load_from_bytes" in pickling.dumps(twin)[0]
"""


@pytest.mark.slow
def test_tensors_of_an_imitated_torch_travel_both_ways(tmp_path):
    installed = tmp_path / "site-packages"
    installed.mkdir()
    shutil.copy(Path(__file__).with_name("fake_torch.py"), installed / "torch.py")
    path = os.pathsep.join(map(str, [installed, Path(__file__).parents[2]]))
    done = subprocess.run(
        [sys.executable, "-c", PROGRAM],
        cwd=tmp_path,
        env={**os.environ, "PYTHONPATH": path},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr
