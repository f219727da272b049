"""A stay reads the volunteer's preferences, proxy and URL as the client does, also on unusual computers."""

import contextlib
import errno
import random
import string
import time
from types import SimpleNamespace

import pytest
from pymw_worker.stay import connection, contact, project_url, proxies, settings
from pymw_worker.stay.project_url import ProjectUrl
from pymw_worker.stay.settings import Forbidden, Preferences, VolunteerSettings
from pymw_worker.system import durable
from pymw_worker.system.clock import Clock

from tests.support.soak import rounds

pytestmark = pytest.mark.usual

LAB = ProjectUrl("http://lab.example/")
HTTP_PROXY = (
    "<use_http_proxy/><http_server_name>127.0.0.1</http_server_name><http_server_port>1</http_server_port>"
)
WIFI_ONLY = "<network_wifi_only>1</network_wifi_only>"


@pytest.fixture(autouse=True)
def without_proxy_variables(monkeypatch):
    for name in ("http_proxy", "https_proxy", "all_proxy", "no_proxy"):
        monkeypatch.delenv(name, raising=False)
        monkeypatch.delenv(name.upper(), raising=False)


def init_data(preferences="", proxy="", before="", system="Linux Debian"):
    proxy = proxy and f"<proxy_info>{proxy}</proxy_info>"
    computer = f"<host_info><os_name>{system}</os_name></host_info>"
    return f"{before}{computer}\n{proxy}<global_preferences>{preferences}</global_preferences>".encode()


def hours(start, end):
    return f"<net_start_hour>{start:.2f}</net_start_hour><net_end_hour>{end:.2f}</net_end_hour>"


def hide_files(monkeypatch):
    """Refuse the client's files, as when tasks run under a separate user."""

    def refuse(path, *_):
        raise PermissionError(errno.EACCES, "Permission denied", path)

    monkeypatch.setattr(durable, "read_bytes", refuse)


def volunteer_settings(home, preferences="", state="", url="http://lab.example/"):
    (home / "slots" / "0").mkdir(parents=True)
    directory = project_url._directory_of(url[:-1])
    (home / f"account_{directory}.xml").write_text(f"<account><master_url>{url}</master_url>")
    project = f"\n<project>\n<master_url>{url}</master_url>\n</project>\n"
    (home / "client_state.xml").write_text(f"<client_state>{project}{state}</client_state>")
    invitation = SimpleNamespace(project=directory, init_data=init_data(preferences), stated_url=url)
    return VolunteerSettings(str(home / "slots" / "0"), invitation, Clock())


@pytest.mark.parametrize(
    ("data", "reason"),
    [
        (init_data("<max_bytes_sec_down>1.000000</max_bytes_sec_down>"), "limited"),
        (init_data(WIFI_ONLY, system="Android"), "limited"),
        (init_data(proxy="<use_socks_proxy/>"), "not for HTTP"),
        (init_data(proxy="<autodetect_server_name>7</autodetect_server_name>"), "not for HTTP"),
        (init_data(proxy=HTTP_PROXY + "<use_http_auth/>"), "password"),
        # The project's preferences are the server's text.
        (init_data(before=f"</host_info><proxy_info>{HTTP_PROXY}</proxy_info>"), "cannot be read"),
        (
            init_data("<max_bytes_sec_up>0</max_bytes_sec_up><max_bytes_sec_up>9</max_bytes_sec_up>"),
            "cannot be read",
        ),
    ],
)
def test_preferences_that_rule_a_stay_out(data, reason):
    with pytest.raises(Forbidden, match=reason):
        Preferences(data, LAB)


def test_preferences_that_allow_a_stay():
    assert Preferences(init_data(WIFI_ONLY), LAB).proxy is None  # as after any web site has sent preferences
    unused = "<http_server_name></http_server_name><http_server_port>80</http_server_port>"  # as 7.20 writes
    assert Preferences(init_data(proxy=unused), LAB).proxy is None
    exempt = "<use_socks_proxy/><no_proxy>other.example, http://lab.example:80/</no_proxy>"
    assert Preferences(init_data(proxy=exempt), LAB).proxy is None
    forged = f"<source_project><proxy_info>{HTTP_PROXY}</proxy_info></source_project>"
    assert Preferences(init_data(forged), LAB).proxy is None
    throttled = "<cpu_usage_limit>5.000000</cpu_usage_limit><niu_cpu_usage_limit>-1.0</niu_cpu_usage_limit>"
    assert Preferences(init_data(throttled), LAB).throttled_for == 22


