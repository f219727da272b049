"""The messages of a stay: they arrive as they were written, and any other bytes are refused."""

import random

import pytest
from pymw_worker.errors import FormatError
from pymw_worker.formats import container
from pymw_worker.stay import messages
from pymw_worker.stay.messages import Ask

from tests.stay.example_messages import SECRET, an_answer
from tests.support.soak import rounds

pytestmark = pytest.mark.usual


def an_ask():
    ask = Ask(SECRET, "job_1_0", messages.DONE)
    ask.status, ask.cpu, ask.elapsed, ask.progress, ask.wait, ask.left = 195, 1.5, 2.25, 0.5, 3.0, 60.0
    ask.stderr, ask.message, ask.has = "größe\n", b"<progress>0</progress>", ["a.1", "b+2"]
    ask.outputs = {"pymw_result": b"\0\xff", "pymw_log": b""}
    ask.memory, ask.kept, ask.lent = 450_000_000, 0, 64 * 10**9
    return ask


def with_download(name="large"):
    answer = an_answer()
    answer.job.inputs["pymw_data_0"] = "large"
    answer.job.downloads[name] = messages.Download(10**10, "0" * 32)
    return answer


def test_an_ask_arrives_as_it_was_written():
    assert vars(messages.read_ask(an_ask().pack())) == vars(an_ask())


def test_an_answer_arrives_as_it_was_written():
    job, sent = messages.read_answer(an_answer().pack()).job, an_answer().job
    assert vars(job.outputs.pop("pymw_result")) == vars(sent.outputs.pop("pymw_result"))
    assert vars(job) == vars(sent)


@pytest.mark.parametrize("name", ["../b", "a/b", "a\\b", "C:b", ".b", "b.", "", "b" * 251])
def test_no_file_s_name_leads_out_of_its_folder(name):
    answer = an_answer()
    answer.job.inputs["pymw_bundle"] = name
    with pytest.raises(FormatError):
        messages.read_answer(answer.pack())


@pytest.mark.parametrize("name", ["../large", "other", "b"])
def test_only_an_input_that_the_answer_lacks_is_downloaded(name):
    with pytest.raises(FormatError, match="does not lack"):
        messages.read_answer(with_download(name).pack())


def test_a_small_message_cannot_unpack_to_a_large_one():
    members = {"files/b": bytes(messages.MOST_BYTES + 1)}
    with pytest.raises(FormatError, match="too large"):
        messages.read_answer(container.pack("answer", {"next": "job", "job": "j"}, members, compress=True))


@pytest.mark.parametrize(
    ("kind", "message", "read"),
    [("ask", an_ask(), messages.read_ask), ("answer", with_download(), messages.read_answer)],
)
def test_a_changed_message_is_refused_or_can_be_written_again(kind, message, read):
    chance, box = random.Random(76), container.read(message.pack(), kind)
    values = ["", "-1", "nan", "1e999", "9" * 400, "٣", "a b", "\n", "../x", "done", "job", "x " * 300, "0"]
    refused = 0
    for _ in range(rounds(500, 20_000)):
        facts, members = dict(box.facts), {name: box.read(name) for name in box.members}
        name = chance.choice(sorted(facts))
        facts[name] = chance.choice([chance.choice(values), facts[name] + chance.choice(values)])
        if chance.random() < 0.2:
            del facts[chance.choice(sorted(facts))]
        if chance.random() < 0.1:
            del members[chance.choice(sorted(members))]
        data = container.pack(kind, facts, members)
        try:
            understood = read(data[: chance.choice([len(data), len(data), chance.randrange(len(data))])])
        except FormatError:
            refused += 1
        else:
            assert read(understood.pack()).pack() == understood.pack()
    assert refused
