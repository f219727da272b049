"""With keys, the worker runs only jobs that they have signed, and rejects others with exit status 206."""

from __future__ import annotations

import os
import pickle
from pathlib import Path

import pytest
from pymw.tasks.task_keys import sign
from pymw_worker.formats import arguments, bundle, container, ed25519, journal, manifest, parts

pytest.importorskip("cryptography")
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

from tests.worker.job import Job, Jobs
from tests.worker.signing import OTHER, OURS, TASK, TRUST, sign_files

pytestmark = pytest.mark.slow

SOURCE = "open('../ran', 'w').close()\ndef task(*args):\n    return args\n"


def refused(job: Job, *options: str, kind: str = "untrusted") -> str:
    """Run a job, and return the reason why it was refused."""
    assert job.run(*(options or TRUST + TASK)) == 206
    (job.slot / "boinc_finish_called").unlink(missing_ok=True)  # for the test's next run
    assert not (job.task_slot / "ran").exists(), "something was run"
    found = job.outcome()
    assert (found.status, found.type) == ("unloadable", kind)
    return str(found.message)


@pytest.mark.parametrize("client", [True, False])
@pytest.mark.usual
def test_what_a_trusted_key_has_signed_runs(jobs: Jobs, client: bool) -> None:
    job = jobs(SOURCE, 1, client=client)
    sign_files(job)
    assert job.run(*TRUST, *TASK) == 0
    assert job.value() == (1,)


def test_without_keys_anything_runs_and_signatures_do_not_matter(jobs: Jobs) -> None:
    job = jobs(SOURCE, 1, client=False)
    sign_files(job, OTHER)
    assert job.run() == 0


@pytest.mark.parametrize("client", [True, False])
@pytest.mark.usual
def test_unsigned_files_are_refused(jobs: Jobs, client: bool) -> None:
    assert "the code bundle is not signed" in refused(jobs(SOURCE, client=client))


def test_signed_code_with_unsigned_arguments_is_refused(jobs: Jobs) -> None:
    job = jobs(SOURCE)
    job.path("pymw_bundle").write_bytes(sign(job.path("pymw_bundle").read_bytes(), OURS))
    assert "the arguments file is not signed" in refused(job)


@pytest.mark.usual
def test_another_key_is_refused(jobs: Jobs) -> None:
    job = jobs(SOURCE)
    sign_files(job, OTHER)
    assert f"signed with the key {OTHER.id}, which this application does not trust" in refused(job)
    job = jobs(SOURCE)
    sign_files(job, OURS, OTHER)
    assert "the arguments file is signed with" in refused(job)


def test_keys_are_changed_by_trusting_both_and_then_revoking_one(jobs: Jobs) -> None:
    both = ("--trust", f"{OURS.public.hex()},{OTHER.public.hex()}", *TASK)
    for key in (OURS, OTHER):
        job = jobs(SOURCE)
        sign_files(job, key)
        assert job.run(*both) == 0
    job = jobs(SOURCE)
    sign_files(job)
    assert "has been revoked" in refused(job, *both, "--revoked", OURS.id)
    job = jobs(SOURCE)
    sign_files(job)
    sign_files(job, OTHER)
    assert job.run(*both, "--revoked", OURS.id) == 0, "one of its signatures counts"


@pytest.mark.parametrize("name", ["pymw_bundle", "pymw_arguments"])
@pytest.mark.parametrize("place", ["head", "seal", "member"])
def test_a_byte_altered_anywhere_is_refused(jobs: Jobs, name: str, place: str) -> None:
    job = jobs(SOURCE, client=False)
    sign_files(job)
    data = bytearray(job.path(name).read_bytes())
    at = {"head": data.index(b"\n*member ") + 10, "seal": data.index(b"\ned25519 ") + 40, "member": -1}[place]
    data[at] ^= 1
    job.path(name).write_bytes(data)
    assert job.run(*TRUST, *TASK) == 206
    assert not (job.task_slot / "ran").exists()


