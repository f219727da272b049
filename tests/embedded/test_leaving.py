"""When a volunteer leaves the project, all its files are removed, including the launcher's."""

import pymw
from pymw.interfaces.boinc import BOINCInterface

from tests.embedded.conftest import Lab
from tests.embedded.survivor import square_after
from tests.support.waiting import wait_for


def test_a_client_removes_what_the_launcher_has_left_in_the_project_folder(lab: Lab) -> None:
    client = lab.add_client()
    with lab.explaining(), pymw.Master(BOINCInterface(lab.project.folder), portable=True) as master:
        assert master.submit(square_after, 7, 0).result(300) == 49
        (folder,) = (path for path in (client.folder / "projects").iterdir() if path.is_dir())
        # As a launcher that unpacks a Python leaves them: a folder, and a link that leads nowhere.
        (folder / "pymw_runtime_0123456789abcdef" / "lib").mkdir(parents=True)
        (folder / "pymw_runtime_0123456789abcdef.seal").symlink_to("0" * 64)
        client.answer("--project", client.url, "detach")
        wait_for(lambda: not folder.exists(), "the client to remove the project's folder", 60, lab.tell)
