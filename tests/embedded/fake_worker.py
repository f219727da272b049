"""A simulated worker that stays, in a job of a simulated client."""

import re

import httpx
from pymw_worker import names
from pymw_worker.stay import messages
from pymw_worker.stay.messages import Answer, Ask

from tests.embedded.fake_volunteer import FakeVolunteer, Reply


class FakeWorker:
    """Asks as a test tells it.

    Attributes:
        name: of its client's job.
        job: the name of the result that it holds; "" for none.
        is_lasting: False for a browser, or a worker of PyMW 1.3.
    """

    def __init__(self, client: FakeVolunteer, name: str, secret: str) -> None:
        self.client, self.name, self.secret = client, name, secret
        self.job, self.is_lasting = name, True

    def message(self, state: str = "", value: bytes | None = None, **fields: object) -> bytes:
        """The bytes of an ask about its job."""
        ask = Ask(self.secret, self.job, state)
        ask.is_lasting = self.is_lasting
        ask.left, ask.elapsed, ask.cpu = 100.0, 0.5, 0.4
        if value is not None:
            ask.outputs = {names.RESULT: value, names.LOG: b"log"}
        vars(ask).update(fields)
        return ask.pack()

    def post(self, state: str = "", value: bytes | None = None, **fields: object) -> httpx.Response:
        """Send an ask, and don't obey the answer."""
        return self.client.http.post("/pymw/stay", content=self.message(state, value, **fields))

    def ask(self, state: str = "", value: bytes | None = None, **fields: object) -> Answer:
        """Send an ask, and obey the answer."""
        response = self.post(state, value, **fields)
        assert response.status_code == 200, response.text
        answer = messages.read_answer(response.content)
        if state in ("", messages.DONE, messages.DROPPED):
            self.job = answer.job.name if answer.job else ""
        return answer

    def finish(self, value: bytes = b"value", **fields: object) -> Answer:
        """Deliver the value of its job, and ask for the next."""
        return self.ask(messages.DONE, value, **fields)

    def leave_to_client(self, value: bytes = b"value", **fields: object) -> None:
        """End with the value of its guest in the spares, which the client uploads, and reports next time."""
        spares = self.client.tasks[self.name].spares
        contents = {
            messages.SPARE: self.message(messages.DONE, left=0, **fields),
            messages.SPARE_OF[names.RESULT]: value,
            messages.SPARE_OF[names.LOG]: b"log",
        }
        for logical, data in contents.items():
            file, certificate, max_nbytes = spares[logical]
            assert self.client.upload(file, data, certificate, max_nbytes) == "0"
        self.client.finish(self.name)


def start_workers(client: FakeVolunteer) -> list[FakeWorker]:
    """Let a client ask for work; return a worker for each new job that is invited to stay."""
    reply = client.ask()
    results = {task.workunit: task.name for task in reply.tasks()}
    workers = []
    for workunit in reply.blocks("workunit"):
        if invitation := re.search("<open_name>pymw_stay_([0-9a-f]+)<", workunit):
            workers.append(FakeWorker(client, results[Reply(workunit).value("name")], invitation[1]))
    return workers
