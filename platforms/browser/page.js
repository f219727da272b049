// What the volunteer sees and presses. The client works in a web worker, so that the page always answers.
import { requestText } from "./network.js";
import { PROJECT } from "./storage.js";

const ANSWER = 300; // milliseconds in which another tab says that it helps already
const STOPPING = 40_000; // milliseconds after which the client is ended, if it has not said that it has stopped
const REFRESH = 5000; // milliseconds between two requests for everybody's figures
const NEEDED = ["WebAssembly", "Worker", "BroadcastChannel", "CompressionStream", "DecompressionStream"];
const STOPPED = "Stopped. Press the button to continue.";
const NOT_LOADED = "The project's server does not answer, or this browser is too old. Check the network, and press again.";

const $ = (id) => document.getElementById(id);
const tasks = new Map(); // their list items, by name
const transfers = new Map(); // "downloading" or "uploading", by the name of a task that does not compute now
const problems = new Map(); // by the name of their task, if they have one; one success does not end the others
let client, tabs, wakeLock, stopTimer;
// They only grow: time stays counted if its task is aborted or begins again. They are stored at each change, because the
// page may be closed at any moment.
const totals = { done: 0, cpu: 0, credit: 0 };
let news = {}; // what the project `says`, and `pausedUntil` if it demands a long pause

// --- What is shown ---

const number = (value) => value.toLocaleString("en", { maximumFractionDigits: value < 10 ? 2 : 0 });
const clock = (time) => new Date(time).toLocaleTimeString();

function span(seconds) {
  if (seconds < 120) return `${Math.round(seconds)} s`;
  return seconds < 7200 ? `${Math.round(seconds / 60)} minutes` : `${Math.round(seconds / 3600)} hours`;
}

function showJobsDone(id, count) {
  $(id).textContent = number(count);
  $(id).previousElementSibling.textContent = count === 1 ? "job done" : "jobs done";
}

// Screen readers repeat a status whenever it is set.
function show(text) {
  if ($("status").textContent !== text) $("status").textContent = text;
}

function showStatus() {
  if (stopTimer) return show("Stopping.");
  const idle = news.pausedUntil ? `No tasks until ${clock(news.pausedUntil)}.` : "Waiting for tasks.",
    count = tasks.size - transfers.size,
    [transfer] = transfers.values(),
    waiting = transfer ? `This page is ${transfer} files.` : idle,
    doing = count ? `Computing ${count === 1 ? "a task" : `${count} tasks`}.` : waiting,
    problem = [...problems.values()].find(Boolean);
  if (problem) show(`${doing} There is a problem, and it is tried again: ${problem}`);
  else show(news.says && (tasks.size === 0 || news.pausedUntil) ? `${doing} The project says: ${news.says}` : doing);
}

// A task's name has that of the scientist's program or run (job_names.py).
function title(name) {
  const [, program, task] = name.match(/^pymw_(?:([A-Za-z0-9-]+)_)?[0-9a-f]{12}_(\d+)_\d+$/) ?? [];
  return task ? `Task ${task}${program ? ` of “${program}”` : ""}` : name;
}

function showTask({ name, transfer, fraction, cpu, saved }) {
  if (!tasks.has(name)) {
    tasks.set(name, $("task").content.firstElementChild.cloneNode(true));
    tasks.get(name).querySelector(".title").textContent = title(name);
    $("tasks").append(tasks.get(name));
  }
  const part = (selector) => tasks.get(name).querySelector(selector);
  if (transfer) transfers.set(name, transfer);
  else if (transfer === "") transfers.delete(name);
  if (transfer !== undefined) part(".done").textContent = transfer || "starting";
  if (fraction > 0) part("progress").value = fraction; // otherwise the bar only moves: the task does not tell
  if (cpu) part(".done").textContent = `${fraction > 0 ? `${Math.floor(100 * fraction)} % after ` : ""}${span(cpu)}`;
  if (saved) part(".saved").textContent = `, saved at ${clock(saved)}`;
}

function showTotals() {
  showJobsDone("done", totals.done);
  $("cpu").textContent = span(totals.cpu);
  $("credit").textContent = number(totals.credit);
}

async function showEverybody() {
  try {
    if (document.hidden) return;
    const { connected, results, credit, work } = JSON.parse(await requestText($("everybody").dataset.url));
    showJobsDone("results", results);
    $("connected").textContent = number(connected);
    $("all-credit").textContent = number(credit);
    $("work").hidden = !work;
    if (!work) return;
    $("work").querySelector(".title").textContent = work.name.startsWith("pymw_") ? "The newest program" : `The program “${work.name}”`;
    $("work").querySelector(".done").textContent = `${number(work.ended)} of ${number(work.calls)} done`;
    $("work").querySelector("progress").value = work.ended / work.calls;
  } catch {
    // The client says so if the server does not answer.
  } finally {
    setTimeout(showEverybody, REFRESH);
  }
}

// --- What is remembered. A browser may refuse that, and still help. ---

function remember(name, value) {
  try {
    localStorage.setItem(`pymw ${PROJECT} ${name}`, JSON.stringify(value));
  } catch {}
}

