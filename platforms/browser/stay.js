// A task that stays (docs/contributors/worker.md): it delivers its result at once, and its processor then runs the project's next
// jobs, its guests. Whatever goes wrong, the stay just ends: the project gives an unfinished guest to others, and the
// client asks the scheduler again.
import { GuestFiles } from "./inputs.js";
import { askInTurn } from "./long_polls.js";
import { BEAT, MOST_BYTES, MOST_INLINE, SILENCE, packAsk, readAnswer, secretIn } from "./messages.js";
import { request, seconds } from "./network.js";
import { references, upload } from "./protocol.js";

const ROUTE = "../stay";
const UPLOADS = "../file_upload_handler";
const PATIENCE = 20; // seconds for which a stay waits for a job
const LEFT = 3600; // seconds for which it offers to take jobs; a page has no other project, so this one may decide
const OUTAGE = 600; // seconds for which a stay keeps its guest while the server does not answer
const PAUSE = 1; // seconds between asks that fail or bring nothing, at least
const NO_ANSWER = { next: "leave" };

function now() {
  return performance.now() / 1000;
}

const secretOf = (task) =>
  references(task.workunit)
    .map(([logical]) => secretIn(logical))
    .find(Boolean);

const isFinished = ({ files }) => Object.hasOwn(files, "boinc_finish_called");

// Returns the bytes of a job's outputs by logical name. declared: pairs that begin with these names.
function outputsOf(ended, declared) {
  const made = [...declared].filter(([logical]) => isFinished(ended) && Object.hasOwn(ended.files, logical));
  return Object.fromEntries(made.map(([logical]) => [logical, ended.files[logical]]));
}

const fitInAsk = (outputs) => Object.values(outputs).reduce((size, bytes) => size + bytes.length, 0) <= MOST_INLINE;

const done = (job, { status, stderr, cpu }, outputs) => ({ job, state: "done", status, stderr, cpu, elapsed: cpu, outputs });

// ended: how the task's worker has ended (see Slot.run).
export function mayStay(task, ended) {
  const isSuccess = ended.status === 0 && isFinished(ended);
  return isSuccess && Boolean(secretOf(task)) && fitInAsk(outputsOf(ended, references(task.result)));
}

// The client controls it like a Processor.
export class Stay {
  // client: admit(job), which returns a Processor for a guest; and release(processor, { ended, isCancelled }), where
  // `ended` is there if the project has got the guest's result.
  constructor(name, task, client) {
    Object.assign(this, { name, task, client });
    this.secret = secretOf(task);
    this.files = new GuestFiles(task);
    this.takesMore = true;
    this.isOpen = false; // whether the project knows of the stay, and not yet of its end
  }

  // Delivers the task's own result. Returns the answer for `serve`; undefined if the client must deliver it.
  async begin(ended) {
    const outputs = outputsOf(ended, references(this.task.result));
    const answer = await this.ask(done(this.name, ended, outputs));
    return this.isOpen ? answer : undefined;
  }

  // Runs guests until the stay is over.
  async serve(answer) {
    try {
      while (this.isOpen && this.takesMore) {
        answer = await (answer.job ? this.runGuest(answer.job) : this.awaitGuest());
      }
    } catch (failure) {
      console.warn(`a stay has ended: ${failure.message}`); // if the cause lasts, the client's next task shows it
    }
    this.takesMore = false;
    if (this.isOpen) await this.ask({}); // so that the project need not wait to give a guest to others
    this.isOpen = false;
  }

  async awaitGuest() {
    const deadline = now() + PATIENCE;
    while (this.takesMore && now() < deadline) {
      const pause = seconds(PAUSE);
      const answer = await askInTurn((wait) => this.ask({ wait }));
      if (answer.job || !this.isOpen) return answer;
      await pause;
    }
    this.takesMore = false;
    return NO_ANSWER;
  }

  // Runs a job, and returns the answer to the ask that says how it has ended.
  async runGuest(job) {
    const { name, command } = job;
    const outcome = {};
    this.processor = this.client.admit({ name, command, ...this.files.admit(job) });
    try {
      const work = this.compute(job);
      outcome.isCancelled = await this.keepInTouch(name, work);
      const { ended, outputs } = await work;
      if (!this.isOpen) return NO_ANSWER;
      if (!ended) return await this.ask({ job: name, state: "dropped" });
      const asked = now();
      const answer = await this.ask(done(name, ended, outputs));
      // If only the network was down, the project has ended the stay meanwhile. The guest then needs its snapshot again.
      const isTooLate = !this.isOpen && now() - asked > SILENCE;
      if (answer !== NO_ANSWER && !isTooLate) outcome.ended = ended;
      return answer;
    } finally {
      this.client.release(this.processor, outcome);
      this.processor = undefined;
    }
  }

  // Returns how a guest has `ended`, unless it was stopped, and the `outputs` for the ask. Large ones are uploaded.
  async compute(job) {
    const ended = await this.processor.run();
    if (!ended) return {};
    const outputs = outputsOf(ended, job.outputs);
    if (fitInAsk(outputs)) return { ended, outputs };
    for (const [logical, bytes] of Object.entries(outputs)) {
      await this.retry(() => upload({ ...job.outputs.get(logical), url: UPLOADS }, bytes, ended.digests[logical]));
    }
    return { ended, outputs: {} };
  }

  // Says that a guest is running until its work is over, and stops it if it must end. Returns whether it was cancelled.
  async keepInTouch(job, work) {
    const isOver = Promise.allSettled([work]);
    while (!(await Promise.race([isOver, seconds(BEAT)]))) {
      const { next } = await this.ask({ job, state: "running" });
      if (next === "cancel") {
        this.processor.stop();
        return true;
      }
      if (!this.isOpen) {
        this.processor.leave();
        break;
      }
    }
    return false;
  }

  // Returns the project's answer; NO_ANSWER if there is none that can be read.
  async ask(fields) {
    const left = this.takesMore ? LEFT : 0;
    const body = packAsk({ ...fields, secret: this.secret, left, has: this.files.names() });
    const answer = await this.post(body, fields.wait ?? 0)
      .then(readAnswer)
      .catch(() => NO_ANSWER);
    this.isOpen = answer.next !== "leave";
    return answer;
  }

  post(body, wait) {
    return this.retry(() => request(ROUTE, { body, silence: 1000 * (wait + SILENCE), most: MOST_BYTES }));
  }

  // Repeats a request that fails. A server that comes back waits SILENCE for its stays, so a guest computes meanwhile.
  async retry(send) {
    const deadline = now() + (this.processor ? OUTAGE : SILENCE);
    for (;;) {
      try {
        return await send();
      } catch (failure) {
        // A connection that has never worked is not tried twice: the task's own result is waiting.
        if (!this.isOpen || failure.isRefusal || now() > deadline) throw failure;
      }
      await seconds(PAUSE);
    }
  }

  limit(limits, before) {
    // A task that loses its processor must not wait for minutes behind a stay.
    if (limits.processors < before.processors) this.takesMore = false;
    this.processor?.limit(limits);
  }

  save() {
    this.processor?.save();
  }

  leave() {
    this.takesMore = false;
    return this.processor?.leave();
  }

  stop() {
    this.takesMore = false;
    this.processor?.stop();
  }
}
