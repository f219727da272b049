// Runs the module with Python (docs/scientists/wasi.md), and answers its calls as platforms/wasi/host/ does.
import {
  DEVICE,
  FILE,
  FOLDER,
  NoMemory,
  Refusal,
  change,
  contentOf,
  decode,
  encode,
  error,
  file,
  find,
  folder,
  refuse,
  rename,
  resize,
  writeAt,
} from "./files.js";
import { PAGE, RETURNED, WANTED } from "./module.js";
import { hash } from "./numbers.js";
import { fill } from "./random.js";

export const SUSPENDED = 1;
const SECOND = 1_000_000_000n,
  STEP = 1000n,
  DATE = 1_767_225_600n * SECOND; // 2026-01-01
const MAX_FILES = 1024;
const CREATE = 1,
  FOLDER_ONLY = 2,
  NEW_ONLY = 4,
  EMPTY = 8,
  APPEND = 1,
  READ = 2n,
  WRITE = 64n,
  ALL_RIGHTS = (1n << 30n) - 1n;

class Exit extends Error {
  constructor(status) {
    super(`exit status ${status}`);
    this.status = status;
  }
}

// How the program ends for which the host is to blame (host/messages.zig).
const NO_MEMORY = 77,
  STACK_OVERFLOW = 78,
  TRAP = 79;

// A task's polls (module.js) cost little time if they are rare, but must not be rare in a loop with slow rounds.
const LONGEST_STRIDE = 64, // safe points
  SLOW_POLL = 20; // milliseconds

// A call that may wait for a promise gets its own stack, where the browser has such calls. Ours never wait.
const onNewStack = (call) => WebAssembly.promising?.(call) ?? call;
const STACK = 32 << 10; // bytes of C's stack for each of these; about 70 nested evaluation loops

// A call on another stack has failed; only its promise knows why.
class Nested extends Error {
  constructor(promise) {
    super();
    this.promise = promise;
  }
}

async function unnested(run) {
  try {
    return await run();
  } catch (failure) {
    if (failure instanceof Nested) return unnested(() => failure.promise);
    throw failure;
  }
}

// Browsers have no class for it.
const isStackOverflow = (failure) => /call stack|too much recursion/i.test(failure.message);

export class Guest {
  // folders: by the names that the program knows them by. key: of its random bytes. print(number, bytes): for stdout (1) and
  // stderr (2). isSupervisor: it gets the real date, and returns to the host to sleep; the host advances its other
  // clocks with `pass`. A task advances its own. room: bytes that a file may have.
  constructor({ arguments: words, environment, folders, key, print, isSupervisor = false, room = Infinity }) {
    Object.assign(this, { words, environment, print, room, isSupervisor });
    this.steady = SECOND; // some programs take a clock that begins at 0 for one that is not there
    this.processor = 0n;
    this.chance = { key, blocks: 0 };
    this.files = [0, 1, 2].map((number) => ({ node: { kind: DEVICE }, number }));
    const given = { ...folders, "/dev": folder({ null: { kind: DEVICE } }, true) };
    this.roots = Object.values(given);
    for (const [name, node] of Object.entries(given)) this.files.push({ node, path: [node], place: "", given: name });
    this.status = null;
    this.until = Infinity; // the time at which it stops
    this.pause = 0; // milliseconds that the supervisor wants to wait
  }

  load(module) {
    const imports = { sched_yield: () => (this.exports.pymw_call.value === WANTED ? this.deepen() : this.poll()) };
    for (const [name, call] of Object.entries(calls)) {
      imports[name] = (...values) => {
        try {
          return call(this, ...values) ?? 0;
        } catch (failure) {
          if (failure instanceof Refusal) return failure.number;
          if (isStackOverflow(failure)) throw failure;
          if (failure instanceof RangeError) return error.fault; // an address outside of the memory
          throw failure;
        }
      };
    }
    this.exports = new WebAssembly.Instance(module, { wasi_snapshot_preview1: imports }).exports;
    this.stopAddress = this.exports.pymw_stop_address();
    this.stride = 1;
    this.polled = 0;
    if (WebAssembly.promising) this.exports.pymw_floor.value = this.exports.__stack_pointer.value - STACK;
  }