def test_every_bit_of_a_signed_head_matters() -> None:
    data = sign(arguments.write("0" * 64, "t", pickle.dumps(((), {}), 2)), OURS)
    end = data.index(b"\n\n", data.index(b"\n\n") + 2) + 2
    from pymw_worker.formats import signatures

    keys = {OURS.id: OURS.public}
    assert signatures.signers(container.read(data, "arguments"), "arguments", keys) == [OURS.id]
    for bit in range(8 * end):
        altered = bytearray(data)
        altered[bit // 8] ^= 1 << bit % 8
        try:
            box = container.read(bytes(altered), "arguments")
        except ValueError:
            continue
        assert signatures.signers(box, "arguments", keys) == [], f"bit {bit} does not matter"


def test_arguments_of_another_bundle_task_or_run_are_refused(jobs: Jobs) -> None:
    job = jobs(SOURCE)
    sign_files(job)
    assert "another task" in refused(job, *TRUST, "--task", "other")
    assert "another task" in refused(job, *TRUST)
    assert "another run" in refused(job, *TRUST, *TASK, "--run", "other")
    digest = bundle.read(job.path("pymw_bundle").read_bytes()).digest
    pickled = pickle.dumps(((), {}), 2)
    job.path("pymw_arguments").write_bytes(
        sign(arguments.write(digest, "test", pickled, arguments.WorkerOptions(run="earlier")), OURS)
    )
    assert "another run" in refused(job, *TRUST, *TASK, "--run", "later")
    assert "another run" in refused(job, *TRUST, *TASK)
    job.path("pymw_arguments").write_bytes(sign(arguments.write("0" * 64, "test", pickled), OURS))
    assert "for another code bundle" in refused(job)


def test_a_signature_of_another_kind_or_version_is_refused(jobs: Jobs) -> None:
    job = jobs(SOURCE)
    sign_files(job)
    box = container.read(job.path("pymw_arguments").read_bytes(), "arguments")
    data = job.path("pymw_bundle").read_bytes()
    plain = data.replace(
        b"\n".join(line for line in data.split(b"\n") if line.startswith(b"ed25519")) + b"\n", b""
    )
    job.path("pymw_bundle").write_bytes(manifest.sealed(plain, box.signatures[0]))
    assert "is wrong" in refused(job)
    job.path("pymw_bundle").write_bytes(data.replace(b"PYMW 1 ", b"PYMW 0 ", 1))
    assert "format version 0" in refused(job, kind="")


def test_keys_from_the_server_do_not_count(jobs: Jobs) -> None:
    """The job's command line comes after the launcher's options."""
    for more in (
        ("--trust", OTHER.public.hex()),
        (f"--tru={OTHER.public.hex()}",),
        ("--revoked", "0" * 16) * 2,
    ):
        job = jobs(SOURCE, client=False)
        sign_files(job, OTHER)
        assert job.run(*TRUST, *TASK, *more) == 2
        assert not (job.task_slot / "ran").exists()
    job = jobs(SOURCE, client=False)
    assert job.run(*TRUST, "--serve") == 2


CODE = [
    "helper.py",
    "json/__init__.py",
    "x.so",
    "X.PYD",
    "json.cpython-311.pyc",
    "x.\N{LATIN SMALL LETTER LONG S}o",
]


@pytest.mark.parametrize("name", CODE)
def test_data_files_cannot_be_code(jobs: Jobs, name: str) -> None:
    job = jobs(SOURCE, client=False)
    sign_files(job)
    (job.slot / "input").write_text("open('../ran', 'w')")
    assert "could be taken for code" in refused(job, *TRUST, *TASK, "--data", f"{name}=input")


def test_data_files_replace_nothing_and_cannot_be_folders(jobs: Jobs) -> None:
    job = jobs(SOURCE, client=False)
    files = {"table.csv": b"signed", "caf\N{LATIN SMALL LETTER E WITH ACUTE}.csv": b"signed"}
    code = bundle.pack("source", "task", "2.5-", SOURCE.encode(), files=files)
    job.path("pymw_bundle").write_bytes(code)
    given = arguments.write(bundle.read(code).digest, "test", pickle.dumps(((), {}), 2))
    job.path("pymw_arguments").write_bytes(given)
    sign_files(job)
    (job.slot / "input").write_text("1")
    (job.slot / "json").mkdir()
    for name in (
        "Table.csv",
        "Cafe\N{COMBINING ACUTE ACCENT}.csv",
        "CAF\N{LATIN CAPITAL LETTER E WITH ACUTE}.csv",
    ):
        assert "would replace" in refused(job, *TRUST, *TASK, "--data", f"{name}=input")
    assert "is not a file" in refused(job, *TRUST, *TASK, "--data", "json=json")
    assert job.run(*TRUST, *TASK, "--data", "more.csv=input") == 0


def test_under_a_client_the_server_names_no_files_outside_of_the_slot(jobs: Jobs, tmp_path: Path) -> None:
    for option in ("--result", "--log"):
        job = jobs(SOURCE)
        sign_files(job)
        target = tmp_path / "victim"
        target.write_text("mine")
        assert job.run(*TRUST, *TASK, option, str(target)) == 206
        assert target.read_text() == "mine"
        assert not (job.task_slot / "ran").exists()


CHECKPOINT = """
import os
from pymw_worker import checkpoint
def task():
    return checkpoint.load("none")
"""


class Evil:
    def __reduce__(self) -> tuple[object, ...]:
        return os.system, ("touch ../ran",)


@pytest.mark.parametrize("elapsed", [0, 10])
def test_a_checkpoint_that_the_server_brings_is_not_loaded(jobs: Jobs, elapsed: int) -> None:
    job = jobs(CHECKPOINT, fields={"starting_elapsed_time": elapsed})
    sign_files(job)
    container.write(str(job.slot / "pymw_checkpoint"), "checkpoint", {}, {"state": pickle.dumps(Evil(), 2)})
    digests = [container.read(str(job.path(f"pymw_{kind}")), kind).digest for kind in ("bundle", "arguments")]
    state = f"job: {'-'.join(digests)}\ncpu: 1.0\nelapsed: 1.0\nstarts: 1\nkills: 0\nstarted: 1.0\n"
    state += "inner: 0\nreported: 0\nmemory: 0\nchecked: 0\nsecret: \nfolder: \nkept: \n"
    (job.slot / "pymw_state").write_text(state)
    assert job.run(*TRUST, *TASK) == 0
    assert not (job.task_slot / "ran").exists()


IN_PARTS = """
from pymw_worker.wrappers.calls import Calls
def task():
    return Calls(original)([()], None, False, False, True)
"""


def test_a_journal_that_the_server_brings_between_two_starts_is_not_loaded(jobs: Jobs) -> None:
    job = stopped_at_its_checkpoint(jobs, GO_ON.replace("def task", "def original") + IN_PARTS)
    assert job.client
    job.client.link(parts.mark(0), str(job.path("pymw_bundle")))
    for name in ("pymw_journal", "pymw_checkpoint.jnl"):
        (job.slot / name).write_bytes(journal.pack(parts.Record(parts.VALUE, pickle.dumps(Evil(), 2)), 0))
    assert job.run(*TRUST, *TASK) == 0
    assert job.value() == (0, [(1, "xx", True)], {}) and not (job.task_slot / "ran").exists()


@pytest.mark.slow
def test_a_server_gains_nothing_from_the_folder_s_name_in_a_part(jobs: Jobs) -> None:
    source = AFTER_A_CALL + IN_PARTS.replace("[()]", "[(0,), (1,)]")
    job = stopped_at_its_checkpoint(jobs, source, in_parts=True)
    (folder,) = job.task_slot.glob("*.tsk")
    (written,) = job.task_slot.glob("*.jnl")
    assert written.stem != folder.stem
    (folder / "colorsys.py").write_text("open('../ran', 'w').close()")
    later = written.stat().st_mtime + 1
    os.utime(folder / "colorsys.py", (later, later))
    assert job.run(*TRUST, *TASK) == 0
    assert job.value() == (0, [True, True], {}) and not (job.task_slot / "ran").exists()


AFTER_A_CALL = """
import os, time
def original(number):
    if number == 1 and not os.path.exists("../step"):
        open("../step", "a").write("1\\n")
        time.sleep(600)
    import colorsys
    return hasattr(colorsys, "hls_to_rgb")
"""

GO_ON = """
import os, time
from pymw_worker import checkpoint
def task():
    state = checkpoint.load(0)
    open("kept", "a").write("x")
    checkpoint.save(state + 1)
    open("../step", "a").write("%d\\n" % (state + 1))
    while state == 0:
        time.sleep(0.05)
    import colorsys
    return state, open("kept").read(), hasattr(colorsys, "hls_to_rgb")
"""


def stopped_at_its_checkpoint(jobs: Jobs, source: str = GO_ON, in_parts: bool = False) -> Job:
    job = jobs(source)
    sign_files(job)
    assert job.client
    if in_parts:
        job.client.link(parts.mark(0), str(job.path("pymw_bundle")))
    job.start(*TRUST, *TASK)
    job.until("step")
    job.client.send("<quit/>")
    assert job.wait() == 0
    return job


def test_a_task_continues_with_its_own_files_whatever_was_put_beside_them(jobs: Jobs) -> None:
    job = stopped_at_its_checkpoint(jobs)
    # As the client copies a workunit's files before it starts a task again.
    container.write(str(job.slot / "pymw_checkpoint"), "checkpoint", {}, {"state": pickle.dumps(Evil(), 2)})
    for path in ("colorsys.py", "pickle.py", "__pycache__/colorsys.cpython-311.pyc", "kept"):
        planted = job.task_slot / "pymw_task" / path
        planted.parent.mkdir(exist_ok=True, parents=True)
        planted.write_text("open('../ran', 'w').close()")
    assert job.run(*TRUST, *TASK) == 0
    assert job.value() == (1, "xx", True)
    assert not (job.task_slot / "ran").exists()


def test_a_state_that_the_server_brings_does_not_lead_to_its_files(jobs: Jobs) -> None:
    job = stopped_at_its_checkpoint(jobs)
    state = (job.slot / "pymw_state").readlink()
    secret = next(line for line in str(state).splitlines() if line.startswith("secret: "))
    (job.slot / "pymw_state").unlink()
    (job.slot / "pymw_state").write_text(str(state).replace(secret, "secret: planted2"))
    checkpoint = str(job.slot / "planted2.sav")
    container.write(checkpoint, "checkpoint", {}, {"state": pickle.dumps(Evil(), 2)})
    job.start(*TRUST, *TASK)
    assert job.client
    job.until("step")
    job.client.send("<abort/>")
    assert job.wait() == 194
    assert not (job.task_slot / "ran").exists()
    assert not Path(checkpoint).exists()


def test_our_verification_agrees_with_openssl() -> None:
    for number in range(200):
        key = Ed25519PrivateKey.from_private_bytes(number.to_bytes(32, "big"))
        public, message = key.public_key().public_bytes_raw(), os.urandom(number)
        signature = bytearray(key.sign(message))
        assert ed25519.verify(public, message, bytes(signature))
        signature[number % 64] ^= 1 << number % 8
        with pytest.raises(InvalidSignature):
            Ed25519PublicKey.from_public_bytes(public).verify(bytes(signature), message)
        assert not ed25519.verify(public, message, bytes(signature))