def test_any_preferences_are_read_or_refused():
    chance = random.Random(76)
    day = f"<day_prefs><day_of_week>1</day_of_week>{hours(1, 2)}</day_prefs>"
    whole = init_data(
        f"<cpu_usage_limit>50.0</cpu_usage_limit>{hours(8, 18)}{day}", HTTP_PROXY + "<no_proxy>a,b</no_proxy>"
    )
    pieces = [b"", b"<", b">", b"-", b"nan", b"1e999", b"\xff", b"</host_info>", b"0", b"\n", b"9" * 400]
    for _ in range(rounds(1000, 50_000)):
        start = chance.randrange(len(whole))
        data = whole[:start] + chance.choice(pieces) + whole[start + chance.randrange(6) :]
        with contextlib.suppress(Forbidden):
            preferences = Preferences(data, LAB)
            assert 0 <= preferences.throttled_for <= 102
            assert preferences.transfer_hours.include(time.gmtime(0)) in (True, False)


@pytest.mark.parametrize(
    ("url", "variables", "proxy"),
    [
        ("http://lab.example/", {"http_proxy": "http://cache:3128/"}, ("cache", 3128)),
        ("http://lab.example/", {"http_proxy": "cache"}, ("cache", 1080)),
        ("http://lab.example/", {"https_proxy": "cache:1"}, None),
        ("https://lab.example/", {"http_proxy": "cache:1"}, None),
        ("https://lab.example/", {"HTTPS_PROXY": "cache:1", "all_proxy": "other:2"}, ("cache", 1)),
        ("https://lab.example/", {"https_proxy": "", "ALL_PROXY": "other:2"}, ("other", 2)),
        ("http://lab.example/", {"http_proxy": "cache:1", "no_proxy": "localhost, .Example"}, None),
        ("http://lab.example/", {"http_proxy": "socks5://cache", "NO_PROXY": "*"}, None),
        ("http://lab.example/", {"http_proxy": "cache:1", "no_proxy": "b.example"}, ("cache", 1)),
        ("http://10.0.0.1/", {"http_proxy": "cache:1", "no_proxy": "0.1"}, ("cache", 1)),
        ("http://lab.example/", {"all_proxy": "socks5h://cache:1"}, "not for HTTP"),
        ("http://lab.example/", {"http_proxy": "https://cache:1"}, "not for HTTP"),
        ("http://lab.example/", {"http_proxy": "http://anna:madeup@cache:1"}, "password"),
    ],
)
def test_a_proxy_in_the_client_s_environment_counts(url, variables, proxy):
    if isinstance(proxy, str):
        with pytest.raises(Forbidden, match=proxy):
            proxies.of_client("", ProjectUrl(url), variables)
    else:
        assert proxies.of_client("", ProjectUrl(url), variables) == proxy


def test_the_client_s_own_proxy_comes_before_that_of_its_environment(monkeypatch):
    monkeypatch.setenv("http_proxy", "cache:3128")
    assert Preferences(init_data(), LAB).proxy == ("cache", 3128)
    assert Preferences(init_data(proxy=HTTP_PROXY), LAB).proxy == ("127.0.0.1", 1)


@pytest.mark.parametrize("proxy", [HTTP_PROXY, "<use_socks_proxy/>"])
def test_no_proxy_also_exempts_from_a_proxy_that_the_client_has_chosen(monkeypatch, proxy):
    monkeypatch.setenv("no_proxy", "localhost,lab.example")  # the client has read HTTP_PROXY or SOCKS_SERVER
    assert Preferences(init_data(proxy=proxy), LAB).proxy is None


def test_nothing_is_sent_if_windows_has_detected_a_proxy(tmp_path, project, monkeypatch):
    monkeypatch.setattr(proxies, "is_detected", lambda _: True)
    link = connection.Connection(volunteer_settings(tmp_path, url=project.url))
    with pytest.raises(connection.Broken, match="Windows has detected"):
        link._connect()


