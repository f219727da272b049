"""Which computers get tasks for graphics cards from an embedded project."""

import json
import random
import re
from collections.abc import Callable

import httpx
from pymw.boinc.protocol import project_facts, rpc_format
from pymw.boinc.protocol.jobs import Workunit
from pymw_server.embedded.http.serve import only_server
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.rpc import job_format
from pymw_server.embedded.scheduling import cards

from tests.embedded.conftest import http, new_client, project, site, submit  # noqa: F401
from tests.embedded.fake_volunteer import FakeVolunteer, Reply
from tests.embedded.site import OWNER, Site

# ruff: noqa: F811

NewClient, Submit = Callable[..., FakeVolunteer], Callable[..., Workunit]


def card(tag: str, name: str, memory: float = 4e9, asks: bool = True, more: str = "") -> str:
    """Return a card as a client describes it. asks: whether it asks for work for one."""
    opencl = f"<coproc_opencl><name>{name}</name><global_mem_size>{memory}</global_mem_size></coproc_opencl>"
    return f"<{tag}>{more}<count>1</count><req_instances>{int(asks)}</req_instances>{opencl}</{tag}>"


def coprocs(*described: str) -> str:
    return f"<coprocs>{''.join(described)}</coprocs>"


NVIDIA = card("coproc_cuda", "GeForce", 8e9, more="<have_cuda>1</have_cuda>")
AMD = card("coproc_ati", "Radeon")


def sent(reply: Reply) -> dict[str, str]:
    """Return the type of each workunit's card, by the app version that its result names; "" for none."""
    types = {
        Reply(text).value("plan_class"): Reply(text).value("type") for text in reply.blocks("app_version")
    }
    results = map(Reply, reply.blocks("result"))
    return {result.value("wu_name"): types[result.value("plan_class")] for result in results}


def test_processors_and_each_vendor_s_cards_get_their_own_tasks(
    new_client: NewClient, submit: Submit
) -> None:
    submit("large", gpu="opencl", gpu_memory=6 * 10**9)
    submit("cuda", gpu="cuda")
    submit("web", gpu="webgpu")
    submit("other", gpu="opencl")
    submit("plain")
    small_vendor = card("coproc", "Mali", more="<type>Mali (G&amp;7)</type>")
    assert sent(new_client().ask(0, coprocs(card("coproc_ati", "Radeon", asks=False)))) == {}
    reply = new_client().ask(extra=coprocs(AMD, NVIDIA))
    assert sent(reply) == {"web": "ATI", "large": "NVIDIA", "plain": ""}
    assert not [name for name in reply.values("plan_class") if "ati" in name]  # the client would want CAL
    assert sent(new_client().ask()) == {}
    assert list(sent(new_client().ask(0, coprocs(small_vendor, small_vendor)))) == ["other"]
    assert sent(new_client().ask(0, coprocs(NVIDIA))) == {"cuda": "NVIDIA"}


def test_a_lost_task_is_sent_again_for_its_card_or_to_another_computer(
    new_client: NewClient, submit: Submit
) -> None:
    submit(gpu="opencl")
    client, excluded = new_client(), card("coproc_ati", "Radeon", asks=False)
    client.ask(0)
    assert sent(client.ask(0, coprocs(AMD), lose=True)) == {"wu": "ATI"}
    assert sent(client.ask(extra=coprocs(excluded, NVIDIA))) == {}
    assert sent(client.ask(0, coprocs(NVIDIA, AMD), lose=True)) == {"wu": "ATI"}
    assert sent(client.ask()) == {}
    assert sent(new_client().ask(0, coprocs(NVIDIA))) == {"wu": "NVIDIA"}


def test_alike_replicas_go_to_equal_cards(new_client: NewClient, submit: Submit) -> None:
    submit(gpu="opencl", alike=True, target_nresults=2, min_quorum=2)
    assert [len(sent(new_client().ask(0, coprocs(each)))) for each in (AMD, NVIDIA, AMD)] == [1, 0, 1]


def test_the_project_says_which_card_is_missing(
    project: Project, new_client: NewClient, submit: Submit, site: Site
) -> None:
    submit("large", gpu="opencl", gpu_memory=6 * 10**9)
    submit("failing", gpu="opencl")
    new_client().ask()
    client = new_client()
    reply = client.ask(0, coprocs(card("coproc_ati", "Radeon <b>")))
    client.fail(reply.tasks()[0].name, 206, "no driver")
    client.ask(0, coprocs(card("coproc_ati", "Radeon <b>")))
    with only_server(Layout(project.folder)):
        reasons = project.reasons(["large", "failing"])
    assert reasons["large"].text.endswith("it needs a GPU for OpenCL with 6 GB of memory")
    assert reasons["failing"].text.startswith("every computer has failed it")  # only that one counts
    site.sign_in()
    for page in ("computers", f"computer/{client.hostid}"):
        assert "1 x Radeon &lt;b&gt;: 4.0 GB, OpenCL, WebGPU" in site.get(f"{OWNER}/{page}").text


def test_a_job_keeps_its_card_by_url(http: httpx.Client, submit: Submit) -> None:
    assert project_facts.parse(http.get("/pymw/pymw.json").content).gpus == ("", "opencl", "webgpu", "cuda")
    job = rpc_format.job(submit(gpu="cuda", gpu_memory=2**34)).removeprefix("<job>")
    assert (job_format.read_job(job).gpu, job_format.read_job(job).gpu_memory) == ("cuda", 2**34)
    assert "gpu" not in json.loads(submit("plain").text())  # older programs' jobs stay the same


def test_any_description_gives_cards_that_can_be_stored() -> None:
    chance = random.Random(1)
    pieces = re.findall("<[^>]*>|[^<]+", NVIDIA + card("coproc", "Mali", more="<type>Mali</type>"))
    odd = ["-1", "1e999", "nan", "*", "<", "webgpu", "\0", "é", "", *pieces]
    for _ in range(500):
        found = cards.read("".join(chance.choice(odd) if chance.random() < 0.1 else each for each in pieces))
        assert [each[:6] for each in cards.from_text(cards.to_text(found))] == [each[:6] for each in found]
        assert all(each.type not in ("", cards.ANY) and each.number > 0 for each in found)
