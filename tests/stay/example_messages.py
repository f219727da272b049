"""An example of the messages of a stay."""

from pymw_worker.stay import messages
from pymw_worker.stay.messages import Answer, Job, Output

SECRET = "0123456789abcdef" * 2


def an_answer():
    outputs = {"pymw_result": Output("job_2_0_r5_0", 1000, "00ff\n.\n")}
    job = Job("job_2_0", '--task job_2 "--data=a b=c"', {"pymw_bundle": "b"}, outputs, {"b": b"code"})
    return Answer(messages.JOB, job)
