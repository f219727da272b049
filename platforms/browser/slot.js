// Runs one job as a BOINC client does elsewhere: in a slot, the folder with its files, it starts PyMW's worker. That checks
// the signatures, has the task started, and writes result and log. Both are programs of the wasi runtime, and take turns.
import { at, contentOf, decode, encode, file, folder, writeAt } from "./files.js";
import { Guest } from "./guest.js";
import { startSupervisor } from "./supervisor.js";

const CHANNEL = 1024,
  STATUS = 5 * CHANNEL,
  TRICKLE_UP = 6 * CHANNEL; // in the memory that client and worker share
const TURN = 500; // milliseconds that a task computes at a time
const LONGEST_STEP = 900; // milliseconds; the worker takes a step of more than a second for sleep (clock.py)
const KEPT = 2 ** 20; // bytes of what a task has printed last
const OWN_STATUSES = [71, 73, 75, 76, 77, 78, 79]; // by which the runtime says how the task has ended

const through = (parts, stream) => new Response(new Blob(parts).stream().pipeThrough(stream)).arrayBuffer();

// A snapshot has the task's used memory, of which most compresses well.
async function packed({ blocks, ...others }) {
  const parts = await through(
    blocks.map(([, part]) => part),
    new CompressionStream("gzip"),
  );
  return { ...others, starts: blocks.map(([start]) => start), parts };
}

async function unpacked({ starts, parts, ...others }) {
  const bytes = new Uint8Array(await through([parts], new DecompressionStream("gzip"))),
    size = bytes.length / starts.length;
  return {
    ...others,
    blocks: starts.map((start, index) => [start, bytes.subarray(index * size, (index + 1) * size)]),
  };
}

const rest = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));

export class Slot {
  // module: of the runtime. library, worker: the bytes of their archives. job: options, inputs (bytes, by name), digests
  // (MD5, by name), about (text of init_data.xml). saved: what `save` got in an earlier run of this job.
  // version: identifies the app version.
  // share: of the time, in which it computes. isOverdue: an earlier run has exceeded the task's time limit.
  // client: beginSave() and save(state); message(text); progress(fraction, cpu, turn), with the seconds of the whole task
  // and of its last turn; and now(allowed), which returns the client's clock and lets the client end this run if the next
  // call does not come within that many milliseconds.
  constructor({ module, version, archives: { library, worker }, job, saved, share, isOverdue }, client) {
    Object.assign(this, { module, version, job, share, isOverdue, client });
    const own = { boinc_mmap_file: file(new Uint8Array(8 * CHANNEL)), "init_data.xml": file(job.about) };
    this.slot =
      saved?.slot ??
      folder(Object.fromEntries(Object.entries(job.inputs).map(([name, bytes]) => [name, file(bytes)])));
    for (const [name, node] of Object.entries(own)) this.slot.entries.set(name, node);
    this.before = saved?.snapshot;
    this.earlier = saved?.cpu ?? 0; // seconds
    this.cpu = 0;
    this.memory = this.slot.entries.get("boinc_mmap_file");
    this.page = folder({
      given: file(
        Object.entries(job.digests)
          .map(([name, md5]) => `${md5} ${name}\n`)
          .join(""),
      ),
      stdout: file(),
      stderr: file(),
      requests: file(),
    });
    this.printed = saved?.printed ?? { stdout: file(), stderr: file() };
    this.archives = saved?.archives ?? [file(), file()];
    for (const [index, data] of [library, worker].entries()) {
      Object.assign(this.archives[index], { data, size: data.length });
    }
    this.root = folder({
      slot: this.slot,
      page: this.page,
      lib: folder({ "library.zip": this.archives[0] }, true),
      in: folder({ "worker.zip": this.archives[1] }, true),
    });
    this.stderr = file();
  }

  // Returns how the worker has ended: its exit status, what it said, and the files that it has left, with their MD5.
  async run() {
    const { slot, page, lib, in: inputs } = Object.fromEntries(this.root.entries);
    this.busySince = await this.client.now();
    const supervisor = await startSupervisor({
      module: this.module,
      version: this.version,
      options: this.job.options,
      folders: { "/slot": slot, "/page": page, "/lib": lib, "/in": inputs },
      print: (_, bytes) => writeAt(this.stderr, bytes, this.stderr.size),
    });
    await this.takeTurns(supervisor);
    const made = at(page, "made"),
      lines = made ? decode(contentOf(made)).split("\n").filter(Boolean) : [];
    const digests = Object.fromEntries(lines.map((line) => [line.slice(33), line.slice(0, 32)]));
    const files = Object.fromEntries(Object.keys(digests).map((name) => [name, contentOf(at(slot, name))]));
    return {
      status: supervisor.status,
      stderr: decode(contentOf(this.stderr)),
      files,
      digests,
      cpu: this.earlier + this.cpu,
    };
  }

  // The worker's clock stands still during pauses, so a time limit does not depend on the volunteer's share.
  async takeTurns(supervisor) {
    let unseen = 0; // milliseconds by which its clock is behind
    for (let isRunning = supervisor.status === null; isRunning; isRunning = await supervisor.go()) {
      await this.obey();
      this.listen();
      if (unseen <= 0 && this.task?.status === null && !this.isResting) unseen = await this.compute();
      else if (unseen <= 0) await rest((unseen = supervisor.pause));
      const step = Math.min(unseen, LONGEST_STEP);
      supervisor.pass(BigInt(Math.round(1e6 * step)));
      unseen -= step;
      this.tell();
    }
  }