@pytest.mark.parametrize(
    ("preferences", "mode", "is_allowed"),
    [
        (hours(0, 0), 2, True),
        (hours(8, 18), 2, True),
        (hours(18, 8), 2, False),
        (hours(10, 2), 2, True),
        (hours(24, 0), 2, False),
        (hours(13, 18), 2, False),
        (hours(13, 18), 1, True),
        (hours(0, 24), 3, False),
        (hours(8, 18) + f"<day_prefs><day_of_week>0</day_of_week>{hours(1, 2)}</day_prefs>", 2, False),
        (hours(8, 18) + f"<day_prefs><day_of_week>6</day_of_week>{hours(1, 2)}</day_prefs>", 2, True),
        (hours(1, 2) + "<day_prefs><day_of_week>0</day_of_week></day_prefs>", 2, False),
    ],
)
def test_transfers_follow_the_volunteer_s_hours_and_mode(
    tmp_path, monkeypatch, preferences, mode, is_allowed
):
    sunday_noon = time.strptime("2026-12-27 12", "%Y-%m-%d %H")
    monkeypatch.setattr(settings, "time", SimpleNamespace(localtime=lambda: sunday_noon))
    state = f"<user_network_request>{mode}</user_network_request>"
    assert volunteer_settings(tmp_path, preferences, state).allows_transfers() == is_allowed


def task(state, more=""):
    return f"<result>\n    <name>a</name>\n    <state>{state}</state>\n{more}</result>\n"


FOR_CARD = "    <plan_class>opencl</plan_class>\n"
CARD_VERSION = f"<app_version>\n{FOR_CARD}    <coproc>\n    </coproc>\n</app_version>\n"


@pytest.mark.parametrize(
    ("flags", "tasks", "has_work"),
    [
        ("", "", False),
        ("", task(1), True),
        ("<dont_request_more_work/>", task(5) + task(2), True),
        ("", task(5, "<stderr_out><state>2</state></stderr_out>\n"), False),
        ("<suspended_via_gui/>", task(2), False),
        ("", task(2, "<suspended_via_gui/>\n"), False),
        ("", CARD_VERSION + task(2, FOR_CARD), False),
        ("", CARD_VERSION + task(2), True),
    ],
)
def test_another_project_wants_the_processor_if_it_has_a_task_for_it(tmp_path, flags, tasks, has_work):
    other = f"<project>\n<master_url>http://other.example/</master_url>\n{flags}\n</project>\n{tasks}"
    assert volunteer_settings(tmp_path, state=task(2) + other).others_have_work == has_work


@pytest.mark.parametrize(("is_hidden", "obstacle"), [(False, ""), (True, "the network is suspended")])
def test_with_hidden_files_a_suspended_network_stays_suspended(monkeypatch, is_hidden, obstacle):
    known = SimpleNamespace(is_state_hidden=is_hidden, refresh=lambda: None, allows_transfers=lambda: True)
    monkeypatch.setattr(contact, "VolunteerSettings", lambda *_: known)
    client = SimpleNamespace(has_network=False)
    link = contact.Contact("slot", SimpleNamespace(secret=""), client, Clock())
    assert link.obstacle() == "the network is suspended"
    client.has_network = True  # as after Update, although the mode may still be "never"
    assert link.obstacle() == obstacle


@pytest.mark.parametrize(
    ("account", "url"),
    [
        ("<master_url>https://lab.example:8/p/</master_url>", "https://lab.example:8/p/"),
        ("<master_url> http://lab.example:8/p </master_url>", "http://lab.example:8/p/"),
        (
            "<master_url>http://other.example/</master_url><master_url>http://lab.example:8/p/</master_url>",
            "",
        ),
        ("<master_url>ftp://lab.example:8/p/</master_url>", ""),
    ],
)
def test_the_url_is_the_one_that_the_volunteer_has_attached_to(tmp_path, account, url):
    (tmp_path / "account_lab.example_8_p.xml").write_text(f"<account>\n{account}\n</account>\n")
    with contextlib.nullcontext() if url else pytest.raises(Forbidden):
        assert project_url.find(str(tmp_path), "lab.example_8_p", "https://lab.example/8/p/").url == url


