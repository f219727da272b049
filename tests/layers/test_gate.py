"""The one gate for files that leave: PyMW's keys never pass, and other secrets only if they are listed."""

import io
import random
import shutil
import tarfile
from pathlib import Path

import pytest
from pathspec import GitIgnoreSpec
from pymw.errors import ArgumentError
from pymw.files import data_files, publishing
from pymw.programs import code_bundle
from pymw.tasks import task_keys
from pymw.tasks.options import Options
from pymw_packager import private_files
from pymw_packager.private_files import IGNORED, OWN_KEY, SECRET, own_keys
from pymw_packager.warn_once import WarnOnce
from pymw_server.protocol import code_signing
from pymw_worker.formats import bundle

from tests.support.soak import rounds
from tests.support.waiting import wait_for

pytestmark = pytest.mark.moderate

OWNER_KEY = "5d1c0e7a9b3f42688e21c4d7f0a6b953"
RANDOM = "Zx81kQp0Lm47TbVc92RdWe63YhGf50JsAn2U"  # made up, as all tokens here


def write(name, content):
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    Path(name).write_bytes(content.encode() if isinstance(content, str) else content)
    return Path(name)


def reason(name, is_listed=False):
    return private_files.reason_to_keep(name, Path(name), is_listed)


def published(files):
    code = publishing.filtered(code_bundle.pickled(abs, files=files), Options(files=files), WarnOnce())
    assert [file.name for file in code.large] == list(bundle.read(code.data).large())
    return sorted(bundle.read(code.data).inputs())


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(own_keys, "_texts", set())


@pytest.fixture
def project():
    key = code_signing.generate()
    write("lab/pymw_project.toml", "")
    write("lab/keys/code_sign_private", key.text())
    write("lab/keys/code_sign_public", key.public.text())
    write("lab/keys/owner_key", OWNER_KEY)
    task_keys.create(Path("lab/keys/task.pem"))


def test_own_keys_stay_however_they_are_named(project):
    Path("link").symlink_to("lab/keys/owner_key")
    shutil.copy("lab/keys/task.pem", "notes.txt")
    write("config.yaml", f"who: {OWNER_KEY}\n")
    write("stock/signing", code_signing.generate().text())
    with tarfile.open("backup.tar", "w") as archive:
        archive.add(write("filler", bytes(3 << 20)))
        archive.add("lab/keys/owner_key")
    for name in ("lab/keys/owner_key", "link", "notes.txt", "config.yaml", "stock/signing", "backup.tar"):
        assert reason(name, is_listed=True) == OWN_KEY, name
    assert published(["lab/keys", "lab/keys/task.pem"]) == ["keys/code_sign_public", "keys/task.pub"]
    with pytest.raises(ArgumentError, match="one of PyMW's keys"):
        publishing.refuse_own_keys(f"...{OWNER_KEY}...".encode(), "the arguments")


def test_copies_of_an_unknown_project_s_keys_stay(project):
    Path("lab/keys").rename("backup")
    assert reason("backup/owner_key", is_listed=True) == OWN_KEY
    assert reason(str(write("data/note.txt", f"{OWNER_KEY}\n"))) == SECRET
    assert reason(str(write("a.yaml", f"owner_key: {OWNER_KEY}"))) == SECRET
    assert reason(str(write("a.xml", f"<authenticator>{OWNER_KEY}</authenticator>"))) == SECRET
    assert reason(str(write("data/a.nc.md5", OWNER_KEY))) == ""


def test_a_directory_is_not_a_project_s_by_its_name():
    assert reason(str(write("piano/keys/owner_key", "C major"))) == ""


def test_a_key_is_found_across_the_pieces_in_which_a_file_is_read(project):
    content = bytes((1 << 20) - 9) + OWNER_KEY.encode()
    assert private_files.reason_by_content("a.bin", io.BytesIO(content)) == OWN_KEY


