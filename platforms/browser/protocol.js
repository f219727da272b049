// What a BOINC client says to a project, and what the project's answers mean.
import { all, block, element, escape, raw, value } from "./markup.js";
import { NetworkError, local, requestText } from "./network.js";

export const MEMORY = 2 ** 30; // bytes that a task may have
export const DOWNLOADING = 1,
  COMPUTE_ERROR = 3,
  FILES_UPLOADED = 5,
  ABORTED = 6; // states of a result
const PLATFORM = "wasm32-browser";
const NAMELESS = "Browser";
const DISK = 2 ** 36; // bytes; BOINC's server sends nothing without room, and browsers do not say how much there is
const FPOPS = 2e9; // operations a second, half of a typical computer's; the server learns how long tasks take here
const NEW = 3_600_000; // milliseconds after which it counts how much of the time the page is open
const PASSING = [-183, -138]; // error numbers: the project or its database is stopped
// Whose protocol this is.
const VERSION =
  element("core_client_major_version", 8) + element("core_client_minor_version", 2) + element("core_client_release", 0);

export class Refused extends Error {}

const random = () =>
  [...crypto.getRandomValues(new Uint8Array(16))].map((byte) => byte.toString(16).padStart(2, "0")).join("");

// Makes an account, and returns the state of a new client: who it is, its tasks, and the reports that no scheduler has
// acknowledged.
export async function join(name) {
  const form = new URLSearchParams({
    email_addr: `${random()}@browser.invalid`,
    passwd_hash: random(),
    user_name: name || NAMELESS,
  });
  const reply = await requestText(`../create_account.php?${form}`),
    key = value(reply, "authenticator");
  if (!key) {
    const isRefusal = reply.includes("<error_msg>") && !PASSING.includes(Number(value(reply, "error_num")));
    throw new (isRefusal ? Refused : NetworkError)(value(reply, "error_msg") || "the project makes no account now");
  }
  const identity = { key, name, hostid: 0, seqno: 0, cpid: random(), codeSignKey: "" };
  return { ...identity, since: Date.now(), opened: 0, tasks: {}, reports: {} };
}

// Gives an account another name. Throws if it should be tried again.
export async function rename(key, name) {
  const form = new URLSearchParams({ account_key: key, name: name || NAMELESS });
  const reply = await requestText(`../am_set_info.php?${form}`);
  if (PASSING.includes(Number(value(reply, "error_num")))) throw new NetworkError(value(reply, "error_msg"));
}

// The project's front page says where its scheduler is.
export async function findScheduler() {
  const found = (await requestText("../")).match(/rel="boinc_scheduler" href="([^"]+)"|<scheduler>([^<]+)</);
  if (!found) throw new NetworkError("the project's page names no scheduler");
  return local(found[1] ?? found[2]);
}

