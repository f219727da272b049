// Writes the asks of a stay, and reads the project's answers. pymw_worker/stay/messages.py describes their fields.
import { FormatError, matching, pack, read } from "./container.js";
import { encode } from "./files.js";

export const BEAT = 2; // seconds between the asks of a stay whose job is running
export const HOLD = 5; // seconds for which a project may keep an ask waiting
export const SILENCE = 8; // seconds without contact after which either side gives the stay up
export const MOST_BYTES = 8 << 20; // of a message
export const MOST_INLINE = 1 << 20; // bytes of the output files in an ask
export const MOST_NAMES = 200; // in each list

const MOST_STDERR = 60_000; // characters
const INVITATION = /^pymw_stay_([0-9a-f]{32})$/;
const NEXT = /^(job|nothing|cancel|leave)$/;
const NAME = /^\w[\w.+-]{0,249}$/;
const INPUT = /^([^ ]+) ([^ ]+)$/;
const OUTPUT = /^([^ ]+) ([^ ]+) ([0-9]{1,18}) ([0-9a-f.]{1,600})$/;
const FILES = "files/";

// Returns the secret of an invitation; undefined if this logical name is not one.
export const secretIn = (logical) => INVITATION.exec(logical)?.[1];

export function packAsk({ secret, job = "", state = "", status = 0, stderr = "", outputs = {}, has = [], ...numbers }) {
  const facts = { secret, job, state, status: String(status), has: has.join(" ") };
  for (const name of ["cpu", "elapsed", "progress", "wait", "left"]) facts[name] = (numbers[name] ?? 0).toFixed(6);
  // The messages of all tasks go with the client's requests.
  const members = { stderr: encode(stderr.slice(-MOST_STDERR)), message: encode("") };
  for (const [logical, bytes] of Object.entries(outputs)) members[`outputs/${logical}`] = bytes;
  return pack("ask", facts, members);
}

function checkedName(text = "") {
  if (text.includes("..") || text.endsWith(".")) throw new FormatError(`"${text.slice(0, 50)}" is not a name`);
  return matching(NAME, text)[0];
}

function linesOf(fact = "") {
  const lines = fact.split("\n").filter(Boolean);
  if (lines.length > MOST_NAMES) throw new FormatError(`a list has more than ${MOST_NAMES} items`);
  return lines;
}

function readJob(facts, members) {
  const inputs = new Map();
  for (const line of linesOf(facts.get("inputs"))) {
    const [, logical, file] = matching(INPUT, line);
    inputs.set(checkedName(logical), checkedName(file));
  }
  const outputs = new Map();
  for (const line of linesOf(facts.get("outputs"))) {
    const [, logical, file, maxBytes, certificate] = matching(OUTPUT, line);
    outputs.set(checkedName(logical), { file: checkedName(file), maxBytes, certificate });
  }
  const files = new Map();
  for (const [member, bytes] of members) {
    if (member.startsWith(FILES)) files.set(checkedName(member.slice(FILES.length)), bytes);
  }
  return { name: checkedName(facts.get("job")), command: facts.get("command") ?? "", inputs, outputs, files };
}

// Returns what to do `next`, and the `job` if there is one. Throws FormatError.
export function readAnswer(bytes) {
  const { facts, members } = read(bytes, "answer");
  if (members.size > MOST_NAMES) throw new FormatError(`the answer has more than ${MOST_NAMES} members`);
  const [next] = matching(NEXT, facts.get("next") ?? "");
  return next === "job" ? { next, job: readJob(facts, members) } : { next };
}