  // Does what the worker has asked for.
  async obey() {
    const command = this.page.entries.get("command");
    if (command) {
      this.page.entries.delete("command");
      this.begin(decode(contentOf(command)).split("\0"));
    }
    const requests = this.page.entries.get("requests"),
      lines = decode(contentOf(requests)).split("\n");
    requests.size = 0;
    for (const line of lines) {
      if (line === "save") await this.save();
      else if (line === "suspend" || line === "resume") this.isResting = line === "suspend";
      else if (line === "kill" || line === "stop") this.task.status ??= 75;
    }
  }

  // Starts a command of the runtime, whose options are those of the native program (host/options.zig), and --timeout.
  begin(words) {
    const options = { "--folder": [], "--read": [], "--env": [] },
      end = words.indexOf("--");
    for (let i = 0; i < end; i += 2) {
      if (words[i] in options && Array.isArray(options[words[i]])) options[words[i]].push(words[i + 1]);
      else options[words[i]] = words[i + 1];
    }
    const nodes = (pairs) =>
      Object.fromEntries(
        pairs.map((pair) => {
          const middle = pair.indexOf("=");
          return [pair.slice(0, middle), at(this.root, pair.slice(middle + 1))];
        }),
      );
    this.limit = 1000 * Number(options["--timeout"] ?? Infinity);
    this.place = options["--snapshot"].split("/");
    this.task = new Guest({
      arguments: ["python", ...words.slice(end + 1)],
      environment: options["--env"],
      folders: {
        ...nodes(options["--folder"]),
        "/lib": this.root.entries.get("lib"),
        "/in": folder(nodes(options["--read"]), true),
      },
      key: Uint8Array.from(options["--seed"].match(/../g), (digits) => parseInt(digits, 16)),
      print: (number, bytes) => this.print(number === 1 ? "stdout" : "stderr", bytes),
      room: Number(options["--room"] ?? Infinity),
    });
  }

  // The worker gets what is new. A task that continues from a snapshot has its last words from before printed again.
  print(name, bytes) {
    const printed = this.printed[name],
      stream = this.page.entries.get(name);
    writeAt(stream, bytes, stream.size);
    writeAt(printed, bytes, printed.size);
    if (printed.size > 2 * KEPT) this.printed[name] = file(contentOf(printed).slice(-KEPT));
  }

  // Lets the task run for a turn, and then pauses for the volunteer's share. Returns the milliseconds of the turn.
  async compute() {
    const { task, client } = this;
    if (this.isOverdue) return this.limit + TURN;
    const start = await client.now(Math.max(0, this.limit - 1000 * (this.earlier + this.cpu)));
    task.until = Date.now() + TURN;
    await (task.exports ? task.go() : this.startTask());
    const end = await client.now();
    this.cpu += (end - start) / 1000;
    client.progress(this.fraction, this.earlier + this.cpu, (end - start) / 1000);
    if (OWN_STATUSES.includes(task.status) && task.hasExited)
      this.saved().entries.set("snapshot.old", folder({ exit: file() }));
    await this.pause(end - this.busySince);
    this.busySince = await client.now();
    return end - start;
  }

  async startTask() {
    const { task, before } = this;
    task.load(this.module);
    if (!before || !this.saved().entries.has("snapshot")) return task.start();
    for (const name in this.printed) this.page.entries.set(name, file(contentOf(this.printed[name]).slice()));
    this.before = undefined;
    return task.resume(await unpacked(before));
  }

  // Pauses in steps, since the volunteer may choose another share, or leave. busy: milliseconds since the last pause.
  async pause(busy) {
    const start = performance.now();
    for (;;) {
      if (this.mustSave) await this.save();
      const left = start + (busy * (1 - this.share)) / this.share - performance.now();
      if (left <= 0) return;
      await rest(Math.min(left, TURN));
    }
  }

  saved() {
    return at(this.root, this.place.slice(0, -1).join("/"));
  }

  async save() {
    this.mustSave = false;
    if (!this.task?.exports || this.task.status !== null) return;
    this.client.beginSave();
    const { entries } = this.saved(),
      before = entries.get("snapshot");
    entries.set("snapshot", file(new Uint8Array((before?.size ?? 0) + 1))); // by its size the worker sees that it is new
    const { slot, printed, archives } = this,
      contents = archives.map(({ data }) => data),
      snapshot = await packed(this.task.snapshot());
    for (const node of archives) node.data = new Uint8Array(); // they come with the app version again
    await this.client.save({ slot, snapshot, printed, archives, cpu: this.earlier + this.cpu });
    for (const [index, data] of contents.entries()) archives[index].data = data;
  }

  tell() {
    const { task } = this,
      size = (task?.exports?.memory.buffer.byteLength ?? 0) / 2, // at least: malloc may leave half of it untouched
      status = task?.status ?? "";
    this.page.entries.set("state", file(`${this.cpu} ${size} ${status}`));
  }

  // Reads what the worker says to the client.
  listen() {
    const receive = (channel) => {
      const { data } = this.memory,
        isFull = data[channel] === 1;
      data[channel] = 0;
      return isFull ? decode(data.subarray(channel + 1, data.indexOf(0, channel + 1))) : "";
    };
    const fraction = receive(STATUS).match(/<fraction_done>(.*?)</);
    if (fraction) this.fraction = Number(fraction[1]);
    if (receive(TRICKLE_UP)) {
      this.client.message(decode(contentOf(this.slot.entries.get("trickle_up.xml"))));
      this.slot.entries.delete("trickle_up.xml");
    }
  }
}
