// The web workers in which tasks run (task.js). A new one fetches all its scripts again, so the next task takes over
// that of the last. Tasks share nothing by that: each has its own instances of the module, and its own files.

const KEPT = 20_000; // milliseconds; an idle web worker may still hold its last task's memory

const idle = new Map(); // the timer that ends it, by web worker

export function take() {
  const [worker] = idle.keys();
  if (!worker) return new Worker("task.js", { type: "module" });
  clearTimeout(idle.get(worker));
  idle.delete(worker);
  return worker;
}

// Only for a web worker whose task has ended by itself.
export function giveBack(worker) {
  const end = () => {
    idle.delete(worker);
    worker.terminate();
  };
  idle.set(worker, setTimeout(end, KEPT));
}
