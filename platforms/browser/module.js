// Adapts the runtime's module to a web page, before it is compiled. The format is WebAssembly's binary one:
// https://webassembly.github.io/spec/core/binary/modules.html
import { decode, encode } from "./files.js";

export const PAGE = 65536;
export const [WANTED, RETURNED] = [1, 2]; // see addStacks
const [IMPORTS, FUNCTIONS, MEMORIES, GLOBALS, EXPORTS, CODE] = [2, 3, 5, 6, 7, 10]; // sections
// Instructions. GET and SET are for global variables.
const [IF, END, RETURN, CALL, DROP] = [[0x04, 0x40], 0x0b, 0x0f, 0x10, 0x1a];
const [ARGUMENT, GET, SET, LOAD, CONST] = [0x20, 0x23, 0x24, 0x28, 0x41];
const [IS_ZERO, IS_BELOW, SUBTRACT] = [0x45, 0x49, 0x6b];

class Reader {
  constructor(bytes, at = 0) {
    Object.assign(this, { bytes, at });
  }

  number() {
    for (let value = 0, factor = 1; ; factor *= 128) {
      const byte = this.bytes[this.at++];
      value += (byte & 127) * factor;
      if (!(byte & 128)) return value;
    }
  }

  // The bytes that follow their length.
  sized() {
    const size = this.number();
    return this.bytes.subarray(this.at, (this.at += size));
  }

  list(item) {
    return Array.from({ length: this.number() }, () => item(this));
  }
}

const leb = (value) => (value < 128 ? [value] : [(value & 127) | 128, ...leb(value >>> 7)]);

function joined(parts) {
  const bytes = new Uint8Array(parts.reduce((size, part) => size + part.length, 0));
  parts.reduce((at, part) => (bytes.set(part, at), at + part.length), 0);
  return bytes;
}

const sized = (bytes) => joined([leb(bytes.length), bytes]);

function places(pattern, bytes) {
  const found = [];
  for (let at = 0; at < bytes.length; at++) {
    let same = 0;
    while (same < pattern.length && bytes[at + same] === pattern[same]) same++;
    if (same === pattern.length) found.push(at);
  }
  return found;
}

function inserted(bytes, places, addition) {
  const parts = places.flatMap((at, index) => [bytes.subarray(places[index - 1], at), addition]);
  return joined([...parts, bytes.subarray(places.at(-1))]);
}

// The parts of a module that are changed.
class Module {
  constructor(bytes) {
    this.head = bytes.subarray(0, 8);
    this.sections = new Map();
    for (const at = new Reader(bytes, 8); at.at < bytes.length; ) this.sections.set(at.number(), at.sized());
    this.imports = this.list(IMPORTS, (at) => [at.sized(), decode(at.sized()), at.number(), at.number()][1]);
    this.exports = new Map(this.list(EXPORTS, (at) => [decode(at.sized()), [at.number(), at.number()][1]]));
    this.bodies = this.list(CODE, (at) => at.sized());
    this.callHost = [CALL, ...leb(this.imports.indexOf("sched_yield")), DROP];
  }

  list(section, item) {
    return new Reader(this.sections.get(section)).list(item);
  }

  // Appends an item to a section, and returns its index there.
  append(section, item) {
    const at = new Reader(this.sections.get(section)),
      count = at.number();
    this.sections.set(section, joined([leb(count + 1), at.bytes.subarray(at.at), item]));
    return count;
  }

  // Adds a variable of type i32, and returns its index. name: under which the host gets it.
  variable(value, name) {
    const index = this.append(GLOBALS, [0x7f, 1, CONST, value, END]);
    if (name) this.append(EXPORTS, [...sized(encode(name)), 3, index]);
    return index;
  }

  bytes() {
    this.sections.set(CODE, joined([leb(this.bodies.length), ...this.bodies.map(sized)]));
    return joined([this.head, ...[...this.sections].flatMap(([kind, content]) => [[kind], sized(content)])]);
  }
}

// Makes every nth safe point call the host, where n is pymw_stride. Returns which body has the safe points: that of
// Python's evaluation loop.
//
// Elsewhere a second thread stops a task, by writing to its memory. Browsers share memory between threads only on some
// https sites, and phones often refuse that much of it.
function addPolls(module) {
  const { bodies, exports, imports } = module;
  const address = bodies[exports.get("pymw_stop_address") - imports.length].subarray(2, -1); // of `i32.const ADDRESS`
  const safePoint = [CONST, 0, LOAD, 2, ...address, IS_ZERO]; // if (!pymw_stop), in platforms/wasi/guest/safe_point.h
  const loop = bodies.findIndex((body) => places(safePoint, body).length > 0);
  if (loop < 0) throw new Error("the app version has no safe points");
  const countdown = module.variable(1),
    stride = module.variable(1, "pymw_stride");
  bodies[loop] = inserted(bodies[loop], places(safePoint, bodies[loop]), [
    ...[GET, countdown, CONST, 1, SUBTRACT, SET, countdown],
    ...[GET, countdown, IS_ZERO, ...IF, ...module.callHost, GET, stride, SET, countdown, END],
  ]);
  return loop;
}

// Lets the evaluation loop continue on a new stack, since a browser's is too small for Python's recursion limit. When C's
// stack pointer is below pymw_floor, the loop sets pymw_call to WANTED and calls the host. The host calls pymw_deeper,
// which enters the loop again with the same arguments, and sets pymw_call to RETURNED.
function addStacks(module, loop) {
  const { bodies, exports, imports } = module;
  const [floor, call] = [module.variable(0, "pymw_floor"), module.variable(0, "pymw_call")],
    [a, b, c, result] = [0, 0, 0, 0].map((value) => module.variable(value));
  const code = new Reader(bodies[loop]);
  code.list((at) => [at.number(), at.number()]); // its local variables
  bodies[loop] = inserted(bodies[loop], [code.at], [
    ...[GET, exports.get("__stack_pointer"), GET, floor, IS_BELOW, ...IF],
    ...[ARGUMENT, 0, SET, a, ARGUMENT, 1, SET, b, ARGUMENT, 2, SET, c, CONST, WANTED, SET, call],
    ...[...module.callHost, GET, result, RETURN, END],
  ]);
  const type = module.list(FUNCTIONS, (at) => at.number())[exports.get("pymw_go") - imports.length]; // () -> i32
  const deeper = imports.length + module.append(FUNCTIONS, leb(type));
  bodies.push([
    ...[0, GET, a, GET, b, GET, c, CALL, ...leb(imports.length + loop), SET, result],
    ...[CONST, RETURNED, SET, call, CONST, 0, END],
  ]);
  module.append(EXPORTS, [...sized(encode("pymw_deeper")), 0, ...leb(deeper)]);
}

// Returns the module with these changes, and with a limit for its memory, in bytes.
export function adapted(bytes, memory) {
  const module = new Module(bytes),
    least = new Reader(module.sections.get(MEMORIES), 2).number();
  module.sections.set(MEMORIES, [1, 1, ...leb(least), ...leb(memory / PAGE)]);
  addStacks(module, addPolls(module));
  return module.bytes();
}