def test_large_files_pass_the_same_gate(monkeypatch):
    monkeypatch.setattr(data_files, "LARGE", 4)
    for name in ("tools/.git/objects/a.pack", "tools/model.bin", "tools/.env"):
        write(name, "large")
    assert published(["tools"]) == ["tools/model.bin"]
    assert published(["tools", "tools/.env"]) == [".env", "tools/.env", "tools/model.bin"]


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("config.yaml", f"model: big\nhub:\n  token: {RANDOM}\n"),
        ("config.yaml", "db:\n  password: hunter2  # ours\n"),
        ("config.yaml", f"api_key: {RANDOM}\n".encode("utf-16")),
        ("kaggle.json", '{"username": "a", "key": "0"}'),
        (".Renviron", "A=1"),
        ("run.sh", f"export GITHUB_PAT={RANDOM}"),
        ("setup.R", f'access_token <- "{RANDOM}"'),
        ("a.json", f'{{"n": 1, "client_secret": "{RANDOM}"}}'),
        ("a.toml", 'url = "postgresql://lab:hunter2@db.example/x"'),
        ("a.xml", "<db_passwd>hunter2</db_passwd>"),
        ("a.ipynb", "x" * 100_000 + f" login('hf_{RANDOM[:34]}')"),
        ("b.ipynb", "x" * 100_000 + f'\n"client = Client(api_key=\\"{RANDOM}\\")"'),
        ("a.log", "step\n" * 500_000 + f"ghp_{RANDOM}"),
        ("b.log", ("step\n" * 200_000 + f"+ AWS_SECRET_ACCESS_KEY={RANDOM}").encode("utf-16")),
        ("fetch.R", 'con <- dbConnect(MySQL(), user="lab", password="hunter2")'),
        ("odbc.txt", "DRIVER=x;UID=lab;PWD=hunter2;"),
        ("fetch.sh", f"download --token={RANDOM}"),
        ("hosts", "machine data.example\n  login lab\n  password hunter2\n"),
        ("account", f"url: https://data.example/api\nkey: {RANDOM}\n"),
        ("a.py", f"LOGIN = 'ghp_{RANDOM}'"),
    ],
    ids=lambda value: value[:12] if isinstance(value, str) else "",
)
def test_secrets_are_known_by_their_contents_and_pass_only_if_listed(name, content):
    write(name, content)
    assert (reason(name), reason(name, is_listed=True)) == (SECRET, "")


@pytest.mark.parametrize(
    "content",
    [
        '{"bos_token": "<|endoftext|>", "password": 2046, "token": "antidisestablishment"}',
        "password: ${DB_PASSWORD}\napi_key: YOUR_KEY_12345678\ntoken: runs/2024/vocab.json\nkey: a_01",
        "password: he said, and the door opened",
        pytest.param(f'{{"token": "{RANDOM}", "key": "{RANDOM}", "url": "a"}}\n' * 20_000, id="records"),
        "connect(user, password=typed); connect(password=Sys.getenv('A'), api_key=load_key())",
        ">protein\nMKAKIAGLLDEKRTVNPQSW\n",
        "url: https://example.org:8080/a@b\nmax_token: 100000000000",
    ],
)
def test_data_is_not_taken_for_a_secret(content):
    assert reason(str(write("a.txt", content))) == ""


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_pymwignore_keeps_files_even_if_they_are_listed(encoding):
    write(".pymwignore", "# é\r\n*.sav\r\nnotes/\r\n!keep.sav\r\ndata/raw\r\n!\r\n".encode(encoding))
    write("data/.pymwignore", "/own.csv")
    kept = ["a.SAV", "data/notes/a.txt", "data/raw/a.csv", "data/own.csv"]
    sent = ["keep.sav", "own.csv", "data/b.csv"]
    for name in kept + sent:
        write(name, "1")
    Path("harmless").symlink_to("a.SAV")
    assert [reason(name, is_listed=True) for name in [*kept, "harmless", *sent]] == [IGNORED] * 5 + [""] * 3
    assert private_files.reason_by_place("package/b.sav", Path("../elsewhere/package/b.sav")) == IGNORED


@pytest.mark.parametrize(
    "line",
    [
        "./data/patients.csv",
        "data/patients.csv  # private",
        "data/patients.csv#private",
        "  data//patients.csv\t",
        "{here}/data/patients.csv",
        "{here}/data/pat*",
        "~/data/patients.csv",
        "$HOME/data/patients.csv",
        "file://{here}/data/patients.csv",
        "../{name}/data/patients.csv",
        '"C:\\Users\\me\\old study\\data\\patients.csv"',
        ".\\data\\patients.csv",
        "- 'data/patients.csv',",
        "notes.doc, patients.csv",
        "notes.doc patients.csv (not for the others)",
        "patients.{{csv,sav}}",
        "/Volumes/old disk/study/data/patients.csv",
        "\u202adata/patients.csv",
    ],
)
def test_a_line_of_pymwignore_that_would_miss_its_file_stops_the_program(line, tmp_path):
    write("data/patients.csv", "1")
    write(".pymwignore", "*.sav\n" + line.format(here=tmp_path, name=tmp_path.name))
    with pytest.raises(ArgumentError, match=r"line 2 of .*\.pymwignore, .* would not keep its files at home"):
        published(["data/"])


USUAL_LINES = "  # mine\nmy data.csv\n$RECYCLE.BIN/\n~$*\n*.py[cod]\n.env\n/build/lib/\n\\#*\\#\nit's.txt\n\n"
USUAL_LINES += ".~lock.*#\n.#*\n*.py,cover\n*,v\n"


