"""Accounts: made and found as clients do it."""

import hashlib

import httpx
import pytest
from pymw_server.embedded.http import app
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import accounts

from tests.embedded.books import rows
from tests.embedded.fake_volunteer import FakeVolunteer, Reply

PASSWORD = hashlib.md5(b"secretv@example.org", usedforsecurity=False).hexdigest()
WRONG = hashlib.md5(b"other", usedforsecurity=False).hexdigest()


@pytest.fixture(autouse=True)
def no_wait(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(app, "WRONG_PASSWORD_SECONDS", 0.0)


def call(http: httpx.Client, page: str, **fields: str) -> Reply:
    answer = http.get(f"/pymw/{page}_account.php", params=fields)
    assert answer.status_code == 200
    return Reply(answer.text)


def create(http: httpx.Client, password: str = PASSWORD, email: str = "v@example.org") -> Reply:
    return call(http, "create", email_addr=email, passwd_hash=password, user_name="V & <co>")


@pytest.mark.usual
def test_an_account_is_made_once_and_found_again(http: httpx.Client) -> None:
    key = create(http).value("authenticator")
    assert len(key) == 32
    assert create(http).value("authenticator") == key
    reply = call(http, "lookup", email_addr="V@Example.org", passwd_hash=PASSWORD)
    assert reply.value("authenticator") == key
    assert "<success/>" in call(http, "lookup", email_addr="v@example.org").text


@pytest.mark.parametrize(
    ("page", "email", "password", "number"),
    [
        ("lookup", "nobody@example.org", PASSWORD, "-136"),
        ("lookup", "owner", PASSWORD, "-136"),
        ("lookup", "v@example.org", WRONG, "-206"),
        ("create", "v@example.org", WRONG, "-137"),
        ("create", "no address", PASSWORD, "-205"),
        ("create", "owner", PASSWORD, "-205"),
        ("create", "w@example.org", "short", "-206"),
        ("create", "", "", "-205"),
    ],
)
def test_invalid_requests_get_the_protocol_s_errors(
    http: httpx.Client, page: str, email: str, password: str, number: str
) -> None:
    create(http)
    assert call(http, page, email_addr=email, passwd_hash=password).value("error_num") == number


def test_only_a_key_and_its_weak_form_attach(project: Project, http: httpx.Client) -> None:
    key = create(http).value("authenticator")
    client = FakeVolunteer(http, key, "c0")
    reply = client.ask(0)
    assert (reply.value("hostid"), reply.value("user_name")) == ("1", "V &amp; &lt;co&gt;")
    with project._reading() as db:
        password = db.execute("SELECT password FROM account WHERE id = 3").fetchone()[0]
    weak = hashlib.md5((key + password).encode(), usedforsecurity=False).hexdigest()
    for cpid, (is_valid, text) in enumerate([(True, f"3_{weak}"), (False, f"2_{weak}"), (False, f"3_{key}")]):
        reply = FakeVolunteer(http, text, f"d{cpid}").ask(0)
        assert (reply.value("hostid") != "") == is_valid


def test_accounts_can_be_closed(tmp_path: object, project: Project, http: httpx.Client) -> None:
    object.__setattr__(project.settings, "create_accounts", False)
    assert create(http).value("error_num") == "-208"
    assert "account_creation_disabled" in http.get("/pymw/get_project_config.php").text


def test_only_the_volunteers_key_works_as_a_password(project: Project, http: httpx.Client) -> None:
    def log_in(password: str) -> str:
        typed = hashlib.md5(f"{password}ada@example.org".encode(), usedforsecurity=False).hexdigest()
        return call(http, "lookup", email_addr="Ada@example.org", passwd_hash=typed).value("authenticator")

    object.__setattr__(project.settings, "create_accounts", False)
    assert log_in(project.volunteer_key()) == project.volunteer_key()
    assert [log_in(other) for other in (project.owner_key(), project.volunteer_key()[:-1], "")] == [""] * 3


def test_only_the_whole_key_of_a_volunteer_s_own_account_renames_it(
    project: Project, http: httpx.Client
) -> None:
    key = create(http).value("authenticator")
    with project._reading() as db:
        identity, password = db.execute("SELECT id, password FROM account WHERE password != ''").fetchone()
    weak = accounts._weak(identity, key, password)
    for number, each in enumerate((key, weak, project.volunteer_key(), project.owner_key(), "")):
        reply = http.get("/pymw/am_set_info.php", params={"account_key": each, "name": f"name {number}"})
        assert ("<success/>" in reply.text) == (each == key)
    assert rows(project, "SELECT name FROM account ORDER BY id") == [("owner",), ("volunteers",), ("name 0",)]
