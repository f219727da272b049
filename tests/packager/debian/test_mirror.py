"""Which mirror of Debian is read, and what is refused of it."""

import base64
import http.server
import os
import random
import re
import shutil
import subprocess
import threading
from contextlib import suppress
from itertools import pairwise
from urllib.parse import urlsplit

import pytest
from pymw.cli.main import main
from pymw_packager import cache, cli
from pymw_packager.debian import apt, choice, named_mirror, release_file, releases, versions
from pymw_packager.debian.mirror import Mirror
from pymw_packager.errors import FetchError, FormatError, NetworkError, NotOfferedError
from pymw_packager.files import sha256_of
from pymw_server.embedded.project import Project

from tests.packager.debian.small_mirror import SmallMirror, sequoia
from tests.support.require import require
from tests.support.soak import rounds

pytestmark = pytest.mark.slow


@pytest.fixture
def mirror(tmp_path, monkeypatch):
    """A served mirror, whose key PyMW takes for Debian's. Its server is also a proxy for it."""
    small = SmallMirror(tmp_path / "debian")
    (tmp_path / "trixie.asc").write_text(str(small.key.extract_certificate()))
    monkeypatch.setattr(releases, "KEYS", tmp_path)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.delenv(named_mirror.VARIABLE, raising=False)

    class Handler(http.server.SimpleHTTPRequestHandler):
        def do_GET(self):
            self.directory, self.path = str(tmp_path), urlsplit(self.path).path
            self.path = self.path.replace("+", "%20")  # as S3 does
            login = base64.b64decode(self.headers.get("Authorization", "").removeprefix("Basic "))
            if small.is_away or login.decode() != small.login:
                self.send_error(503 if small.is_away else 401)
            else:
                super().do_GET()

        def log_message(self, *_):
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        thread = threading.Thread(target=server.serve_forever, args=[0.02])
        thread.start()
        small.url = f"http://127.0.0.1:{server.server_port}/debian"
        yield small
        server.shutdown()
        thread.join()


@pytest.fixture
def security(mirror, tmp_path):
    """The security archive, beside the mirror."""
    small = SmallMirror(tmp_path / "debian-security", "trixie-security", "Debian-Security")
    (tmp_path / "trixie-security.asc").write_text(str(small.key.extract_certificate()))
    return small


def opened(mirror):
    return Mirror(mirror.url, releases.DEBIAN_13, "amd64", print)


def assert_fetches(source, mirror):
    assert [package.name for package in source.closure(["boinc-client"])] == ["boinc-client", "libc6"]
    (fetched,) = source.fetch(["libc6"])
    assert fetched.read_bytes() == max(mirror.folder.glob("pool/libc6_*")).read_bytes()


