// A BOINC client in a web worker: it asks the project's scheduler for tasks, has them computed, uploads what they have made,
// and reports them, by the protocol of all clients.
import { load } from "./application.js";
import { all, block, element, escape, raw, value } from "./markup.js";
import { get, put, remove } from "./storage.js";

const PLATFORM = "wasm32-browser",
  VERSION = [8, 2, 0]; // whose protocol this is
const MEMORY = 2 ** 30; // bytes that a task may have
const DISK = 2 ** 36; // bytes; BOINC's server sends nothing without room, and browsers do not say how much there is
const FPOPS = 2e9; // operations a second, half of a typical computer's; the server learns how long tasks take here
const TURN = 500; // milliseconds that a task computes before it looks whether there is something else to do
const NEW = 3_600_000; // milliseconds after which it counts how much of the time the page is open
const FIRST_RETRY = 10,
  LONGEST_RETRY = 600; // seconds
const FILES_UPLOADED = 5,
  COMPUTE_ERROR = 3,
  ABORTED = 6; // states of a result
const ABORTED_BY_PROJECT = 202,
  DOWNLOAD_FAILED = -186;
const PASSING = [-183, -138]; // error numbers: the project or its database is stopped

const seconds = (count) => new Promise((resolve) => setTimeout(resolve, 1000 * count));
const version = ["major_version", "minor_version", "release"]
  .map((part, index) => element(part === "release" ? "core_client_release" : `core_client_${part}`, VERSION[index]))
  .join("");

let state; // what is kept: who this client is, its tasks, and the reports that no scheduler has acknowledged
let limits; // what the person lends: processors, share of the time
let wake = () => {};
let scheduler; // its URL
const processors = new Map(); // the running tasks' web workers, by the tasks' names
const applications = new Map();
let lastRequest = Date.now();
const messages = []; // of running tasks, for the project

const tell = (message) => postMessage(message);
// A browser that stores nothing, or is full, can still help until the page is closed.
const keep = () =>
  put("client", state).catch((failure) => tell({ problem: `nothing can be saved: ${failure.message}` }));

// The project's own address, whatever host it is reached by: a page can use no other.
const local = (url) => new URL(new URL(url).pathname, self.location.origin);

async function post(url, body) {
  const answer = await fetch(url, { method: "POST", body });
  if (!answer.ok) throw new Error(`the project's server answers ${answer.status}`);
  return answer.text();
}

async function download(url, nbytes) {
  const answer = await fetch(local(url));
  if (!answer.ok) throw Object.assign(new Error(`${url}: ${answer.status}`), { isMissing: answer.status === 404 });
  const bytes = new Uint8Array(await answer.arrayBuffer());
  if (nbytes !== undefined && bytes.length !== nbytes)
    throw new Error(`${url} has ${bytes.length} bytes instead of ${nbytes}`);
  return bytes;
}

// --- The scheduler ---

function request() {
  const free = Math.max(0, limits.processors - Object.keys(state.tasks).length);
  state.opened += Date.now() - lastRequest; // of the time since it joined
  lastRequest = Date.now();
  const held = Object.keys(state.tasks).map((name) => block("other_result", element("name", name)));
  return block(
    "scheduler_request",
    element("authenticator", state.key),
    element("hostid", state.hostid),
    element("rpc_seqno", state.seqno),
    version,
    element("allow_multiple_clients", 1),
    element("work_req_seconds", free),
    element("cpu_req_secs", free),
    element("cpu_req_instances", free),
    element("platform_name", PLATFORM),
    element("client_cap_plan_class", 1),
    state.codeSignKey && block("code_sign_key", `${state.codeSignKey}\n`),
    block(
      "working_global_preferences",
      block(
        "global_preferences",
        element("max_ncpus_pct", (100 * limits.processors) / navigator.hardwareConcurrency),
        element("cpu_usage_limit", 100 * limits.share),
      ),
    ),
    block("time_stats", element("on_frac", Math.min(1, (state.opened + NEW) / (Date.now() - state.since + NEW)))),
    block(
      "host_info",
      element("host_cpid", state.cpid),
      element("domain_name", ""),
      element("p_ncpus", navigator.hardwareConcurrency),
      element("p_fpops", FPOPS),
      element("m_nbytes", MEMORY * limits.processors),
      element("d_total", DISK),
      element("d_free", DISK),
      element("os_name", "Browser"),
      element("os_version", escape(limits.browser)),
    ),
    ...Object.values(state.reports),
    ...messages.map(({ name, time, text }) =>
      block("msg_from_host", element("result_name", name), element("time", time), text),
    ),
    block("other_results", ...held),
  );
}

// The project's front page says where its scheduler is.
async function findScheduler() {
  const page = await (await fetch("../")).text();
  const found = page.match(/rel="boinc_scheduler" href="([^"]+)"|<scheduler>([^<]+)</);
  if (!found) throw new Error("the project's page names no scheduler");
  return local(found[1] ?? found[2]);
}