  // Runs an evaluation loop on a new stack (module.js).
  deepen() {
    const { pymw_call: call, pymw_floor: floor, pymw_deeper: deeper, __stack_pointer: pointer } = this.exports,
      before = floor.value;
    [call.value, floor.value] = [0, Math.max(0, pointer.value - STACK)];
    const promise = onNewStack(deeper)();
    if (call.value !== RETURNED) throw new Nested(promise);
    [call.value, floor.value] = [0, before];
    return 0;
  }

  poll() {
    const now = Date.now(),
      stride = now - this.polled > SLOW_POLL ? 1 : Math.min(2 * this.stride, LONGEST_STRIDE);
    if (now > this.until || now < this.polled) this.stop(); // the second: the clock was set back
    if (stride !== this.stride) this.exports.pymw_stride.value = this.stride = stride;
    this.polled = now;
    return 0;
  }

  start() {
    return this.enter(() => {
      this.exports._initialize();
      return onNewStack(this.exports.pymw_start)();
    });
  }

  go() {
    return this.enter(onNewStack(this.exports.pymw_go));
  }

  // Returns whether the program is suspended; if not, it has ended with a status.
  async enter(run) {
    try {
      const state = await unnested(run);
      if (state === SUSPENDED) return true;
      this.status = state === 0 ? 0 : 1;
    } catch (failure) {
      if (failure instanceof Exit) [this.status, this.hasExited] = [failure.status, true];
      else if (failure instanceof NoMemory) this.trap(NO_MEMORY, failure.message);
      else if (failure instanceof WebAssembly.RuntimeError)
        this.trap(TRAP, `the program's compiled code gave up: ${failure.message}`);
      else if (isStackOverflow(failure))
        this.trap(STACK_OVERFLOW, "stack overflow: calls are nested too deeply for this browser");
      else throw failure;
    }
    return false;
  }

  trap(status, why) {
    this.status = status;
    this.print(2, encode(`${why}\n`));
  }

  // Asks the program to return at its next loop or call.
  stop() {
    this.view.setInt32(this.stopAddress, 1, true);
  }

  // All that the program is, for `resume`: plain objects, which browsers can store. It is valid until the program runs.
  snapshot() {
    const memory = new Uint8Array(this.exports.memory.buffer),
      words = new Int32Array(memory.buffer),
      blocks = [];
    for (let start = 0; start < memory.length; start += PAGE) {
      let at = start / 4;
      const end = at + PAGE / 4;
      while (at < end && words[at] === 0) at++;
      if (at < end) blocks.push([start, memory.subarray(start, start + PAGE)]);
    }
    const { steady, processor, chance, files, roots } = this,
      stack = this.exports.__stack_pointer.value;
    return { pages: memory.length / PAGE, stack, blocks, steady, processor, chance, files, roots };
  }

  resume({ pages, stack, blocks, ...state }) {
    const { memory, __stack_pointer: pointer } = this.exports;
    memory.grow(pages - memory.buffer.byteLength / PAGE);
    const bytes = new Uint8Array(memory.buffer);
    bytes.fill(0);
    for (const [start, part] of blocks) bytes.set(part, start);
    pointer.value = stack;
    Object.assign(this, state);
    return this.go();
  }

  get view() {
    return new DataView(this.exports.memory.buffer);
  }

  bytes(address, length) {
    return new Uint8Array(this.exports.memory.buffer, address >>> 0, length >>> 0);
  }

  open(number) {
    return this.files[number] ?? refuse(error.badDescriptor);
  }

  openFile(number) {
    const open = this.open(number);
    if (open.node.kind === FOLDER) refuse(error.isFolder);
    return open.node.kind === FILE ? open : refuse(error.notSeekable);
  }

  place(number, address, length) {
    const open = this.open(number);
    if (open.node.kind !== FOLDER) refuse(error.notFolder);
    return find(open.path, open.place, this.bytes(address, length));
  }

  existing(number, address, length) {
    const place = this.place(number, address, length);
    return place.node === undefined ? refuse(error.notFound) : place;
  }

  buffers(address, count) {
    const view = this.view,
      entry = (index) => address + 8 * index;
    return Array.from({ length: count }, (_, index) =>
      this.bytes(view.getUint32(entry(index), true), view.getUint32(entry(index) + 4, true)),
    );
  }

