"""The files that a task leaves come back under every Python; input files are as they were."""

import os

import running
from pymw_worker import names, outputs, text
from pymw_worker.formats import bundle, digests, outcome

LEAVE = """
import os
def task():
    os.mkdir("deep")
    for name in ("a.csv", "deep/b.csv", "else.txt"):
        stream = open(name, "w")
        stream.write(name * 1000)
        stream.close()
    return sorted(os.listdir("."))
"""
LOOK = """
import os
def task():
    return [os.access("run", os.X_OK), os.path.getmtime("run"), os.access("data", os.X_OK)]
"""


class OutputFiles(running.TaskCase):
    def test_files_that_match_are_packed_and_unpacked(self):
        self.outputs = ["**/*.csv"]
        found, _, _, _ = self.run_source(LEAVE)
        os.mkdir(self.path("new"))
        outputs.unpack(self.path(names.PACKED), self.path("new"), found.files)
        self.assertEqual(sorted(outputs.left_in(self.path("new"))), ["a.csv", "deep/b.csv"])
        stream = open(self.path("new", "deep", "b.csv"))
        self.assertEqual(stream.read(), "deep/b.csv" * 1000)
        stream.close()

    def test_a_copy_of_a_large_input_file_is_not_sent_back(self):
        # On Windows, and on disks without links, the task's folder has copies.
        data = text.to_bytes("large")
        for name in ("same", "changed"):
            self.write(os.path.join(names.TASK_FOLDER, name), data)
        digest = digests.sha256_of(data)
        facts = {bundle.LARGE: "%s 5 same\n%s 4 changed" % (digest, digest)}
        self.outputs = ["*"]
        found, _, _, _ = self.run_source("def task():\n    pass\n", file_facts=facts)
        os.mkdir(self.path("new"))
        outputs.unpack(self.path(names.PACKED), self.path("new"), found.files)
        self.assertEqual(list(outputs.left_in(self.path("new"))), ["changed"])

    def test_too_many_bytes_of_output_files_are_refused(self):
        self.outputs, self.most = ["*"], 100
        found, _, _, _ = self.run_source(LEAVE)
        self.assertEqual((found.status, found.type), (outcome.UNRETURNABLE, outcome.BAD_FILES))
        self.assertTrue("the option disk= allows 100" in found.message, found.message)

    def test_data_files_keep_time_and_execute_bit(self):
        facts = {bundle.EXECUTABLE: "run", bundle.TIMES: "1000000000 run\n1 data"}
        files = {"run": text.to_bytes("x"), "data": text.to_bytes("y")}
        found, value, _, _ = self.run_source(LOOK, files=files, file_facts=facts)
        self.assertEqual(value[1], 1000000000, found.message)
        if os.name != "nt":
            self.assertEqual([value[0], value[2]], [True, False])
