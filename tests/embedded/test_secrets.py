"""Nothing that a program's calls do not name reaches a volunteer."""

import gzip
import io
import sys
import tarfile
import zipfile
import zlib

import pytest
import zstandard
from pymw_worker.formats import container

from tests.embedded import planted_secrets
from tests.embedded.conftest import Lab
from tests.libraries import models


@pytest.mark.slow
def test_a_volunteer_can_download_no_secret_that_the_calls_do_not_name(lab: Lab) -> None:
    assert planted_secrets.leaks(lab, sys.executable, planted_secrets.PROGRAM) == planted_secrets.NAMED


@pytest.mark.slow
@models.needs_models
def test_nor_the_rest_of_a_sliced_tensor(lab: Lab) -> None:
    assert planted_secrets.leaks(lab, models.python(), planted_secrets.WITH_TENSORS) == planted_secrets.NAMED


def test_the_search_unpacks_all_formats() -> None:
    secret = b"secret" * 100
    zipped, tarred = io.BytesIO(), io.BytesIO()
    with zipfile.ZipFile(zipped, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("inner", b"pickle" + zlib.compress(secret))
    with tarfile.open(fileobj=tarred, mode="w") as tar:
        packed = gzip.compress(zipped.getvalue())
        member = tarfile.TarInfo("inner")
        member.size = len(packed)
        tar.addfile(member, io.BytesIO(packed))
    data = container.pack("bundle", {}, {"function": zstandard.compress(tarred.getvalue())}, compress=True)
    assert secret in planted_secrets.unpacked(bytes(data))
