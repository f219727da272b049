"""A stock BOINC server from its sources: docs/boinc-server.md, as its commands are typed, in a fresh Debian.

`PYMW_BOINC_SOURCES=ARCHIVE make soak`. The archive is a .tar.gz of a release, as GitHub offers it.
"""

import os
import shlex
import shutil
import subprocess
from pathlib import Path

import pytest
from pymw_packager.client_process import free_port

from tests.bench.chroot import Chroot
from tests.docs.blocks import ROOT, blocks_of
from tests.reach import roots

SOURCES = os.environ.get("PYMW_BOINC_SOURCES", "")
SECONDS = 2 * 3600

pytestmark = [
    pytest.mark.soak,
    pytest.mark.only_if(SOURCES, reason="PYMW_BOINC_SOURCES names an archive of BOINC's sources"),
    pytest.mark.timeout(SECONDS),
]

PACKAGES, USERS, BUILD, PROJECT, WEB, INSTALL, KEY, SETUP = (
    next(block.commands for block in blocks_of(ROOT / "docs" / "boinc-server.md") if beginning in block.text)
    for beginning in (
        *("apt-get install", "adduser --disabled", "git clone", "./make_project", "a2enmod cgid"),
        *("pip install ./pymw", "pymw keys create", "&& pymw_setup -p"),
    )
)
ADDRESS = "192.0.2.7"  # of the docs' server
CERTIFICATES = "usr/local/share/ca-certificates"  # those that this computer trusts beside Debian's

# Packages start no server in a root that has not booted, so the steps do it.
SYSTEM = """
printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d
chmod +x /usr/sbin/policy-rc.d
echo 'APT::Get::Assume-Yes "true";' >/etc/apt/apt.conf.d/yes
printf '[global]\\ncert = /etc/ssl/certs/ca-certificates.crt\\n' >/etc/pip.conf
apt-get -q update
"""
SERVERS = "update-ca-certificates\nservice mariadb start"
# What docs/testing.md asks for: several clients on one computer, which often ask for work.
CLIENTS = """
sed -i 's|<min_sendwork_interval>.*<.*>|<min_sendwork_interval>1</min_sendwork_interval>\\
<multiple_clients_per_host>1</multiple_clients_per_host><next_rpc_delay>5</next_rpc_delay>\\
<one_result_per_host_per_wu>1</one_result_per_host_per_wu>|' ~/projects/lab/config.xml
"""
EXAMPLES = f"""
python3 -c 'import sys, urllib.request as r; print(r.urlopen(sys.argv[1]).read())' \\
    'http://{ADDRESS}/lab/create_account.php?email_addr=me@example.org&passwd_hash={"0" * 32}&user_name=me'
cd ~/pymw
.venv/bin/pip install --quiet --require-hashes -r requirements.lock
PYMW_BOINC_PROJECT=~/projects/lab .venv/bin/python -m pytest -n 0 -m boinc_server --timeout=3600 \\
    tests/stock/test_real_examples.py
"""


def as_owner(*steps: str) -> str:
    """The command by which root lets the project's user type these."""
    return f"su - boincadm -c {shlex.quote(chr(10).join(('set -e', *steps)))}"


def test_the_examples_run_on_a_server_that_is_built_as_the_docs_say(tmp_path: Path) -> None:
    system = Chroot(tmp_path / "root")
    subprocess.run(["cp", "-a", roots.whole("bookworm", "amd64").path, system.path], check=True)
    shutil.copytree(f"/{CERTIFICATES}", system.path / CERTIFICATES, dirs_exist_ok=True)
    shutil.copy(SOURCES, system.path / "boinc.tar.gz")
    subprocess.run(["git", "clone", "--quiet", ROOT, system.path / "pymw"], check=True)
    port = free_port()
    unpack = "mkdir boinc; tar -x -z -f /boinc.tar.gz -C boinc --strip-components=1"
    steps = [
        *("set -e", SYSTEM, PACKAGES, SERVERS, USERS),
        as_owner(BUILD.replace("git clone https://github.com/BOINC/boinc", unpack), PROJECT, CLIENTS),
        f"sed -i 's/^Listen 80/Listen 127.0.0.1:{port}/' /etc/apache2/ports.conf",
        WEB,
        as_owner("cp -r /pymw ~", INSTALL, KEY, SETUP, EXAMPLES),
    ]
    script = "\n".join(steps).replace(ADDRESS, f"127.0.0.1:{port}")
    variables = {
        "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
        "HOME": "/root",
        "DEBIAN_FRONTEND": "noninteractive",
    }
    done = system.run(["bash", "-c", script], environment=variables, timeout=SECONDS)
    assert "4 passed" in done.stdout, done.stdout[-20_000:] + done.stderr[-20_000:]
    shutil.rmtree(system.path)  # several GB; after a failure it stays, for a look