function recall(name) {
  try {
    return JSON.parse(localStorage.getItem(`pymw ${PROJECT} ${name}`)) ?? {};
  } catch {
    return {};
  }
}

// Another tab may have added to them.
function recallTotals() {
  const stored = recall("totals");
  for (const name in totals) totals[name] = Math.max(totals[name], stored[name] ?? 0);
  showTotals();
}

function addToTotals({ isDone, turn, credit }) {
  if (!isDone && !turn && !credit) return;
  if (isDone) totals.done++;
  if (turn) totals.cpu += turn;
  if (credit) totals.credit = credit;
  remember("totals", totals);
  showTotals();
}

// --- The client ---

function hear(message) {
  const { name, hasLeft, problem, cpu, saved, unsaved, end, isRefused, hasStopped } = message;
  if (hasStopped) return stop(STOPPED);
  if (end !== undefined) {
    return stop(isRefused ? `The project does not take this browser: ${end}.` : `This browser cannot help: ${end}`);
  }
  if (hasLeft) {
    tasks.get(name)?.remove();
    for (const map of [tasks, transfers, problems]) map.delete(name);
  } else if (name) showTask(message);
  if (problem !== undefined || cpu !== undefined) problems.set(name, problem);
  addToTotals(message);
  if (saved || unsaved) $("full").hidden = !unsaved;
  for (const part of ["says", "pausedUntil"]) news[part] = message[part] ?? news[part];
  showStatus();
}

function applyChoices() {
  const choices = Object.fromEntries(new FormData($("lend")));
  remember("choices", choices);
  client?.postMessage({
    name: choices.name.trim(),
    processors: Number(choices.processors),
    allProcessors: $("processors").length,
    share: Number(choices.share),
    interval: Number($("lend").dataset.interval),
    browser: navigator.userAgent.match(/(Firefox|Edg|OPR|Chrome|Version)\/[\d.]+/)?.[0] ?? "",
  });
}

// Only https pages get the lock, and lose it whenever they are hidden.
async function keepScreenOn() {
  const lock = await navigator.wakeLock?.request("screen").catch(() => undefined);
  if (client) wakeLock = lock;
  else lock?.release();
}

// Of two tabs, the one that was started later stops. Web Locks would be simpler, but plain http does not have them.
function watchOtherTabs() {
  const started = Date.now() + Math.random();
  tabs = new BroadcastChannel(`pymw ${PROJECT}`);
  tabs.onmessage = ({ data }) =>
    data < started ? stop("Another tab of this browser helps already.") : tabs.postMessage(started);
  tabs.postMessage(started);
}

async function start() {
  // Where the web server does not forbid frames, another site could place its own words over the button.
  if (self !== top) return show("This page helps only in a tab of its own.");
  const missing = NEEDED.find((name) => !self[name]);
  if (missing) return show(`This browser cannot help: it lacks ${missing}. A newer version may have it.`);
  show("Starting.");
  $("switch").textContent = "Stop helping";
  watchOtherTabs();
  const ours = tabs;
  await new Promise((resolve) => setTimeout(resolve, ANSWER));
  if (tabs !== ours) return;
  recallTotals();
  client = new Worker("client.js", { type: "module" });
  client.onmessage = ({ data }) => client && hear(data);
  // Without a message, one of its scripts did not load, and the browser does not tell why.
  client.onerror = ({ message }) => stop(message ? `This browser cannot help: ${message}` : NOT_LOADED);
  applyChoices();
  keepScreenOn();
}

function askToStop() {
  if (!client) return stop(STOPPED);
  client.postMessage({ stop: true });
  stopTimer = setTimeout(stop, STOPPING, STOPPED);
  $("switch").disabled = true;
  showStatus();
}

function stop(why) {
  clearTimeout(stopTimer);
  client?.terminate();
  tabs?.close();
  wakeLock?.release();
  client = tabs = wakeLock = stopTimer = undefined;
  news = {};
  for (const map of [tasks, transfers, problems]) map.clear();
  $("tasks").replaceChildren();
  $("switch").textContent = "Start helping";
  $("switch").disabled = false;
  show(why);
}

const all = navigator.hardwareConcurrency || 1,
  chosen = recall("choices");
for (let count = 1; count <= all; count++) $("processors").append(new Option(`${count} of ${all}`, count));
$("processors").value = Math.min(all, chosen.processors ?? Math.ceil(all / 2));
for (const id of ["share", "name"]) $(id).value = chosen[id] ?? $(id).value;
recallTotals();
if ($("everybody")) showEverybody();
$("lend").addEventListener("change", applyChoices);
// Enter would press the form's button, and so stop the work.
$("name").addEventListener("keydown", (event) => {
  if (event.key !== "Enter" || !tabs) return;
  event.preventDefault();
  applyChoices();
});
$("lend").addEventListener("submit", (event) => {
  event.preventDefault();
  if (tabs) askToStop();
  else start();
});
document.addEventListener("visibilitychange", () => {
  if (document.hidden) client?.postMessage({ save: true }); // a phone may end a hidden page at any moment
  else if (client) keepScreenOn();
});
$("switch").disabled = false; // a press before this would only load the page again