  now(clock) {
    if (clock > 3) refuse(error.invalid);
    if (this.isSupervisor) return clock === 0 ? 1_000_000n * BigInt(Date.now()) : this.steady;
    this.pass(STEP);
    return clock === 0 ? DATE + this.steady : clock === 1 ? this.steady : this.processor;
  }

  pass(time) {
    this.steady += time;
    this.processor += time;
  }

  sleep(time) {
    if (!this.isSupervisor) return this.pass(time);
    this.pause = Number(time) / 1e6;
    this.stop();
  }

  numberOf(path, place) {
    return path ? hash(BigInt(this.roots.indexOf(path[0])), encode(place)) : hash(255n, encode(""));
  }

  // Nothing in it depends on the computer.
  describe(address, { node, path, place }) {
    const size = node.kind === FILE ? node.size : 0,
      values = [1, this.numberOf(path, place), node.kind, 1, size, DATE, DATE, DATE];
    values.forEach((value, index) => this.view.setBigUint64(address + 8 * index, BigInt(value), true));
  }

  texts(all, pointers, buffer) {
    for (const [index, text] of all.entries()) {
      const bytes = encode(`${text}\0`);
      this.view.setUint32(pointers + 4 * index, buffer, true);
      this.bytes(buffer, bytes.length).set(bytes);
      buffer += bytes.length;
    }
  }

  sizes(all, count, size) {
    this.view.setUint32(count, all.length, true);
    this.view.setUint32(
      size,
      all.reduce((total, text) => total + encode(text).length + 1, 0),
      true,
    );
  }
}

function read(guest, number, buffers, count, offset, result) {
  const open = guest.open(number);
  let total = 0;
  if (open.node.kind !== DEVICE) {
    const { node, canRead } = guest.openFile(number),
      content = contentOf(node);
    if (!canRead) refuse(error.badDescriptor);
    const start = offset ?? open.offset;
    for (const buffer of guest.buffers(buffers, count)) {
      const part = content.subarray(start + total, start + total + buffer.length);
      buffer.set(part);
      total += part.length;
      if (part.length < buffer.length) break;
    }
    if (offset === undefined) open.offset += total;
  }
  guest.view.setUint32(result, total, true);
}

function write(guest, number, buffers, count, offset, result) {
  const open = guest.open(number),
    parts = guest.buffers(buffers, count);
  const total = parts.reduce((sum, part) => sum + part.length, 0);
  if (open.node.kind === DEVICE) {
    if (open.number > 0) for (const part of parts) guest.print(open.number, part.slice());
  } else {
    const { node, canWrite } = guest.openFile(number);
    if (!canWrite) refuse(error.badDescriptor);
    let next = open.append ? node.size : (offset ?? open.offset);
    if (next + total > guest.room) refuse(error.tooLarge);
    for (const part of parts) {
      writeAt(node, part, next);
      next += part.length;
    }
    if (offset === undefined) open.offset = next;
  }
  guest.view.setUint32(result, total, true);
}

function readFolder(guest, number, address, size, cookie, result) {
  const open = guest.open(number);
  if (open.node.kind !== FOLDER) refuse(error.notFolder);
  if (cookie === 0n) open.listing = listingOf(guest, open); // what is removed meanwhile stays in it
  if (cookie > open.listing.length) refuse(error.invalid);
  const part = open.listing.subarray(Number(cookie), Number(cookie) + size);
  guest.bytes(address, part.length).set(part);
  guest.view.setUint32(result, part.length, true);
}

// The entries as WASI has them, in the order of the names' bytes; each says where the next one begins.
function listingOf(guest, { node, path, place }) {
  const entries = [...node.entries].map(([name, inner]) => [encode(name), inner]);
  entries.sort(([one], [other]) => {
    const index = one.findIndex((byte, at) => byte !== other[at]);
    return index < 0 ? -1 : one[index] - (other[index] ?? -1);
  });
  const listing = new Uint8Array(entries.reduce((total, [name]) => total + 24 + name.length, 0));
  const view = new DataView(listing.buffer);
  let next = 0;
  for (const [name, inner] of entries) {
    const number = guest.numberOf(path, place ? `${place}/${decode(name)}` : decode(name));
    view.setBigUint64(next, BigInt(next + 24 + name.length), true);
    view.setBigUint64(next + 8, number, true);
    view.setUint32(next + 16, name.length, true);
    view.setUint32(next + 20, inner.kind, true);
    listing.set(name, next + 24);
    next += 24 + name.length;
  }
  return listing;
}

