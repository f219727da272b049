// Starts PyMW's worker for a job. Compiling and importing it takes longer than a short task, so each web worker does
// that once, and starts later jobs from a snapshot. The snapshot is older than the worker's first look at any job.
import { encode, file } from "./files.js";
import { Guest } from "./guest.js";

const ENVIRONMENT = ["PYTHONDONTWRITEBYTECODE=1", "PYTHONHASHSEED=0", "PYTHONUTF8=1"];
const START = `
import os, sys, time
sys.path[0] = "/in/worker.zip"
import pymw_worker.supervisor.wasi_process
from pymw_worker.browser import page
while not os.path.exists("/page/options"):
    time.sleep(1)
with open("/page/options", encoding="utf-8") as options:
    sys.argv[1:] = options.read().split("\\0")
page.main()
`;

let imported; // the `memory` of a worker that waits for its options, and its app `version`

function memoryOf(supervisor) {
  const { pages, stack, blocks } = supervisor.snapshot();
  return { pages, stack, blocks: blocks.map(([start, part]) => [start, part.slice()]) };
}

// Returns the worker's Guest after its first turn. version: identifies the app version. folders, print: as for a Guest.
export async function startSupervisor({ module, version, options, folders, print }) {
  const supervisor = new Guest({
    arguments: ["python", "-c", START],
    environment: ENVIRONMENT,
    folders,
    key: crypto.getRandomValues(new Uint8Array(32)),
    print,
    isSupervisor: true,
  });
  supervisor.load(module);
  if (imported?.version !== version) {
    if (!(await supervisor.start())) return supervisor;
    imported = { version, memory: memoryOf(supervisor) };
  }
  const words = ["--runtime", "/lib/pymw_task", ...options];
  folders["/page"].entries.set("options", file(encode(words.join("\0"))));
  await supervisor.resume(imported.memory);
  return supervisor;
}
