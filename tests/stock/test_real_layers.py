"""Layers on a real BOINC server of September 2025 or later: PYMW_BOINC_PROJECT=DIR make soak."""

from __future__ import annotations

import re
import secrets
import urllib.request
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pymw
import pytest
from pymw.boinc.stock.backend import ServerBackend

from tests.layers.index import as_only_index
from tests.stock.fake_server import DEBIAN, Host
from tests.stock.real_conformance import SOON, needs_server, opener, served
from tests.stock.real_server import RealServer
from tests.stock.test_layers import HOSTS, submit, version_of_fitter

pytestmark = needs_server

REQUEST = """<scheduler_request>
<authenticator>{key}</authenticator>
<core_client_major_version>7</core_client_major_version>
<core_client_minor_version>20</core_client_minor_version>
<work_req_seconds>1</work_req_seconds>
<cpu_req_secs>1</cpu_req_secs>
<cpu_req_instances>1</cpu_req_instances>
<client_cap_plan_class>1</client_cap_plan_class>
<platform_name>{host.platform}</platform_name>
<host_info>
<os_version>{host.os_version}</os_version>
<p_features>{host.features}</p_features>
<p_ncpus>1</p_ncpus>
<p_fpops>4e9</p_fpops>
<m_nbytes>8e9</m_nbytes>
<d_total>1e12</d_total>
<d_free>1e12</d_free>
</host_info>
</scheduler_request>
"""


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealServer]:
    with served(tmp_path_factory) as (made, _):
        yield made


def test_programs_get_their_own_versions(
    server: RealServer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    index = as_only_index(tmp_path, monkeypatch)
    for version in ("1.0", "2.0"):
        index.add("fitter", version)
    with pymw.Master(opener(server.home.folder)()) as master:
        futures = [
            master.options(packages=[f"fitter=={v}"]).submit(version_of_fitter) for v in ("1.0", "2.0")
        ]
        plain = master.submit(abs, -3)
        assert [future.result(SOON) for future in (*futures, plain)] == ["1.0", "2.0", 3], server.tell()


def test_cancelled_jobs_do_not_clog_the_feeder(server: RealServer) -> None:
    for client in server.clients:
        client.answer("--project", client.url, "nomorework")
    log = next(server.home.folder.glob("log_*/feeder.log"))
    full = log.read_text().count("adding result") + 100 // len(server.database.rows("SELECT id FROM app"))
    batch = f"pymw_{secrets.token_hex(6)}"
    with closing(ServerBackend(server.home)) as backend:
        try:
            submit(backend, batch, [DEBIAN.platform], 120)
            server.wait_for(lambda: log.read_text().count("adding result") >= full, SOON, "a full feeder")
        finally:
            backend.forget(batch)
    for client in server.clients:
        client.answer("--project", client.url, "allowmorework")
    with pymw.Master(opener(server.home.folder)()) as master:
        assert master.submit(abs, -3).result(SOON) == 3


def test_the_scheduler_sends_each_platform_its_own_layers(server: RealServer) -> None:
    """Last, since the real clients take no more work."""
    for client in server.clients:
        client.answer("--project", client.url, "nomorework")
    server.setup("--upgrade", "--all", *server.options)
    ((key,),) = server.database.rows("SELECT authenticator FROM user ORDER BY id LIMIT 1")
    url = f"{server.home.master_url.rstrip('/')}_cgi/cgi"
    sent: dict[str, list[str]] = {}

    def has_job(host: Host) -> bool:
        with urllib.request.urlopen(url, REQUEST.format(key=key, host=host).encode(), timeout=60) as reply:
            workunit = re.search("<workunit>.*?</workunit>", reply.read().decode(), re.DOTALL)
        sent[host.platform] = re.findall("<open_name>(.*)<", workunit[0]) if workunit else []
        return bool(workunit)

    batch = f"pymw_{secrets.token_hex(6)}"
    with closing(ServerBackend(server.home)) as backend:
        try:
            submit(backend, batch, [host.platform for host in HOSTS], 3 * len(HOSTS))
            for host in HOSTS:
                server.wait_for(lambda host=host: has_job(host), SOON, f"a job for {host.platform}")  # type: ignore[misc]
        finally:
            backend.forget(batch)
    assert {name: files[2:] for name, files in sent.items()} == {name: [name] for name in sent}