@pytest.mark.parametrize("line", ["/data/patients.csv ", "{name}/data/patients.csv", "data/patients"])
def test_the_usual_lines_of_git_are_no_errors(line, tmp_path):
    for name in ("data/patients.csv", "data/public.csv", "data/my data.csv", "data/data.csv"):
        write(name, "1")
    write(".pymwignore", USUAL_LINES + line.format(name=tmp_path.name))
    assert published(["data/"]) == ["data/data.csv", "data/public.csv"]


def test_a_suffix_in_pymwignore_keeps_its_files_but_a_word_is_no_stem():
    write(".pymwignore", ".sav\nmodel")
    assert [reason(str(write(name, "1"))) for name in ("data/a.sav", "model.py")] == [IGNORED, ""]


@pytest.mark.parametrize(
    "name",
    [
        ".pymwignore.txt",
        "pymwignore",
        "data/.pymwignore",
        ".pymw_ignore",
        "data/.pymwignore.TXT",
        "PyMW-Ignore.txt.txt",
        "_pymw.ignore",
        ".pymwignore (1).md",
        ".pymwignore ",
    ],
)
def test_pymwignore_counts_as_people_spell_it_and_editors_save_it(name):
    kept = ["data/scan[1].csv", "data/cafe\u0301.csv"]
    write(name, b"data/scan[1].csv\n" + b"data/caf\xc3\xa9.csv\n" + b"b.csv\r\n")
    assert [reason(str(write(each, "1"))) for each in [*kept, "data/b.csv", "data/a.csv"]] == [
        IGNORED
    ] * 3 + [""]


@pytest.mark.parametrize("name", [".pymwignore~", ".pymwignore.swp", "._.pymwignore", "pymw_ignore.py"])
def test_a_backup_or_a_script_with_such_a_name_is_not_read(name):
    write(name, "a.csv")
    assert reason(str(write("a.csv", "1"))) == ""


def test_an_ignore_file_that_is_saved_while_the_program_runs_counts():
    assert reason(str(write("a.csv", "1"))) == ""
    write(".pymw_ignore", "a.csv")
    wait_for(lambda: reason("a.csv") == IGNORED, "the new file to count")


def test_pymwignore_beside_the_program_keeps_files_above_it(monkeypatch):
    for name in ("data/a.csv", "data/b.csv", "data/c.csv"):
        write(name, "1")
    write("src/.pymwignore", "a.csv\ndata/b.csv")
    monkeypatch.chdir("src")
    assert published(["../data"]) == ["data/c.csv"]


@pytest.mark.parametrize(
    ("content", "message"),
    [
        ("*.sav\n$NO_SUCH_STUDY/a.csv", "line 2 of"),
        ("{\\rtf1\\ansi a.csv}", "save it as plain text"),
        ("*.sav\nŁódź.csv".encode("cp1250"), "line 2 .* save it as UTF-8"),
        (b"*.sav\n" + "b.csv".encode("utf-16-le"), "line 2 .* save it as UTF-8"),  # PowerShell's >>
    ],
)
def test_nothing_leaves_if_pymwignore_is_unclear(content, message):
    write(".pymwignore", content)
    write("data/public.csv", "1")
    with pytest.raises(ArgumentError, match=message):
        published(["data/"])


@pytest.mark.slow
def test_a_line_of_pymwignore_keeps_all_that_git_would():
    chance = random.Random(14)
    names = ["a.csv", "a b.csv", "d/a.csv", "d/b[1]", "d/e/#a", "e/{a,b}"]
    pieces = [
        "a",
        "b",
        "d",
        "e",
        ".csv",
        "/",
        "/",
        "*",
        "**",
        " ",
        "#",
        "[1]",
        ",",
        "{",
        "}",
        "..",
        "~",
        '"',
    ]
    for name in names:
        write(name, "1")
    for _ in range(rounds(200, 2000)):
        line = "".join(chance.choices(pieces, k=chance.randint(1, 5)))
        write(".pymwignore", line)
        try:
            kept = {name for name in names if reason(name)}
        except private_files.IgnoreFileError:
            continue
        assert kept >= set(GitIgnoreSpec.from_lines([line]).match_files(names)), line


def test_a_directory_keeps_its_accounts_and_its_scripts_with_passwords():
    write("tools/.s3cfg", "[default]\naccess_key = made\n")
    write("tools/rclone.conf", "[lab]\ntype = s3\n")
    write("tools/storage.ini", "[lab]\nsecret_access_key = madeup\n")
    write("tools/secrets.py", "LOGIN = 'madeup'")
    write("tools/settings.py", "PASSWORD = 'madeup'")
    write("tools/login.py", "password = arguments.password\nconnect(password=password)")
    assert published(["tools"]) == ["tools/login.py"]
    assert data_files.reason_to_keep("tools/settings.py", Path("tools/settings.py")) == SECRET
    assert published(["tools/settings.py"]) == ["settings.py"]