function openPath(guest, folderNumber, _, address, length, how, rights, __, flags, result) {
  const place = guest.place(folderNumber, address, length),
    canWrite = (rights & WRITE) !== 0n;
  let { node } = place;
  if (node === undefined) {
    if (!(how & CREATE)) refuse(error.notFound);
    if (place.saysFolder) refuse(error.isFolder);
    node = file();
    change(place).set(place.name, node);
  } else {
    if (how & CREATE && how & NEW_ONLY) refuse(error.exists);
    if (node.kind === FOLDER && (canWrite || how & EMPTY)) refuse(error.isFolder);
    if (node.kind !== FOLDER && how & FOLDER_ONLY) refuse(error.notFolder);
    if (node.kind === FILE) {
      if (canWrite || how & EMPTY) change(place);
      if (how & EMPTY) resize(node, 0);
    }
  }
  const number = Array.from(guest.files, (open) => open === undefined).indexOf(true);
  const next = number < 0 ? guest.files.length : number;
  if (next >= MAX_FILES) refuse(error.tooManyFiles);
  guest.files[next] = {
    node,
    path: place.path,
    place: place.place,
    offset: 0,
    canRead: (rights & READ) !== 0n,
    canWrite,
    append: (flags & APPEND) !== 0,
  };
  guest.view.setUint32(result, next, true);
}

function seek(guest, number, distance, whence, result) {
  const open = guest.openFile(number),
    from = [0, open.offset, open.node.size][whence] ?? refuse(error.invalid);
  if (from + Number(distance) < 0) refuse(error.invalid);
  open.offset = from + Number(distance);
  guest.view.setBigUint64(result, BigInt(open.offset), true);
}

function remove(guest, place, isFolder) {
  if (isFolder && place.node.kind !== FOLDER) refuse(error.notFolder);
  if (!isFolder && place.node.kind !== FILE) refuse(place.node.kind === FOLDER ? error.isFolder : error.denied);
  if (isFolder && place.node.entries.size > 0) refuse(error.notEmpty);
  change(place).delete(place.name);
}

// Waits for the first of the times that the program names. Files are always ready.
function poll(guest, wanted, events, count, result) {
  const view = guest.view,
    ready = [];
  let first = { wait: null };
  for (let entry = wanted; entry < wanted + 48 * count; entry += 48) {
    if (view.getUint8(entry + 8) !== 0) {
      ready.push([entry, 1n]);
      continue;
    }
    const time = view.getBigUint64(entry + 24, true),
      isMoment = view.getUint16(entry + 40, true) & 1;
    const wait = isMoment ? time - guest.now(view.getUint32(entry + 16, true)) : time;
    if (first.wait === null || wait <= first.wait) first = { wait, entry };
  }
  if (ready.length === 0) {
    if (count === 0) refuse(error.invalid);
    if (first.wait > 0n) guest.sleep(first.wait);
    ready.push([first.entry, 0n]);
  }
  for (const [index, [entry, size]] of ready.entries()) {
    const values = [view.getBigUint64(entry, true), BigInt(view.getUint8(entry + 8)) << 16n, size, 0n];
    values.forEach((value, at) => view.setBigUint64(events + 32 * index + 8 * at, value, true));
  }
  view.setUint32(result, ready.length, true);
}

const unsupported = () => error.notSupported;

