// The files of a task, in memory. Names are refused that host/names.zig refuses: a task does the same everywhere.

export const DEVICE = 2,
  FOLDER = 3,
  FILE = 4; // as WASI numbers them
export const error = {
  denied: 2,
  badDescriptor: 8,
  exists: 20,
  fault: 21,
  tooLarge: 22,
  invalid: 28,
  isFolder: 31,
  tooManyFiles: 33,
  nameTooLong: 37,
  notFound: 44,
  notFolder: 54,
  notEmpty: 55,
  notSupported: 58,
  notSeekable: 70,
  otherFolder: 75,
};

export class Refusal extends Error {
  constructor(number) {
    super(`WASI error ${number}`);
    this.number = number;
  }
}

export function refuse(number) {
  throw new Refusal(number);
}

// The computer lacks memory for a file, which is not the task's fault.
export class NoMemory extends Error {}

function allocate(size) {
  try {
    return new Uint8Array(size);
  } catch {
    throw new NoMemory(`there is no memory for a file of ${size} bytes`);
  }
}

const encoder = new TextEncoder(),
  strict = new TextDecoder("utf-8", { fatal: true });

export const encode = (text) => encoder.encode(text);
export const decode = (bytes) => new TextDecoder().decode(bytes);

export function folder(entries = {}, isFixed = false) {
  return { kind: FOLDER, entries: new Map(Object.entries(entries)), isFixed };
}

export function file(data = new Uint8Array()) {
  return { kind: FILE, data: typeof data === "string" ? encode(data) : data, size: data.length };
}

export const contentOf = (node) => node.data.subarray(0, node.size);

export function resize(node, size) {
  if (size > node.data.length) {
    const larger = allocate(Math.max(size, 2 * node.data.length));
    larger.set(contentOf(node));
    node.data = larger;
  } else if (size > node.size) {
    node.data.fill(0, node.size, size);
  }
  node.size = size;
}

export function writeAt(node, bytes, offset) {
  if (offset + bytes.length > node.size) resize(node, offset + bytes.length);
  node.data.set(bytes, offset);
}

// What Windows takes for a device, a stream or another name.
const device = /^(con|prn|aux|nul|conin\$|conout\$|clock\$|(com|lpt)[0-9¹²³]) *(\.|$)/i;

function check(name) {
  if (encode(name).length > 255) refuse(error.nameTooLong);
  if (/[\x00-\x1f/<>:"|?*\\]|[. ]$/.test(name) || device.test(name)) refuse(error.invalid);
}

// Finds what `bytes` mean from a folder on, whose path is a list of its parents and itself, and whose place is a text. The last
// part may be missing.
export function find(path, from, bytes) {
  let text;
  try {
    text = strict.decode(bytes);
  } catch {
    refuse(error.invalid);
  }
  if (text === "" || text[0] === "/") refuse(error.notFound); // there is nothing outside
  if (bytes.length > 4096) refuse(error.nameTooLong);
  const names = [],
    above = from.split("/").filter(Boolean);
  let root = path;
  for (const part of text.split("/")) {
    if (part === "" || part === ".") continue;
    if (part === "..") {
      if (names.length > 0) names.pop();
      else if (root.length > 1) [root] = [root.slice(0, -1), above.pop()];
      else refuse(error.notFound);
    } else {
      check(part);
      names.push(part);
    }
  }
  const found = [...root];
  for (const [index, name] of names.entries()) {
    const here = found.at(-1);
    if (here.kind !== FOLDER) refuse(error.notFolder);
    const next = here.entries.get(name);
    if (next === undefined && index < names.length - 1) refuse(error.notFound);
    found.push(next);
  }
  const node = found.at(-1),
    saysFolder = /(^|\/)\.?$/.test(text);
  if (saysFolder && node !== undefined && node.kind !== FOLDER) refuse(error.notFolder);
  return {
    path: found,
    place: [...above, ...names].join("/"),
    node,
    parent: found.at(-2),
    name: names.at(-1),
    saysFolder,
  };
}

// A path from the root of a task's folders, such as /slot/pymw_log; undefined if nothing is there.
export function at(root, path) {
  return path
    .split("/")
    .filter(Boolean)
    .reduce((node, name) => node?.entries?.get(name), root);
}

export function change(place) {
  if (place.parent === undefined || place.parent.isFixed) refuse(error.denied);
  return place.parent.entries;
}

export function rename(from, to) {
  if (from.node === undefined) refuse(error.notFound);
  if (from.path[0] !== to.path[0]) refuse(error.otherFolder);
  if (from.node === to.node) return;
  if (!from.parent || !to.parent || to.path.includes(from.node)) refuse(error.invalid);
  if (to.saysFolder && from.node.kind !== FOLDER) refuse(error.notFolder);
  const entries = change(to);
  if (to.node !== undefined && to.node.kind !== from.node.kind) {
    refuse(to.node.kind === FOLDER ? error.isFolder : error.notFolder);
  }
  if (to.node?.kind === FOLDER && to.node.entries.size > 0) refuse(error.notEmpty);
  change(from).delete(from.name);
  entries.set(to.name, from.node);
}
