// One running task, as the client sees it: its downloads, and the web worker that computes it (task.js).
import { load } from "./application.js";
import { download } from "./inputs.js";
import { block, element, value } from "./markup.js";
import { NetworkError } from "./network.js";
import { optionsOf, references } from "./protocol.js";
import { get } from "./storage.js";
import * as threads from "./threads.js";

const TICK = 250; // milliseconds between two readings of the clock
const LONGEST_TICK = 1000; // a longer one means that the device has slept, or has frozen the page
const GRACE = 3000; // milliseconds that a task has to stop by itself
const SAVING = 30_000; // milliseconds that a last snapshot may take on a slow device

let awake = 0,
  lastTick = performance.now();

// Returns the milliseconds in which the page was running. A task's own thread can't tell sleep from a long computation.
function now() {
  const before = lastTick;
  lastTick = performance.now();
  return (awake += Math.min(lastTick - before, LONGEST_TICK));
}
setInterval(now, TICK);

// The task is beyond its time limit, and in code that has no safe point.
class Overdue extends Error {}

// The loaded app versions, by their launcher's file_info. Its signature tells a project from an earlier one at the same
// address, which has the same names for other files; so the browser's cache must not answer unchecked either.
const applications = new Map();

function applicationOf({ app, files }) {
  const [[, launcher]] = references(app),
    key = files[launcher];
  if (!applications.has(key)) {
    const headers = (name) => (name === launcher ? { "Cache-Control": "no-cache" } : {});
    const loading = load(launcher, (name) => download(files[name], headers(name)));
    applications.set(key, loading.then((application) => ({ ...application, version: key })));
    applications.get(key).catch(() => applications.delete(key));
  }
  return applications.get(key);
}

export class Processor {
  // job: its name, command (line), digests and inputs (inputs.js), and the name of its snapshot. task: as in the
  // scheduler's reply; for a guest, the one that stays. limits: what the volunteer lends. tell(message): gets its news.
  constructor(job, task, hostid, limits, tell) {
    Object.assign(this, { job, task, hostid, limits, tell });
    this.stopped = new Promise((resolve) => (this.onStop = resolve));
  }

  // Returns how the worker has ended (see Slot.run); undefined after `stop`.
  async run() {
    const ended = await this.runOnce(false).catch((failure) => {
      if (failure instanceof Overdue) return this.runOnce(true);
      throw failure;
    });
    if (ended && "boinc_temporary_exit" in ended.files) throw new Error(ended.stderr.trim().split("\n").at(-1));
    return ended;
  }

  // isOverdue: the task has been, and must end.
  async runOnce(isOverdue) {
    let ended;
    try {
      const start = await Promise.race([this.prepare(), this.stopped]);
      this.tell({ transfer: "" });
      ended = start && (await Promise.race([this.compute({ ...start, isOverdue }), this.stopped]));
      return ended;
    } finally {
      clearInterval(this.watchdog);
      if (ended) threads.giveBack(this.worker);
      else this.worker?.terminate();
      this.worker = undefined;
    }
  }

  async prepare() {
    const { command, digests, snapshot } = this.job;
    const { module, version, archives, keys } = await applicationOf(this.task);
    const saved = await get(snapshot).catch(() => undefined);
    const inputs = saved ? {} : await this.job.inputs();
    const about = block(
      "app_init_data",
      element("hostid", this.hostid),
      element("client_pid", 1),
      element("ncpus", 1),
      element("wu_cpu_time", saved?.cpu ?? 0),
      element("starting_elapsed_time", saved?.cpu ?? 0),
      element("rsc_disk_bound", value(this.task.workunit, "rsc_disk_bound")),
      element("checkpoint_period", this.limits.interval * this.limits.share), // the worker's clock stands in pauses
    );
    return { module, version, archives, saved, job: { options: [...keys, ...optionsOf(command)], inputs, digests, about } };
  }

  compute(start) {
    this.deadline = Infinity; // that of an overdue run must not end the next one, which reports it
    return new Promise((resolve, reject) => {
      this.worker = threads.take();
      // Without a message, the script could not be fetched.
      this.worker.onerror = ({ message }) =>
        reject(message ? new Error(message) : new NetworkError("the project's server does not answer"));
      this.worker.onmessageerror = () => reject(new Error("a task's result could not be passed on"));
      this.worker.onmessage = ({ data }) => {
        if (data.ended) resolve(data.ended);
        else if (data.failed) reject(new Error(data.failed));
        else if (data.allowed !== undefined) {
          this.deadline = now() + data.allowed + GRACE;
          this.worker?.postMessage({ now: now() });
        } else {
          this.tell(data);
          if (this.isLeaving && data.isSaving) this.stopAfter(SAVING);
          if (this.isLeaving && (data.saved || data.unsaved)) this.stop();
        }
      };
      this.watchdog = setInterval(() => now() > this.deadline && reject(new Overdue()), TICK);
      this.worker.postMessage({ snapshot: this.job.snapshot, share: this.limits.share, ...start });
    });
  }

  limit(limits) {
    this.limits = limits;
    this.worker?.postMessage({ share: limits.share });
  }

  save() {
    this.worker?.postMessage({ save: true });
  }

  // Stops after a last snapshot, if the task soon begins to write one. Returns a promise of that stop.
  leave() {
    if (!this.isLeaving) this.stopAfter(this.worker ? GRACE : 0);
    this.isLeaving = true;
    this.save();
    return this.stopped;
  }

  stopAfter(milliseconds) {
    clearTimeout(this.stopTimer);
    this.stopTimer = setTimeout(() => this.stop(), milliseconds);
  }

  stop() {
    this.onStop();
  }
}
