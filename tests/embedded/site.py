"""The project's pages as a browser asks for them, without a server."""

import asyncio
import re

import httpx
from pymw_server.embedded.http.app import Application
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.settings import Settings

OWNER = "/pymw/owner"
PRIVATE = ("overview", "running", "failed", "all", "batches", "computers", "computer/1", "task/1")


class Site:
    """The application, without a server."""

    def __init__(self, project: Project, browsers: bool = True, **settings: object) -> None:
        self.project = project
        values = {"name": project.settings.name, "url": project.settings.url}
        values |= {"create_accounts": project.settings.create_accounts, **settings}
        read = Settings(**values)  # type: ignore[arg-type]
        self.application = Application(Layout(project.folder), read, browsers)
        self._asgi = self.application.asgi()
        self.cookies = httpx.Cookies()

    def ask(self, method: str, path: str, **more: object) -> httpx.Response:
        """One request, as a browser that keeps cookies."""

        async def answered() -> httpx.Response:
            transport = httpx.ASGITransport(self._asgi, client=("192.0.2.9", 1))
            base = "http://127.0.0.1:8080"
            async with httpx.AsyncClient(transport=transport, base_url=base, cookies=self.cookies) as http:
                answer = await http.request(method, path, **more)  # type: ignore[arg-type]
                self.cookies = http.cookies
                return answer

        return asyncio.run(answered())

    def get(self, path: str, **parameters: str) -> httpx.Response:
        return self.ask("GET", path, params=parameters or None)

    def post(self, path: str, origin: str = "http://127.0.0.1:8080", **form: str) -> httpx.Response:
        return self.ask("POST", path, data=form, headers={"Origin": origin})

    def sign_in(self) -> httpx.Response:
        return self.post(f"{OWNER}/sign_in", key=self.project.owner_key())

    def form_token(self) -> str:
        field = re.search(r'name="form_token" value="([^"]+)"', self.get(f"{OWNER}/running").text)
        assert field is not None
        return field[1]

    def close(self) -> None:
        self.application.close()


def read(site: Site, path: str, **parameters: str) -> str:
    answer = site.get(path, **parameters)
    assert answer.status_code == 200, answer.text
    return answer.text