const calls = {
  args_get: (guest, pointers, buffer) => guest.texts(guest.words, pointers, buffer),
  args_sizes_get: (guest, count, size) => guest.sizes(guest.words, count, size),
  environ_get: (guest, pointers, buffer) => guest.texts(guest.environment, pointers, buffer),
  environ_sizes_get: (guest, count, size) => guest.sizes(guest.environment, count, size),
  clock_res_get: (guest, clock, result) => (clock > 3 ? error.invalid : guest.view.setBigUint64(result, STEP, true)),
  clock_time_get: (guest, clock, _, result) => guest.view.setBigUint64(result, guest.now(clock), true),
  fd_advise: (guest, number) => void guest.open(number),
  fd_allocate: unsupported,
  fd_close: (guest, number) => {
    guest.open(number);
    guest.files[number] = undefined;
  },
  fd_datasync: (guest, number) => void guest.open(number),
  fd_fdstat_get: (guest, number, result) => {
    const { node, append } = guest.open(number),
      values = [node.kind | (append ? APPEND << 16 : 0), ALL_RIGHTS, ALL_RIGHTS];
    values.forEach((value, index) => guest.view.setBigUint64(result + 8 * index, BigInt(value), true));
  },
  fd_fdstat_set_flags: (guest, number, flags) => {
    guest.open(number).append = (flags & APPEND) !== 0;
  },
  fd_fdstat_set_rights: (guest, number) => void guest.open(number),
  fd_filestat_get: (guest, number, result) => guest.describe(result, guest.open(number)),
  fd_filestat_set_size: (guest, number, size) => {
    const { node, canWrite } = guest.openFile(number);
    if (!canWrite) refuse(error.invalid);
    if (Number(size) > guest.room) refuse(error.tooLarge);
    resize(node, Number(size));
  },
  fd_filestat_set_times: (guest, number) => void guest.open(number),
  fd_pread: (guest, number, buffers, count, offset, result) =>
    read(guest, number, buffers, count, Number(offset), result),
  fd_prestat_get: (guest, number, result) => {
    const { given } = guest.open(number);
    return given === undefined
      ? error.badDescriptor
      : guest.view.setBigUint64(result, BigInt(encode(given).length) << 32n, true);
  },
  fd_prestat_dir_name: (guest, number, buffer, size) =>
    guest.bytes(buffer, size).set(encode(guest.open(number).given)),
  fd_pwrite: (guest, number, buffers, count, offset, result) =>
    write(guest, number, buffers, count, Number(offset), result),
  fd_read: (guest, number, buffers, count, result) => read(guest, number, buffers, count, undefined, result),
  fd_readdir: readFolder,
  fd_renumber: (guest, from, to) => {
    const open = guest.open(from);
    guest.open(to);
    if (from === to) return;
    guest.files[to] = open;
    guest.files[from] = undefined;
  },
  fd_seek: seek,
  fd_sync: (guest, number) => void guest.open(number),
  fd_tell: (guest, number, result) => seek(guest, number, 0n, 1, result),
  fd_write: (guest, number, buffers, count, result) => write(guest, number, buffers, count, undefined, result),
  path_create_directory: (guest, number, address, length) => {
    const place = guest.place(number, address, length);
    if (place.node !== undefined) refuse(error.exists);
    change(place).set(place.name, folder());
  },
  path_filestat_get: (guest, number, _, address, length, result) =>
    guest.describe(result, guest.existing(number, address, length)),
  path_filestat_set_times: (guest, number, _, address, length) => void guest.existing(number, address, length),
  path_link: unsupported,
  path_open: openPath,
  path_readlink: (guest, number, address, length) => {
    guest.existing(number, address, length);
    return error.invalid;
  },
  path_remove_directory: (guest, number, address, length) =>
    remove(guest, guest.existing(number, address, length), true),
  path_rename: (guest, number, old, oldLength, newNumber, name, length) => {
    const from = guest.place(number, old, oldLength),
      to = guest.place(newNumber, name, length);
    rename(from, to);
    for (const open of guest.files) {
      // what is open in it has moved, too
      if (!open?.path?.includes(from.node)) continue;
      open.place = to.place + open.place.slice(from.place.length);
      open.path = [...to.path.slice(0, -1), ...open.path.slice(open.path.indexOf(from.node))];
    }
  },
  path_symlink: unsupported,
  path_unlink_file: (guest, number, address, length) => remove(guest, guest.existing(number, address, length), false),
  poll_oneoff: poll,
  proc_exit: (_, status) => {
    throw new Exit(status & 255);
  },
  proc_raise: unsupported,
  random_get: (guest, address, size) => fill(guest.bytes(address, size), guest.chance),
  sock_accept: unsupported,
  sock_recv: unsupported,
  sock_send: unsupported,
  sock_shutdown: unsupported,
};
