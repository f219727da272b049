// The input files of jobs. A job has the `digests` of its downloads (MD5, by logical name), and a function `inputs` that
// returns the bytes of all files by logical name.
import { value } from "./markup.js";
import { secretIn } from "./messages.js";
import { NetworkError, local, request } from "./network.js";
import { references } from "./protocol.js";

// info: the file's file_info.
export async function download(info, headers) {
  const url = value(info, "url"),
    nbytes = Number(value(info, "nbytes"));
  const bytes = await request(local(url), { headers });
  if (bytes.length !== nbytes) throw new NetworkError(`${url} has ${bytes.length} bytes instead of ${nbytes}`, 200);
  return bytes;
}

// names: pairs of logical and physical name. known: a Map of the files that need no download; it gets the others.
function inputsOf({ files }, names, known) {
  const listed = names.filter(([, file]) => Object.hasOwn(files, file));
  const digests = listed.map(([logical, file]) => [logical, value(files[file], "md5_cksum")]);
  const load = async ([logical, file], bytes) => {
    if (!bytes.has(file)) bytes.set(file, await download(files[file]));
    return [logical, bytes.get(file)];
  };
  const inputs = async () => {
    const bytes = known ?? new Map(); // a long task must not have its files in memory twice
    return Object.fromEntries(await Promise.all(names.map((pair) => load(pair, bytes))));
  };
  return { digests: Object.fromEntries(digests), inputs };
}

// task: as in the scheduler's reply. Its invitation is only for the page.
export function inputsOfTask(task) {
  const names = references(task.workunit).filter(([logical]) => !secretIn(logical));
  return inputsOf(task, names);
}

// The files of a stay's last guest: the next one usually has the same code.
export class GuestFiles {
  // task: the one that stays. The project never sends its files with a guest.
  constructor(task) {
    this.task = task;
    this.kept = new Map();
  }

  names() {
    return [...this.kept.keys()];
  }

  // guest: the job of an answer. Throws if one of its files is missing.
  admit(guest) {
    const available = new Map([...this.kept, ...guest.files]);
    this.kept = new Map();
    for (const file of guest.inputs.values()) {
      if (available.has(file)) this.kept.set(file, available.get(file));
      else if (!Object.hasOwn(this.task.files, file)) throw new Error(`the project has not sent the file ${file}`);
    }
    return inputsOf(this.task, [...guest.inputs], this.kept);
  }
}
