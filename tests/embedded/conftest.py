"""A project with a server and clients, all of which end with the test."""

import datetime
import ipaddress
import itertools
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import httpx
import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from pymw.boinc.protocol.jobs import Input, Workunit
from pymw_packager import task_keys
from pymw_server.embedded.http import serve
from pymw_server.embedded.http.serve import Listening
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.volunteer import Volunteer

from tests.embedded import filled
from tests.embedded.fake_volunteer import FakeVolunteer
from tests.embedded.loaded_once import loaded_once
from tests.embedded.server import Server, reserved_port
from tests.embedded.site import Site
from tests.support.packages import Packages
from tests.support.same_content import handled_once
from tests.support.waiting import PATIENCE


@dataclass
class Lab:
    """A project with an application for this machine, its server, and real clients.

    url: the address for clients, which may be a proxy's.
    """

    project: Project
    server: Server
    folder: Path
    clients: list[Volunteer] = field(default_factory=list)

    def add_client(
        self, ncpus: int = 1, folder: Path | None = None, prefix: Sequence[str] = (), gpus: bool = False
    ) -> Volunteer:
        """Start a client that attaches with the key for volunteers. The arguments are Volunteer's."""
        folder = folder or self.folder / f"client{len(self.clients)}"
        client = Volunteer(
            folder, self.project.settings.url, self.project.volunteer_key(), ncpus, prefix, gpus
        )
        self.clients.append(client)
        client.start()
        return client

    @contextmanager
    def holding(self) -> Iterator[None]:
        """In this block, the tasks of tasks.py that wait to be released don't end, unless they are guests."""
        hold = self.folder / "hold"
        hold.touch()
        try:
            yield
        finally:
            hold.unlink()

    @contextmanager
    def explaining(self) -> Iterator[None]:
        """If this block fails, print what the server and the clients say."""
        try:
            yield
        except BaseException:
            print(self.tell())
            raise

    def tell(self) -> str:
        """The logs of the server and the clients."""
        return "\n".join(
            [self.server.log.read_text()[-3000:], *(client.log()[-6000:] for client in self.clients)]
        )


@pytest.fixture(scope="module", autouse=True)
def same_app_versions() -> Iterator[None]:
    """Hundreds of projects get the same app version and the same pages."""
    with handled_once(), loaded_once():
        yield


@pytest.fixture
def project(tmp_path: Path) -> Iterator[Project]:
    """A project without a server and without applications, which anyone can join."""
    with Project.create(
        tmp_path / "lab", name="Lab", url="http://127.0.0.1:8080/pymw/", unsigned=True, create_accounts=True
    ) as created:
        yield created


@contextmanager
def opened(
    folder: Path,
    packages: Packages,
    url_port: int = 0,
    signed: bool = False,
    version: Path | None = None,
    **settings: Any,
) -> Iterator[Lab]:
    """Yield a lab, and stop its server and clients afterwards.

    url_port: if clients reach the server through another. signed: whether volunteers run only signed tasks.
    version: an app version; the default is one for this machine without a Python.
    settings: more of Settings. A test that turns a feature off says why.
    """
    settings = {"next_rpc_delay": 2, **settings}  # otherwise each test would wait for idle clients
    with ExitStack() as stack:
        port = stack.enter_context(reserved_port())
        url = f"http://127.0.0.1:{url_port or port}/pymw/"
        created = stack.enter_context(
            Project.create(folder / "lab", name="Lab", url=url, unsigned=not signed, **settings)
        )
        trust = (
            (task_keys.read_public(Layout(created.folder).task_key.with_suffix(".pub")),) if signed else ()
        )
        created.add_version(version or packages.get("x86_64-pc-linux-gnu", "none", trust=trust))
        lab = Lab(created, Server(created.folder, port), folder)
        try:
            lab.server.start()
            yield lab
        finally:
            with ExitStack() as ending:  # each is ended, even if others fail to end
                ending.callback(lab.server.kill)
                for client in lab.clients:
                    ending.callback(client.stop, 10)


@pytest.fixture(scope="module")
def shared_lab(
    boinc_client: None, packages: Packages, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Lab]:
    """A lab with two clients that several tests use, one after the other."""
    with opened(tmp_path_factory.mktemp("shared"), packages) as lab:
        lab.add_client()
        lab.add_client()
        yield lab