// state: see `join`. limits: what the volunteer lends. messages: of running tasks. wanted: how many more tasks.
// held: the names of its tasks, including those that stay.
export function schedulerRequest(state, limits, messages, wanted, held) {
  return block(
    "scheduler_request",
    element("authenticator", state.key),
    element("hostid", state.hostid),
    element("rpc_seqno", state.seqno),
    VERSION,
    element("allow_multiple_clients", 1),
    element("work_req_seconds", wanted),
    element("cpu_req_secs", wanted),
    element("cpu_req_instances", wanted),
    element("platform_name", PLATFORM),
    element("client_cap_plan_class", 1),
    state.codeSignKey && block("code_sign_key", `${state.codeSignKey}\n`),
    block(
      "working_global_preferences",
      block(
        "global_preferences",
        // Servers round the number of processors down, so the percentage is rounded up.
        element("max_ncpus_pct", Math.ceil((10_000 * limits.processors) / limits.allProcessors) / 100),
        element("cpu_usage_limit", 100 * limits.share),
      ),
    ),
    block("time_stats", element("on_frac", Math.min(1, (state.opened + NEW) / (Date.now() - state.since + NEW)))),
    block(
      "host_info",
      element("host_cpid", state.cpid),
      element("domain_name", ""),
      element("p_ncpus", limits.allProcessors),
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
    block("other_results", ...held.map((name) => block("other_result", element("name", name)))),
  );
}

const byName = (reply, tag) => Object.fromEntries(all(reply, tag).map((text) => [value(text, "name"), text]));

// Returns the tasks in a scheduler's reply, by name: the tags of their result, workunit, app version and files.
function tasksIn(reply) {
  const [files, workunits, results] = ["file_info", "workunit", "result"].map((tag) => byName(reply, tag));
  const tasks = {};
  for (const [name, result] of Object.entries(results)) {
    const workunit = workunits[value(result, "wu_name")];
    const app = all(reply, "app_version").find((text) =>
      ["version_num", "plan_class"].every((tag) => value(text, tag) === value(result, tag)),
    );
    const names = [app, workunit, result].flatMap(references).map(([, file]) => file);
    tasks[name] = { result, workunit, app, files: Object.fromEntries(names.map((file) => [file, files[file]])) };
  }
  return tasks;
}

export function readReply(reply) {
  if (!reply.includes("</scheduler_reply>")) throw new NetworkError("the answer is incomplete, or the network wants you to sign in");
  const names = (tag) => Object.keys(byName(reply, tag)),
    says = all(reply, "message").at(-1)?.trim() ?? "";
  return {
    says,
    // The protocol has no tag for this, but BOINC's server and the embedded one use the same words.
    isKeyUnknown: /invalid or missing account key/i.test(says),
    hostid: Number(value(reply, "hostid")),
    codeSignKey: raw(reply, "code_sign_key").trim(),
    credit: Number(value(reply, "user_total_credit")),
    acknowledged: names("result_ack"),
    useless: names("result_abort"),
    uselessIfNotStarted: names("result_abort_if_not_started"),
    tasks: tasksIn(reply),
    delay: Number(value(reply, "request_delay")), // seconds until the next request, at least
    next: Number(value(reply, "next_rpc_delay")), // and at most
  };
}

// Returns the logical and the physical name of each file that a tag refers to.
export const references = (text) =>
  all(text, "file_ref").map((file) => [value(file, "open_name"), value(file, "file_name")]);

// Returns the worker's options in a command line. A client splits it at white space; quotes group, nothing escapes.
export function optionsOf(command) {
  const words = command.match(/(?:[^\s"']+|"[^"]*"|'[^']*')+/g) ?? [],
    range = words.indexOf("--python");
  if (range >= 0) words.splice(range, 2); // for launchers that choose a Python
  return words.map((word) => word.replace(/["']/g, ""));
}

// Returns how an output is uploaded. about: its file_info.
export const destination = (about) => ({
  url: local(value(about, "url")),
  file: value(about, "name"),
  maxBytes: value(about, "max_nbytes"),
  certificate: raw(about, "xml_signature").trim(),
});

// Uploads an output to its destination, and returns its tag for the report. Throws if it must be tried again.
export async function upload({ url, file, maxBytes, certificate }, bytes, md5) {
  const name = element("name", file),
    facts = element("nbytes", bytes.length) + element("md5_cksum", md5);
  const about = block("file_info", name, block("xml_signature", certificate), element("max_nbytes", maxBytes));
  const head = `<data_server_request>\n${VERSION}<file_upload>\n${about}${facts}<offset>0</offset>\n<data>\n`;
  const answer = await requestText(url, { body: new Blob([head, bytes]) }),
    status = value(answer, "status");
  if (status !== "0" && status !== "-1") throw new NetworkError(value(answer, "message") || "an upload has failed");
  return block("file_info", name, facts, status === "0" ? "" : element("error_msg", escape(value(answer, "message"))));
}

// Returns the report of a task. status: its exit status. reached: its state. outputs: what `upload` has returned.
export function report(name, { app }, { status, reached, stderr = "", cpu = 0, outputs = [] }) {
  const said = stderr.slice(-60_000).replaceAll("]]>", "]] >");
  return block(
    "result",
    element("name", name),
    element("final_cpu_time", cpu),
    element("final_elapsed_time", cpu),
    element("exit_status", status),
    element("state", reached),
    element("platform", PLATFORM),
    element("version_num", value(app, "version_num")),
    block("stderr_out", `<![CDATA[\n<stderr_txt>\n${said}\n</stderr_txt>\n]]>\n`),
    ...outputs,
  );
}
