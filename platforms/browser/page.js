// What the person sees and presses. The client works in a web worker, so that the page always answers.

const $ = (id) => document.getElementById(id),
  tasks = new Map();
const HOLD = "pymw"; // one page of a browser computes at a time
let client, release;

function show(text) {
  if ($("status").textContent !== text) $("status").textContent = text;
}

function summary() {
  if (tasks.size > 0) return `Computing ${tasks.size === 1 ? "a task" : `${tasks.size} tasks`}.`;
  return "Waiting for tasks.";
}

function showTask(name, fraction, saved) {
  if (!tasks.has(name)) {
    const item = document.createElement("li"),
      bar = document.createElement("progress");
    bar.setAttribute("aria-label", `Task ${name}`);
    item.append(name, document.createElement("small"), bar);
    $("tasks").append(item);
    tasks.set(name, item);
  }
  if (fraction > 0) tasks.get(name).querySelector("progress").value = fraction;
  if (saved)
    tasks.get(name).querySelector("small").textContent = `, saved at ${new Date(saved).toLocaleTimeString()}`;
}

function hear({ name, isStarting, fraction, saved, hasEnded, done, problem, refused, says }) {
  if (isStarting || fraction !== undefined || saved) showTask(name, fraction, saved);
  if (hasEnded) {
    tasks.get(name)?.remove();
    tasks.delete(name);
  }
  if (done !== undefined) $("done").textContent = done;
  if (refused) {
    stop();
    show(`The project does not take this browser: ${refused}.`);
  } else if (problem) show(`${summary()} There is a problem, and it is tried again: ${problem}`);
  else show(tasks.size === 0 && says ? `${summary()} The project says: ${says}` : summary());
}

function limits() {
  const form = new FormData($("lend"));
  const browser = navigator.userAgent.match(/(Firefox|Edg|OPR|Chrome|Version)\/[\d.]+/)?.[0] ?? "";
  return {
    processors: Number(form.get("processors")),
    share: Number(form.get("share")),
    name: form.get("name"),
    interval: Number($("lend").dataset.interval),
    browser,
  };
}

async function start() {
  // Where the web server does not forbid frames, another site could place its own words over the button.
  if (self !== top) return show("This page helps only in a tab of its own.");
  // Without locks, as where the page comes by plain http, nothing keeps a second page away.
  const isFree = await new Promise((resolve) => {
    if (!navigator.locks) return resolve(true);
    navigator.locks.request(HOLD, { ifAvailable: true }, (lock) => {
      resolve(lock !== null);
      return lock && new Promise((free) => (release = free));
    });
  });
  if (!isFree) return show("Another tab of this browser helps already.");
  show("Starting.");
  $("switch").textContent = "Stop helping";
  $("named").hidden = true;
  client = new Worker("client.js", { type: "module" });
  client.onmessage = ({ data }) => hear(data);
  client.onerror = async ({ message }) => {
    stop();
    const isReached = message || (await fetch("client.js").then(({ ok }) => ok, () => false));
    if (isReached) show(`This browser cannot help: ${message ?? "it is too old"}`);
    else show("The project's server does not answer. Press the button later.");
  };
  client.postMessage(limits());
}

function stop() {
  client?.terminate();
  client = undefined;
  release?.();
  tasks.clear();
  $("tasks").replaceChildren();
  $("switch").textContent = "Start helping";
  show("Nothing. Press the button to continue.");
}

const all = navigator.hardwareConcurrency || 1;
for (let count = 1; count <= all; count++) $("processors").append(new Option(`${count} of ${all}`, count));
$("processors").value = Math.ceil(all / 2);
$("lend").addEventListener("change", () => client?.postMessage(limits()));
$("lend").addEventListener("submit", (event) => {
  event.preventDefault();
  if (client) stop();
  else start();
});
$("switch").disabled = false; // a press before this would only load the page again
