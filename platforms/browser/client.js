// A BOINC client in a web worker: it asks the project's scheduler for tasks, has them computed, uploads what they have made,
// and reports them, by the protocol of all clients. An embedded project may invite a task to stay (stay.js).
import { inputsOfTask } from "./inputs.js";
import { value } from "./markup.js";
import { NetworkError, requestText, seconds } from "./network.js";
import { Processor } from "./processor.js";
import * as boinc from "./protocol.js";
import * as snapshots from "./snapshots.js";
import { Stay, mayStay } from "./stay.js";
import { PROJECT, get, put, remove } from "./storage.js";

const FIRST_RETRY = 5,
  LONGEST_RETRY = 60; // seconds; the volunteer may not stay for much longer
const IDLE = 600; // seconds between two requests, if the project does not say; and the longest pause that it may demand
const LAST_DELIVERY = 3; // seconds for which a page that stops waits for the project
const MAX_FAILURES = 3; // of the browser, in a row, after which it gives its tasks back
const ABORTED_BY_PROJECT = 202,
  INIT_FAILURE = 206,
  DOWNLOAD_FAILED = -186; // exit statuses
const STATE = `client ${PROJECT}`,
  EARLIER_STATE = "client"; // earlier versions kept one for all projects of a host

let state; // what is kept: see boinc.join
let limits; // what the volunteer lends: processors, share of the time
let scheduler; // its URL
let wake = () => {};
let lastRequest = Date.now();
let replies = 0; // of the scheduler
let failures = 0;
let inability; // why this browser can run no tasks
let isStopping = false;
let wantsAll = false; // whether the next request is for all free processors
const processors = new Map(); // a Processor or a Stay, by the name of its task
const runs = new Set(); // the promises of `run` that are not settled
const staying = new Set(); // the names of the tasks that have delivered their results, and stay
const messages = []; // of running tasks, for the project

const tell = (message) => postMessage(message);

// A browser that stores nothing, or is full, can still help until the page is closed.
async function keep() {
  await put(STATE, state).catch(() => tell({ unsaved: true }));
}

// Calls `work` until the network lets it succeed, or until `isNeeded` says no. name: of the task that it is for.
async function patiently(work, name, isNeeded = () => true) {
  let repliesAtRefusal = Infinity;
  for (let pause = FIRST_RETRY; isNeeded(); pause = Math.min(2 * pause, LONGEST_RETRY)) {
    try {
      return await work();
    } catch (failure) {
      if (!(failure instanceof NetworkError)) throw failure;
      // If the scheduler answers between two refusals, the network works: a filter or a proxy blocks this file for good.
      if (failure.isRefusal && replies > repliesAtRefusal) throw new Error(failure.message);
      repliesAtRefusal = failure.isRefusal ? replies : Infinity;
      tell({ name, problem: failure.message });
      await seconds(pause);
    }
  }
}

// --- Tasks ---

// Runs as many tasks as the volunteer lends processors.
function schedule() {
  if (isStopping) return;
  for (const processor of [...processors.values()].slice(limits.processors)) processor.leave();
  for (const name of Object.keys(state.tasks)) {
    if (processors.has(name) || processors.size >= limits.processors || inability) continue;
    const running = run(name).finally(() => runs.delete(running));
    runs.add(running);
  }
}

// Lets each task save a last snapshot, or deliver what it has finished. The page then ends this web worker.
async function stop() {
  isStopping = true;
  const saved = Promise.all([...processors.values()].map((processor) => processor.leave()));
  await Promise.race([Promise.allSettled(runs), saved.then(() => seconds(LAST_DELIVERY))]);
  if (state) await keep();
  tell({ hasStopped: true });
}

// onSaved: is called after each snapshot.
function processorFor(job, task, onSaved) {
  const { name } = job;
  return new Processor(job, task, state.hostid, limits, ({ text, ...news }) => {
    if (text) return messages.push({ name, time: Math.round(Date.now() / 1000), text });
    if (news.saved) onSaved();
    tell({ name, ...news });
  });
}