def damage(files):
    for file in files:
        content = bytearray(file.read_bytes())
        content[len(content) // 3] ^= 1
        file.write_bytes(content)


def an_hour_passes():
    for file in cache.root().glob("apt/*/InRelease"):
        os.utime(file, (0, 0))


@pytest.mark.parametrize("changed", ["InRelease", "Packages.xz", "all.deb"])
def test_both_commands_refuse_a_changed_file(changed, mirror, tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("PATH", str(tmp_path))
    damage(mirror.folder.rglob(f"*{changed}"))
    options = ["--debian-mirror", mirror.url, "--output", str(tmp_path / "made")]
    with Project.create(tmp_path / "lab", name="Lab", url="http://127.0.0.1:8080/pymw/") as project:
        assert main(["project", "join-script", str(project.folder), *options]) == 2
    assert f"{changed} is refused" in capsys.readouterr().err and not (tmp_path / "made").exists()
    assert cli.main(["--platform", "i686-pc-linux-gnu", "--python-version", "3.13", *options]) == 2
    assert f"{changed} is refused" in capsys.readouterr().err
    assert not list(tmp_path.rglob("version.xml")) and not list(cache.root().rglob("*.deb"))
    assert named_mirror.VARIABLE not in os.environ  # the option has ended with its command


def test_it_takes_only_a_recent_file_of_the_release_with_the_pinned_key(mirror):
    for change, reason in (
        ({"codename": "sid"}, "it is for sid, not for trixie"),
        ({"date": "Sat, 09 Aug 2025 10:00:00 UTC"}, "it dates from 2025-08-09"),
        ({"key": sequoia().Tsk.generate("tests")}, "it has no valid signature"),
    ):
        mirror.publish(**change)
        with pytest.raises(FetchError, match=f"InRelease is refused: {reason}"):
            opened(mirror)
    for content, reason in ((b"<html>Log in</html>", "no signature"), (bytes(2_000_001), "too large")):
        mirror.in_release.write_bytes(content)
        with pytest.raises(FetchError, match=reason):
            opened(mirror)


def test_a_url_with_only_the_host_gets_advice(mirror):
    mirror.url = mirror.url.removesuffix("/debian")
    with pytest.raises(FetchError, match=r"status 404.*contains dists and pool"):
        opened(mirror)


def test_no_change_of_in_release_changes_the_files_that_it_lists(mirror):
    signed, chance = mirror.in_release.read_bytes(), random.Random(1)
    listed = release_file.verified(signed, releases.DEBIAN_13, print)
    unsigned = b"SHA256:\n 00 1 main/binary-amd64/Packages\n"
    starts = [0, *(match.end() for match in re.finditer(b"\n", signed))]
    variants = [signed[:start] + unsigned + signed[start:] for start in starts]
    variants += [signed[:start] for start in starts]
    for _ in range(rounds(300, 20_000)):
        start = chance.randrange(len(signed))
        variants.append(signed[:start] + chance.randbytes(1) + signed[start + chance.randrange(3) :])
    for variant in variants:
        with suppress(FormatError):
            assert release_file.verified(variant, releases.DEBIAN_13, print) == listed


def test_the_cache_serves_while_the_mirror_is_away_unless_it_is_damaged(mirror):
    assert_fetches(opened(mirror), mirror)
    mirror.is_away = True
    an_hour_passes()
    assert_fetches(opened(mirror), mirror)
    damage([*cache.root().glob("apt/*/Packages"), *cache.root().rglob("*.deb")])
    with pytest.raises(NetworkError, match="status 503"):
        opened(mirror)
    mirror.is_away = False
    assert_fetches(opened(mirror), mirror)
    mirror.publish(version="2")
    an_hour_passes()
    assert_fetches(opened(mirror), mirror)


def test_the_variable_names_a_directory_or_a_url_whose_password_is_not_shown(mirror, monkeypatch):
    mirror.login = "ann:secret"
    for name in (str(mirror.folder), mirror.url.replace("//", "//ann:secret@") + "/\r"):
        cache.clear(cache.folder("debs").name)
        monkeypatch.setenv(named_mirror.VARIABLE, name)
        assert_fetches(choice.for_client("amd64", print), mirror)
    damage([mirror.in_release])
    with pytest.raises(FetchError, match=r"ann:\*\*\*@"):
        choice.for_client("arm64", print)


@pytest.mark.parametrize("name", ["", "localhost/debian", "ftp://localhost/", "http://[::1/debian"])
def test_serve_refuses_what_is_not_a_mirror_at_its_start(name, capsys):
    with pytest.raises(SystemExit):
        main(["project", "serve", "lab", "--debian-mirror", name])
    assert "neither a directory nor a URL" in capsys.readouterr().err


def test_a_unit_for_systemd_keeps_the_mirror(closed_url, tmp_path, monkeypatch, capsys):
    monkeypatch.setenv(named_mirror.VARIABLE, closed_url)
    with Project.create(tmp_path / "lab", name="Lab", url="http://127.0.0.1:8080/pymw/") as project:
        assert main(["project", "systemd", str(project.folder)]) == 0
    assert re.search(f"ExecStart=.*--debian-mirror.*{closed_url}", capsys.readouterr().out)


@pytest.fixture
def set_up_apt(tmp_path, monkeypatch):
    """A function that gives apt one source and no indexes, as in a container."""
    require(shutil.which("apt-get"), "apt")

    def set_up(url, settings="", suite="trixie"):
        (tmp_path / "apt.conf.d").mkdir()
        (tmp_path / "sources.list").write_text(f"deb [trusted=yes check-date=no] {url} {suite} main\n")
        (tmp_path / "config").write_text(f'Dir::Etc "{tmp_path}"; Dir::Cache "{tmp_path}";\n{settings}\n')
        monkeypatch.setenv("APT_CONFIG", str(tmp_path / "config"))

    return set_up


@pytest.mark.parametrize("way", ["proxy", "login", "login in the URL", "list", "disk"])
def test_apt_s_mirror_is_reached_as_apt_reaches_it(way, mirror, set_up_apt, closed_url, tmp_path):
    mirror.login = "ann:secret" if "login" in way else ""
    if way == "proxy":
        set_up_apt(f"{closed_url.rstrip('/')}/debian", f'Acquire::http::Proxy "{mirror.url}";')
    elif way == "login":
        (tmp_path / "auth.conf").write_text(f"machine {mirror.url} login ann password secret\n")
        set_up_apt(mirror.url)
    elif way == "list":
        (tmp_path / "mirrors").write_text(f"{mirror.url}-gone\tpriority:1\n{mirror.url}\tpriority:2\n")
        set_up_apt(f"mirror+file://{tmp_path}/mirrors")
    elif way == "disk":
        set_up_apt(mirror.folder.as_uri())
    else:
        set_up_apt(mirror.url.replace("//", "//ann:secret@"))
    source = choice.for_client("amd64", print)
    assert isinstance(source, Mirror)
    assert_fetches(source, mirror)


def test_apt_goes_first_for_a_python_that_it_has(mirror, set_up_apt):
    set_up_apt(mirror.url)
    assert isinstance(choice.for_python("3.13", "i386", pytest.fail), apt.Apt)


@pytest.mark.parametrize("label", ["Ubuntu", "Debian"])
def test_without_debian_13_among_its_sources_apt_gives_its_own_client(label, mirror, set_up_apt):
    mirror.in_release.write_text(mirror.in_release.read_text().replace("Debian", label))
    mirror.in_release.parent.rename(mirror.folder / "dists/other")
    set_up_apt(mirror.url, suite="other")
    said = []
    assert_fetches(choice.for_client("amd64", said.append), mirror)
    assert bool(re.search("instead of those of Debian trixie.*404", str(said))) == (label == "Debian")


@pytest.mark.parametrize("way", ["apt", "named"])
def test_the_newer_of_both_archives_packages_is_taken(way, mirror, security, set_up_apt, monkeypatch):
    security.publish(version="1+deb13u9")
    if way == "apt":
        security.folder = security.folder.rename(security.folder.with_name("debian-elsewhere"))
        set_up_apt(mirror.url)
        with mirror.folder.with_name("sources.list").open("a") as sources:
            sources.write(f"deb [trusted=yes check-date=no] {mirror.url}-elsewhere trixie-security main\n")
    else:
        monkeypatch.setenv(named_mirror.VARIABLE, mirror.url)
    assert_fetches(choice.for_client("amd64", pytest.fail), security)
    mirror.publish(version="1+deb13u10")
    an_hour_passes()
    assert_fetches(choice.for_client("amd64", pytest.fail), mirror)


@pytest.mark.parametrize("reason", ["status 404", "no valid signature", "nothing newer", "is known"])
def test_missing_security_updates_are_noted(reason, mirror, security, monkeypatch):
    if reason == "status 404":
        security.in_release.unlink()
    elif reason == "no valid signature":
        security.publish(version="2", key=mirror.key)
    elif reason == "nothing newer":
        security.publish(more="Valid-Until: Sat, 09 Aug 2025 10:00:00 UTC\n")
    else:
        mirror.folder.with_name("debian13").symlink_to(mirror.folder)
        mirror.url += "13"
    monkeypatch.setenv(named_mirror.VARIABLE, mirror.url)
    notes = []
    assert_fetches(choice.for_client("amd64", notes.append), mirror)
    assert re.search(f"lack the security updates since 2050-01-01, because .*{reason}", notes[0])


def test_versions_are_ordered_as_dpkg_does_it():
    require(shutil.which("dpkg"), "dpkg")
    chance = random.Random(1)

    def part():
        return "".join(chance.choices("0019.+~aZ", k=chance.randrange(1, 4)))

    def version():
        upstream = chance.choice(["0", "1", f"1{part()}"])
        return chance.choice(["", "", "0:", "1:"]) + upstream + f"-{part()}" * chance.randrange(3)

    ordered = sorted((version() for _ in range(rounds(200, 5000))), key=versions.sort_key)
    for older, newer in pairwise(ordered):
        relation = "eq" if versions.sort_key(older) == versions.sort_key(newer) else "lt"
        subprocess.run(["dpkg", "--compare-versions", older, relation, newer], check=True, timeout=60)


def test_an_index_is_requested_by_its_hash_and_else_by_its_name(mirror):
    mirror.publish(more="Acquire-By-Hash: yes\n")
    assert_fetches(opened(mirror), mirror)
    mirror.publish(version="2", more="Acquire-By-Hash: yes\n")
    index = mirror.in_release.parent / "main/binary-amd64/Packages.xz"
    os.renames(index, index.parent / "by-hash/SHA256" / sha256_of(index))
    an_hour_passes()
    assert_fetches(opened(mirror), mirror)


def test_a_release_that_has_left_the_mirror_gives_way_to_the_newest(mirror, security, monkeypatch):
    monkeypatch.setenv(named_mirror.VARIABLE, mirror.url)
    notes = []
    assert choice.for_python("3.11", "i386", notes.append).has("python3.13-minimal")
    assert re.search("does not offer Debian bookworm.*the distribution's archive", notes[0])


@pytest.mark.parametrize("gone", ["dists", "dists/trixie/main/binary-i386"])
def test_the_network_is_not_blamed_when_all_releases_have_left(gone, mirror, tmp_path, capsys):
    shutil.rmtree(mirror.folder / gone)
    options = ["--debian-mirror", mirror.url, "--output", str(tmp_path / "made"), "--json"]
    assert cli.main(["--platform", "i686-pc-linux-gnu", *options]) == 2
    printed = capsys.readouterr()
    assert "the distribution's archive" in printed.err and "network" not in printed.err
    assert '"can_pass": false' in printed.out


@pytest.mark.parametrize("has_indexes", [False, True])
def test_nor_is_it_when_apt_s_own_release_has_left(has_indexes, mirror, set_up_apt):
    set_up_apt(mirror.url)
    if has_indexes:
        apt.for_architecture("i386")
    shutil.rmtree(mirror.folder)
    with pytest.raises(NotOfferedError, match=r"the distribution's archive.* Correct apt's sources"):
        choice.for_python("3.13", "i386", print).fetch(["libc6"])