async function contact() {
  scheduler ??= await findScheduler();
  const sent = messages.length,
    reply = await post(scheduler, request());
  if (!reply.includes("</scheduler_reply>")) throw new Error("the project's server sent half an answer");
  messages.splice(0, sent);
  if (state.hostid) state.seqno++;
  if (value(reply, "hostid")) Object.assign(state, { hostid: Number(value(reply, "hostid")), seqno: 0 });
  if (raw(reply, "code_sign_key")) state.codeSignKey = raw(reply, "code_sign_key").trim();
  for (const name of all(reply, "result_ack").map((text) => value(text, "name"))) delete state.reports[name];
  const useless = all(reply, "result_abort").map((text) => value(text, "name"));
  const late = all(reply, "result_abort_if_not_started")
    .map((text) => value(text, "name"))
    .filter((name) => !processors.has(name));
  for (const name of [...useless, ...late])
    if (state.tasks[name]) await finish(name, { status: ABORTED_BY_PROJECT, state: ABORTED });
  const files = Object.fromEntries(all(reply, "file_info").map((text) => [value(text, "name"), text]));
  const named = (tag) => Object.fromEntries(all(reply, tag).map((text) => [value(text, "name"), text]));
  const workunits = named("workunit"),
    versions = all(reply, "app_version");
  for (const [name, result] of Object.entries(named("result"))) {
    const workunit = workunits[value(result, "wu_name")];
    const app = versions.find((text) =>
      ["version_num", "plan_class"].every((tag) => value(text, tag) === value(result, tag)),
    );
    const texts = [app, workunit, result]
      .flatMap((text) => all(text, "file_ref"))
      .map((text) => value(text, "file_name"));
    state.tasks[name] ??= {
      result,
      workunit,
      app,
      files: Object.fromEntries(texts.map((file) => [file, files[file]])),
    };
  }
  await keep();
  tell({
    credit: Number(value(reply, "user_total_credit")),
    says:
      all(reply, "message")
        .map((text) => text.trim())
        .at(-1) ?? "",
  });
  const delay = Math.max(Number(value(reply, "request_delay")), 1);
  return { delay, next: Math.max(delay, Number(value(reply, "next_rpc_delay")) || LONGEST_RETRY) };
}

// --- Tasks ---

const references = (text) =>
  all(text, "file_ref").map((file) => [value(file, "open_name"), value(file, "file_name")]);

