"""The one gate for files that leave: PyMW's keys never pass, and other secrets only if they are listed."""

import io
import shutil
import tarfile
from pathlib import Path

import pytest
from pymw.boinc.protocol import code_signing
from pymw.errors import ArgumentError
from pymw.files import data_files, publishing
from pymw.programs import code_bundle
from pymw.tasks import task_keys
from pymw.tasks.options import Options
from pymw_packager import private_files
from pymw_packager.private_files import IGNORED, OWN_KEY, SECRET, own_keys
from pymw_packager.warn_once import WarnOnce
from pymw_worker.formats import bundle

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


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16", "cp1252"])
def test_pymwignore_keeps_files_even_if_they_are_listed(encoding):
    write(".pymwignore", "# é\r\n*.sav\r\nnotes/\r\n!keep.sav\r\ndata\\raw\r\n!\r\n".encode(encoding))
    write("data/.pymwignore", "/own.csv")
    kept = ["a.SAV", "data/notes/a.txt", "data/raw/a.csv", "data/own.csv"]
    sent = ["keep.sav", "own.csv", "data/b.csv"]
    for name in kept + sent:
        write(name, "1")
    Path("harmless").symlink_to("a.SAV")
    assert [reason(name, is_listed=True) for name in [*kept, "harmless", *sent]] == [IGNORED] * 5 + [""] * 3
    assert private_files.reason_by_place("package/b.sav", Path("../elsewhere/package/b.sav")) == IGNORED
