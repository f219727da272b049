"""What volunteers can read of a code bundle."""

import sys

import pymw
import pytest
from pymw.files import publishing
from pymw.interfaces import environments
from pymw.programs import code_bundle
from pymw.tasks.options import Options
from pymw_packager import private_files
from pymw_packager.layers.plan import Plan
from pymw_packager.warn_once import WarnOnce
from pymw_worker.formats import bundle, container

from tests.layers.index import came_from, install

PROJECT = {
    "studylab/__init__.py": "def fit():\n    return open('units.csv'), 'tables/{}.tsv'\n",
    "studylab/units.csv": "",
    "studylab/tables/mass.tsv": "",
    "studylab/settings.json": "",
    "studylab/patients.csv": "PRIVATE",
    "studylab/credentials.json": "PRIVATE",
    "studylab/id_rsa": "PRIVATE",
    "inputs/.env": "PRIVATE",
    "inputs/cases.csv": "",
}


def test_secrets_and_unnamed_data_stay_here_and_the_rest_is_listed(
    index, site, tmp_path, monkeypatch, caplog, capsys
):
    for name, text in PROJECT.items():
        (tmp_path / "project" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "project" / name).write_text(text)
    install(site, index.add("study", needs=["core @ git+https://PRIVATE@git.example/core"]))
    came_from(site, "study", url=(tmp_path / "project").as_uri(), dir_info={"editable": True})
    monkeypatch.syspath_prepend(tmp_path / "project")
    monkeypatch.chdir(tmp_path / "project")
    import studylab

    try:
        code = environments.completed(code_bundle.pickled(studylab.fit, files=["inputs"]), Plan())
    finally:
        del sys.modules["studylab"]
    public = publishing.filtered(code, Options(files=["inputs"]), WarnOnce())
    assert b"git.example" in public.data and b"PRIVATE" not in public.data
    publishing.Announcer().announce(public, Plan())
    assert capsys.readouterr().err.splitlines()[2:-1] == [
        "  data in their directories: studylab/tables/mass.tsv, studylab/units.csv",
        "  files: inputs/ (1 file); 0 bytes in all",
    ]
    named = publishing.filtered(code, Options(files=["studylab/patients.csv"]), WarnOnce())
    assert "modules/studylab/patients.csv" in container.read(named.data, bundle.KIND).members


def test_a_command_without_files_announces_none(capsys):
    publishing.Announcer().announce(pymw.command("sort {path}").bundle({}), Plan())
    assert "files:" not in capsys.readouterr().err


def test_files_are_announced_with_the_first_job_and_whenever_they_have_grown_tenfold(tmp_path, capsys):
    photo = tmp_path / "photo"
    photo.write_bytes(bytes(500_000))
    announcer = publishing.Announcer()
    announcer.add({"photos/0": publishing.Outgoing(photo, "")})
    announcer.announce(code_bundle.pickled(abs, files={"970e971b/flat.tif": photo}), Plan())
    for number in range(1, 50):
        announcer.add({f"photos/{number}": publishing.Outgoing(photo, "")})
        announcer.announce_additions()
    assert [line for line in capsys.readouterr().err.splitlines() if "files:" in line] == [
        "  files: flat.tif, photos/ (1 file); 1 MB in all",
        "  files: flat.tif, photos/ (20 files); 10.5 MB in all",
    ]


def test_a_listed_file_does_not_exempt_others_of_its_name(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "inputs").mkdir()
    (tmp_path / "inputs" / "credentials.json").write_text("PRIVATE")
    (tmp_path / "credentials.json").write_text("of a test account")
    files = ["inputs", "credentials.json"]
    public = publishing.filtered(code_bundle.pickled(abs, files=files), Options(files=files), WarnOnce())
    assert b"of a test account" in public.data and b"PRIVATE" not in public.data


@pytest.mark.parametrize(
    ("name", "is_secret"),
    [
        *((name, True) for name in ("a/.env.local", "a/ID_ED25519", "client_secret_1.json", "a/.git/config")),
        *(
            (name, False)
            for name in ("a/secrets.py", "id_rsa.pub", "tokenizer.json", "secretion.csv", "a/environ.txt")
        ),
    ],
)
def test_secrets_are_known_by_their_names(name, is_secret):
    assert private_files.is_secret(name, b"") == is_secret


def test_a_pem_file_is_a_secret_unless_it_has_certificates():
    assert private_files.is_secret("lab/deploy.pem", b"MIIEvQIBADANBg")
    assert not private_files.is_secret("lab/cacert.pem", b"# Issuer\n-----BEGIN CERTIFICATE-----\nMII")