// The client splits a command line at white space; quotes group, nothing escapes.
const split = (line) =>
  [...line.matchAll(/(?:[^\s"']+|"[^"]*"|'[^']*')+/g)].map(([word]) => word.replace(/["']/g, ""));

async function start(name) {
  const { workunit, app, files } = state.tasks[name],
    worker = new Worker("task.js", { type: "module" });
  processors.set(name, { worker });
  worker.onmessage = ({ data }) => hear(name, data);
  worker.onerror = ({ message }) => hear(name, { failed: message });
  tell({ name, isStarting: true });
  try {
    const fetchFile = (file) => download(value(files[file], "url"), Number(value(files[file], "nbytes")));
    const launcher = value(all(app, "file_ref")[0], "file_name");
    if (!applications.has(launcher)) applications.set(launcher, load(launcher, fetchFile, MEMORY));
    const { module, archives, keys } = await applications.get(launcher);
    const saved = await get(`slot ${name}`).catch(() => undefined),
      before = saved?.cpu ?? 0,
      missing = saved ? [] : references(workunit);
    const inputs = await Promise.all(missing.map(async ([logical, file]) => [logical, await fetchFile(file)]));
    const digests = Object.fromEntries(
      references(workunit).map(([logical, file]) => [logical, value(files[file], "md5_cksum")]),
    );
    const about = block(
      "app_init_data",
      element("hostid", state.hostid),
      element("client_pid", 1),
      element("ncpus", 1),
      element("wu_cpu_time", before),
      element("starting_elapsed_time", before),
      element("rsc_disk_bound", value(workunit, "rsc_disk_bound")),
      element("checkpoint_period", limits.interval),
    );
    const options = split(value(workunit, "command_line")),
      range = options.indexOf("--python");
    if (range >= 0) options.splice(range, 2); // for launchers that choose a Python
    const job = { options: [...keys, ...options], inputs: Object.fromEntries(inputs), digests, about };
    worker.postMessage({ name, module, archives, job, saved, share: limits.share });
  } catch (failure) {
    release(name);
    applications.clear();
    if (!failure.isMissing) throw failure; // the network may be back later
    await finish(name, { status: DOWNLOAD_FAILED, state: 1, stderr: failure.message });
  }
}

async function hear(name, message) {
  const processor = processors.get(name);
  if (!processor) return;
  if (message.stopWord) processor.stopWord = message.stopWord;
  if (message.text) messages.push({ name, time: Math.round(Date.now() / 1000), text: message.text });
  if (message.fraction !== undefined || message.saved || message.problem) tell(message);
  // The page could not go on, for example without memory. The task starts again later, from where it was saved.
  if (message.failed) {
    release(name);
    tell({ problem: message.failed });
  }
  if (message.ended) await deliver(name, message.ended);
}

// Returns "" when the server has a file, or why it never takes it, as a client reports that.
async function upload(url, body) {
  for (let pause = FIRST_RETRY; ; pause = Math.min(2 * pause, LONGEST_RETRY)) {
    const answer = await post(url, body).catch(String),
      status = value(answer, "status");
    if (status === "0") return "";
    if (status === "-1") return element("error_msg", escape(value(answer, "message")));
    tell({ problem: value(answer, "message") || answer });
    await seconds(pause);
  }
}

function release(name) {
  processors.get(name)?.worker.terminate();
  processors.delete(name);
}

// Uploads what a task has made. Until that has worked, the task counts as running.
async function deliver(name, { status, stderr, files, digests, cpu }) {
  if ("boinc_temporary_exit" in files) return release(name); // the worker wants to be started again later
  const { result, files: known } = state.tasks[name],
    infos = [],
    isDone = "boinc_finish_called" in files;
  for (const [logical, file] of isDone ? references(result) : []) {
    if (!(logical in files)) continue;
    const about = known[file],
      nbytes = files[logical].length,
      md5 = element("md5_cksum", digests[logical]);
    const head = block(
      "file_info",
      element("name", file),
      block("xml_signature", raw(about, "xml_signature").trim()),
      element("max_nbytes", value(about, "max_nbytes")),
    );
    const body = `<data_server_request>\n${version}<file_upload>\n${head}${element("nbytes", nbytes)}${md5}<offset>0</offset>\n<data>\n`;
    const refusal = await upload(local(value(about, "url")), new Blob([body, files[logical]]));
    infos.push(block("file_info", element("name", file), element("nbytes", nbytes), md5, refusal));
  }
  await finish(name, { status, state: isDone ? FILES_UPLOADED : COMPUTE_ERROR, stderr, cpu, infos });
}

// Forgets a task, and keeps the report of it.
async function finish(name, { status, state: reached, stderr = "", cpu = 0, infos = [] }) {
  const { app } = state.tasks[name],
    said = stderr.slice(-60_000).replaceAll("]]>", "]] >");
  release(name);
  delete state.tasks[name];
  state.reports[name] = block(
    "result",
    element("name", name),
    element("final_cpu_time", cpu),
    element("final_elapsed_time", cpu),
    element("exit_status", status),
    element("state", reached),
    element("platform", PLATFORM),
    element("version_num", value(app, "version_num")),
    block("stderr_out", `<![CDATA[\n<stderr_txt>\n${said}\n</stderr_txt>\n]]>\n`),
    ...infos,
  );
  if (reached === FILES_UPLOADED) state.done++;
  await keep();
  await remove(`slot ${name}`).catch(() => undefined);
  tell({ name, hasEnded: true, done: state.done });
  wake();
}

// --- The client ---

async function run() {
  let retry = FIRST_RETRY;
  for (;;) {
    let pause;
    try {
      if (!state) {
        state = await join(limits.name);
        await keep();
      }
      const { delay, next } = await contact();
      await Promise.all(
        Object.keys(state.tasks)
          .filter((name) => !processors.has(name))
          .slice(0, limits.processors - processors.size)
          .map(start),
      );
      [pause, retry] = [next, FIRST_RETRY];
      tell({ problem: "" });
      await seconds(delay);
    } catch (failure) {
      if (failure.isRefusal) return tell({ refused: failure.message });
      tell({ problem: failure.message });
      pause = retry;
      retry = Math.min(2 * retry, LONGEST_RETRY);
    }
    const woken = new Promise((resolve) => (wake = resolve));
    await Promise.race([woken, seconds(pause)]);
  }
}

const random = () =>
  [...crypto.getRandomValues(new Uint8Array(16))].map((byte) => byte.toString(16).padStart(2, "0")).join("");

async function join(name) {
  const form = new URLSearchParams({
    email_addr: `${random()}@browser.invalid`,
    passwd_hash: random(),
    user_name: name.trim() || "Browser",
  });
  const reply = await (await fetch(`../create_account.php?${form}`)).text();
  if (!value(reply, "authenticator")) {
    const isRefusal = reply.includes("<error_msg>") && !PASSING.includes(Number(value(reply, "error_num")));
    throw Object.assign(new Error(value(reply, "error_msg") || "the project makes no account now"), { isRefusal });
  }
  return {
    key: value(reply, "authenticator"),
    hostid: 0,
    seqno: 0,
    cpid: random(),
    codeSignKey: "",
    since: Date.now(),
    opened: 0,
    tasks: {},
    reports: {},
    done: 0,
  };
}

onmessage = async ({ data }) => {
  const isFirst = limits === undefined;
  limits = { ...limits, ...data };
  for (const { worker } of processors.values()) worker.postMessage({ share: limits.share });
  if (!isFirst) return wake();
  state = await get("client").catch(() => undefined);
  if (state) tell({ done: state.done });
  setInterval(() => {
    for (const { stopWord } of processors.values()) if (stopWord) stopWord[0] = 1;
  }, TURN);
  await run();
};