@pytest.fixture
def lab(boinc_client: None, packages: Packages, tmp_path: Path) -> Iterator[Lab]:
    """A lab without clients for one test."""
    with opened(tmp_path, packages) as created:
        yield created


@pytest.fixture
def make_lab(boinc_client: None, packages: Packages, tmp_path: Path) -> Callable[..., object]:
    """Makes a lab whose clients go through another port."""
    return lambda url_port: opened(tmp_path, packages, url_port)


@contextmanager
def served(project: Project, certificate: Path | None = None, key: Path | None = None) -> Iterator[int]:
    """Serve a project in a thread, and yield its port."""
    listening = Listening("127.0.0.1", 0, certificate, key)
    server = serve.make(Layout(project.folder), project.settings, listening)
    with serve.bound(listening) as listener:
        thread = threading.Thread(target=server.run, args=([listener],))
        thread.start()
        try:
            yield listener.getsockname()[1]
        finally:
            server.should_exit = True
            thread.join(serve.STOP_SECONDS + 2 * PATIENCE)
    assert not thread.is_alive(), "the server has not ended"


@pytest.fixture
def http(project: Project, packages: Packages) -> Iterator[httpx.Client]:
    """An HTTP client for the server of `project` in a thread, with an application for 64-bit Linux."""
    project.add_version(packages.get("x86_64-pc-linux-gnu", "none"))
    options = {"timeout": 30, "trust_env": False, "verify": False}  # plain HTTP need not load certificates
    with (
        served(project) as port,
        httpx.Client(base_url=f"http://127.0.0.1:{port}", **options) as client,
    ):
        yield client


@pytest.fixture
def running(project: Project) -> Iterator[None]:
    """Hold the server's lock, which the fixtures' servers in threads don't take."""
    with serve.only_server(Layout(project.folder)):
        yield


@pytest.fixture
def new_client(project: Project, http: httpx.Client) -> Callable[..., FakeVolunteer]:
    """Creates simulated clients, each with its own identity."""
    count = itertools.count()
    return lambda **options: FakeVolunteer(http, project.volunteer_key(), f"{next(count):032x}", **options)


@pytest.fixture
def submit(project: Project) -> Callable[..., Workunit]:
    """Submits a workunit of this name, with its run time, so that a client gets many at once."""
    inputs = (Input(project.stage(b"code", "bundle"), "pymw_bundle", sticky=True),)

    def one(name: str = "wu", **about: object) -> Workunit:
        about = {"rsc_fpops_est": 1e10, **about}
        workunit = Workunit(name=name, inputs=inputs, **about)  # type: ignore[arg-type]
        project.submit([workunit])
        return workunit

    return one


@pytest.fixture
def certificate(tmp_path: Path) -> tuple[Path, Path]:
    """A certificate for 127.0.0.1, and its key."""
    return make_certificate(tmp_path)


def make_certificate(folder: Path, age: float = 86_400, left: float = 86_400) -> tuple[Path, Path]:
    """Make a certificate for 127.0.0.1, and its key, in place of those that the folder has.

    age, left: the seconds since its beginning, and until its end.
    """
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "lab")])
    now = datetime.datetime.now(datetime.UTC)
    address = x509.SubjectAlternativeName([x509.IPAddress(ipaddress.ip_address("127.0.0.1"))])
    certificate = (
        x509.CertificateBuilder(name, name, key.public_key(), x509.random_serial_number())
        .not_valid_before(now - datetime.timedelta(seconds=age))
        .not_valid_after(now + datetime.timedelta(seconds=left))
        .add_extension(address, critical=False)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .sign(key, hashes.SHA256())
    )
    pem = serialization.Encoding.PEM
    (folder / "chain.pem").write_bytes(certificate.public_bytes(pem))
    secret = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    (folder / "key.pem").write_bytes(secret)
    return folder / "chain.pem", folder / "key.pem"


@pytest.fixture
def site(project: Project) -> Iterator[Site]:
    """The pages of a project in which nothing has happened."""
    created = Site(project)
    yield created
    created.close()


@pytest.fixture
def full(project: Project, site: Site) -> Site:
    """The pages of a project in which much has happened."""
    filled.fill(project)
    return site