async function run(name) {
  const task = state.tasks[name];
  const command = value(task.workunit, "command_line");
  const job = { name, command, snapshot: snapshots.ofTask(name, task), ...inputsOfTask(task) };
  const processor = processorFor(job, task, () => (task.snapshot = job.snapshot));
  const isNeeded = () => state?.tasks[name] === task;
  processors.set(name, processor);
  try {
    const ended = await patiently(() => compute(processor), name, isNeeded);
    if (ended) tell({ name, transfer: "uploading" });
    if (ended && !processor.isLeaving) await stayOn(name, task, ended);
    // After a stay, the task is no longer needed.
    const ending = ended && (await patiently(() => deliver(task, ended), name, isNeeded));
    if (ending) failures = 0;
    if (ending && isNeeded()) await finish(name, ending);
  } catch (failure) {
    await fail(failure);
  }
  processors.delete(name);
  tell({ name, hasLeft: true });
  if (state) schedule();
}

async function compute(processor) {
  try {
    tell({ name: processor.job.name, transfer: "downloading" });
    return await processor.run();
  } catch (failure) {
    if (failure.status === 404) return { status: DOWNLOAD_FAILED, stderr: "a file of the task is missing", files: {} };
    throw failure;
  }
}

// Uploads what a task has made, and returns how it has ended.
async function deliver(task, { status, stderr, files, digests, cpu }) {
  if (status === DOWNLOAD_FAILED) return { status, stderr, reached: boinc.DOWNLOADING };
  if (!("boinc_finish_called" in files)) return { status, stderr, cpu, reached: boinc.COMPUTE_ERROR };
  const outputs = [];
  for (const [logical, file] of boinc.references(task.result)) {
    if (!(logical in files)) continue;
    outputs.push(await boinc.upload(boinc.destination(task.files[file]), files[logical], digests[logical]));
  }
  return { status, stderr, cpu, outputs, reached: boinc.FILES_UPLOADED };
}

// The browser could not run a task, for example without memory. If that lasts, other computers must get its tasks.
async function fail({ message }) {
  if (++failures < MAX_FAILURES) {
    tell({ problem: message });
    return seconds(FIRST_RETRY);
  }
  inability = message;
  const ending = { status: INIT_FAILURE, reached: boinc.COMPUTE_ERROR, stderr: `the browser has failed: ${message}` };
  await Promise.all(Object.keys(state?.tasks ?? {}).map((name) => finish(name, ending)));
}

// Forgets a task, and keeps the report of it.
async function finish(name, ending) {
  if (!state.tasks[name]) return;
  state.reports[name] = boinc.report(name, state.tasks[name], ending);
  count(ending);
  await drop(name);
  await keep();
  wake();
}

function count({ status }) {
  if (status === 0) tell({ isDone: true });
}

async function drop(name) {
  processors.get(name)?.stop();
  await forget(name);
}

async function forget(name) {
  const snapshot = snapshots.ofTask(name, state.tasks[name]);
  delete state.tasks[name];
  await snapshots.discard(snapshot);
}

// --- Stays ---

// Lets a task that has ended stay, if it may. If the project takes its result in that way, it needs no report.
async function stayOn(name, task, ended) {
  // The project takes back the tasks that would wait behind a stay, and their progress would be lost.
  const isInterrupted = ([other, { snapshot }]) => snapshot && !processors.has(other);
  if (!mayStay(task, ended) || Object.entries(state.tasks).some(isInterrupted)) return;
  const stay = new Stay(name, task, { admit: (job) => admitGuest(job, task), release: releaseGuest });
  processors.set(name, stay);
  const answer = await stay.begin(ended);
  if (!answer || !state?.tasks[name]) return;
  failures = 0;
  staying.add(name);
  count(ended);
  tell({ name, hasLeft: true });
  await Promise.all([forget(name), keep(), stay.serve(answer)]); // the first guest must not wait for the disk
  staying.delete(name);
  fillProcessors();
}

function admitGuest(job, task) {
  const snapshot = snapshots.ofGuest(job.name, task);
  fillProcessors();
  return processorFor({ ...job, snapshot }, task, () => {
    if (!state) return;
    snapshots.noteGuest(state, snapshot, limits.allProcessors);
    keep();
  });
}

function releaseGuest({ job }, { ended, isCancelled }) {
  tell({ name: job.name, hasLeft: true });
  if (!state) return;
  if (ended || isCancelled) snapshots.forgetGuest(state, job.snapshot);
  if (ended) count(ended);
}