def test_a_stated_url_does_not_count_for_a_project_that_is_not_attached(tmp_path):
    with pytest.raises(Forbidden, match="cannot be read"):
        project_url.find(str(tmp_path), "lab.example", "https://lab.example/")


@pytest.mark.parametrize(
    ("attached", "stated", "is_taken"),
    [
        ("https://lab.example/", None, True),
        ("https://lab.example:8443/my_lab/Spring-27/", None, True),
        ("http://192.168.1.7:8080/pymw/", None, True),
        ("https://lab.example/pymw/", "https://other.example/pymw/", False),
        ("https://lab.example/pymw/", "", False),
        ("https://lab.example/pymw/", "https://lab.example_pymw/", False),
        ("https://lab.example/pymw/", "https://lab.example@pymw/", False),
        ("https://a.example@b.example/", "https://a.example/b.example/", False),
        ("https://a.example_b.example/", "https://a.example/b.example/", False),
        ("https://a.example@3221225985/", "https://a.example/3221225985/", False),
        ("https://a.example@0xc0000201/", "https://a.example/0xc0000201/", False),
        ("https://a.example@[2001:db8::1]/", "https://a.example/_2001_db8__1_/", False),
        ("https://a.example@b%2Eexample/", "https://a.example/b/2Eexample/", False),
        ("https://a.example@b%EF%BD%A1example/", "https://a.example/b/EF/BD/A1example/", False),
    ],
)
def test_with_hidden_files_a_url_counts_if_the_directory_s_name_proves_its_host(
    monkeypatch, attached, stated, is_taken
):
    hide_files(monkeypatch)
    stated = attached if stated is None else stated
    with contextlib.nullcontext() if is_taken else pytest.raises(Forbidden, match="tasks cannot read"):
        assert project_url.find("home", project_url._directory_of(attached[:-1]), stated).url == stated


def test_no_other_attached_host_on_the_internet_has_the_directory_of_a_url_that_counts(monkeypatch):
    hide_files(monkeypatch)
    chance, taken = random.Random(89), 0
    words = ["a.example", "b.example", "lab", "8080", "b", "example", "2E", "0x7f000001"]
    for _ in range(rounds(3000, 100_000)):
        parts = ["a.example", *chance.choices(words, k=chance.randrange(4))]
        attached, stated = (
            "https://" + "".join(part + chance.choice("///:@_%") for part in parts)[:-1] + "/" for _ in "12"
        )
        with contextlib.suppress(Forbidden):
            host = project_url.find("home", project_url._directory_of(attached[:-1]), stated).host
            real_host = attached[8:].partition("/")[0].rpartition("@")[2].partition(":")[0]
            last_label = real_host.replace("%2E", ".").rpartition(".")[2]
            has_no_domain = last_label == real_host or not last_label.isalpha()
            assert real_host == host or (has_no_domain and real_host != "0x7f000001")
            taken += 1
    assert taken > 500


def test_a_url_comes_through_its_logical_name():
    chance = random.Random(89)
    for _ in range(300):
        url = "".join(chance.choices(string.printable, k=chance.randrange(30)))
        name = project_url.logical_name(url)
        assert not set(name) - set(string.ascii_letters + string.digits + "._-")
        assert project_url.stated_in(["pymw_bundle", name]) == url
    assert project_url.logical_name("https://lab.example/" + "long/" * 20) is None


def test_with_hidden_files_plain_http_needs_a_private_address(tmp_path, project, monkeypatch):
    hide_files(monkeypatch)
    hidden = volunteer_settings(tmp_path, url=project.url)
    assert (hidden.wants_tasks, hidden.others_have_work, hidden.is_state_hidden) == (True, False, True)
    link = connection.Connection(hidden)
    link._connect()
    link._http.close()
    # The scripted project stands in for the proxy, so nothing is looked up or sent to the other host.
    monkeypatch.setenv("http_proxy", f"127.0.0.1:{project.port}")
    public = connection.Connection(volunteer_settings(tmp_path / "other", url="http://lab.example/"))
    with pytest.raises(connection.Broken, match="does not use HTTPS"):
        public._connect()
    assert [connection._is_private(each) for each in ("10.1.2.3", "fe80::1%eth0", "9.9.9.9")] == [1, 1, 0]