// A stay can begin only with a task from the scheduler, and a round's jobs are in its queue only for a moment.
function fillProcessors() {
  if (!state || freeProcessors() === 0) return;
  wantsAll = true;
  wake();
}

// --- The scheduler ---

const heldTasks = () => [...Object.keys(state.tasks), ...staying];
const freeProcessors = () => (inability || isStopping ? 0 : Math.max(0, limits.processors - heldTasks().length));

async function ask() {
  scheduler ??= await boinc.findScheduler();
  state ??= await boinc.join(limits.name);
  state.opened += Date.now() - lastRequest; // of the time since it joined
  lastRequest = Date.now();
  // It replaces finished tasks, but adds only one at a time: otherwise the first phones of a class take all of them. And
  // a map makes more jobs only when more computers have taken one.
  const most = wantsAll ? Infinity : Object.keys(state.reports).length + 1;
  wantsAll = false;
  const wanted = Math.min(freeProcessors(), most),
    sent = messages.length;
  const body = boinc.schedulerRequest(state, limits, messages, wanted, heldTasks());
  const reply = boinc.readReply(await requestText(scheduler, { body }));
  messages.splice(0, sent);
  replies++;
  return reply;
}

// A name is not worth any task, so a failure only waits for the next request.
async function tellName() {
  const { name } = limits;
  if (name === (state.name ?? "")) return;
  try {
    await boinc.rename(state.key, name);
  } catch (failure) {
    if (!failure.isRefusal) return;
  }
  state.name = name;
  await keep();
}

// Returns the scheduler's reply, after acting on it.
async function contact() {
  let reply = await ask();
  if (reply.isKeyUnknown) {
    // The project was made anew, or restored from a backup: its tasks are void, and the page needs another account.
    await Promise.all(Object.keys(state.tasks).map(drop));
    state.guests?.forEach(snapshots.discard);
    state = undefined;
    reply = await ask();
    if (reply.isKeyUnknown) throw new boinc.Refused(reply.says);
  }
  if (state.hostid) state.seqno++;
  if (reply.hostid) Object.assign(state, { hostid: reply.hostid, seqno: 0 });
  state.codeSignKey = reply.codeSignKey || state.codeSignKey;
  if (reply.credit) tell({ credit: reply.credit });
  for (const name of reply.acknowledged) delete state.reports[name];
  for (const name of [...reply.useless, ...reply.uselessIfNotStarted.filter((name) => !processors.has(name))]) {
    await finish(name, { status: ABORTED_BY_PROJECT, reached: boinc.ABORTED });
  }
  for (const [name, task] of Object.entries(reply.tasks)) {
    if (!state.reports[name]) state.tasks[name] ??= snapshots.adopt(state, name, task);
  }
  await keep();
  return reply;
}

async function restore() {
  const own = await get(STATE),
    earlier = own ? undefined : await get(EARLIER_STATE);
  if (earlier) await put(STATE, earlier).then(() => remove(EARLIER_STATE));
  return own ?? earlier;
}

async function main() {
  state = await restore().catch(() => undefined);
  if (state) schedule(); // also while the server is down
  for (;;) {
    const woken = new Promise((resolve) => (wake = resolve)),
      isLast = inability; // this request gives the tasks back
    const { says, delay, next, tasks } = await patiently(contact);
    if (isLast && Object.keys(state.tasks).length === 0) throw new Error(inability);
    if (inability) await fail({ message: inability });
    // Projects send refused clients away for a day, but a page would look healthy long after the cause is gone.
    const pause = Math.min(Math.max(delay, 1), IDLE);
    tell({ says, problem: "", pausedUntil: pause > LONGEST_RETRY ? Date.now() + 1000 * pause : 0 });
    schedule();
    await Promise.all([tellName(), seconds(pause)]);
    const wantsMore = Object.keys(tasks).length > 0 && freeProcessors() > 0;
    await Promise.race([woken, seconds((wantsMore ? FIRST_RETRY : next || IDLE) - pause)]);
  }
}

onmessage = ({ data }) => {
  if (data.stop) return stop();
  if (data.save) return processors.forEach((processor) => processor.save());
  const before = limits;
  limits = data;
  if (!before) return main().catch((failure) => tell({ end: failure.message, isRefused: failure instanceof boinc.Refused }));
  processors.forEach((processor) => processor.limit(limits, before));
  if (state) schedule();
  wake();
};
