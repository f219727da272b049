// Writes and reads containers (docs/contributors/formats.md) as the messages of a stay use them: unsigned and uncompressed.
import { decode, encode } from "./files.js";
import { sha256 } from "./sha256.js";

const MAX_HEAD = 1 << 20; // bytes
const NEWLINE = 10;
const FACT = /^([a-z][a-z0-9-]{0,63}): (.*)$/s;
const MEMBER = /^\*member ([0-9a-f]{64}) (0|[1-9][0-9]{0,8}) \2 none ([!-~]+)$/;

export class FormatError extends Error {}

// Returns the match of a pattern. Throws FormatError.
export function matching(pattern, text) {
  const match = pattern.exec(text);
  if (!match) throw new FormatError(`"${text.slice(0, 50)}" does not have the form ${pattern}`);
  return match;
}

const escape = (text) =>
  text.replace(/[\\\x00-\x1f\x7f]/g, (mark) => `\\x${mark.charCodeAt(0).toString(16).padStart(2, "0")}`);

function unescape(text) {
  const plain = text.replace(/\\x([0-9a-f]{2})/g, (_, digits) => String.fromCharCode(parseInt(digits, 16)));
  if (escape(plain) !== text) throw new FormatError("a fact contains an invalid character");
  return plain;
}

const sealOf = (manifest) => `sha256 ${sha256(manifest)}\n\n`;

// Returns the bytes of a container. facts: strings by name. members: bytes by their names, which are ASCII.
export function pack(kind, facts, members) {
  const lines = [`PYMW 1 ${kind}`];
  for (const name of Object.keys(facts).sort()) lines.push(`${name}: ${escape(facts[name])}`);
  const bodies = [];
  for (const name of Object.keys(members).sort()) {
    const body = members[name];
    lines.push(`*member ${sha256(body)} ${body.length} ${body.length} none ${name}`);
    bodies.push(body);
  }
  const manifest = encode(`${lines.join("\n")}\n\n`);
  return joined([manifest, encode(sealOf(manifest)), ...bodies]);
}

function joined(parts) {
  const bytes = new Uint8Array(parts.reduce((size, part) => size + part.length, 0));
  let offset = 0;
  for (const part of parts) {
    bytes.set(part, offset);
    offset += part.length;
  }
  return bytes;
}

// Returns the lines of facts and members, and the size of the head.
function readHead(bytes, kind) {
  const end = bytes.subarray(0, MAX_HEAD).findIndex((byte, at) => byte === NEWLINE && bytes[at + 1] === NEWLINE);
  if (end < 0) throw new FormatError("the manifest has no end");
  const manifest = bytes.subarray(0, end + 2);
  const seal = sealOf(manifest);
  const size = manifest.length + seal.length;
  if (decode(bytes.subarray(manifest.length, size)) !== seal) throw new FormatError("the manifest is damaged");
  const [first, ...lines] = decode(bytes.subarray(0, end)).split("\n");
  if (first !== `PYMW 1 ${kind}`) throw new FormatError(`the container is not of the kind ${kind}`);
  return { lines, size };
}

// Returns a container's facts and members, as two Maps. Throws FormatError.
export function read(bytes, kind) {
  const { lines, size } = readHead(bytes, kind);
  const facts = new Map();
  const members = new Map();
  let offset = size;
  for (const line of lines) {
    if (line.startsWith("*")) {
      const [, digest, length, name] = matching(MEMBER, line);
      const body = bytes.slice(offset, offset + Number(length));
      if (sha256(body) !== digest) throw new FormatError("a member is damaged");
      members.set(name, body);
      offset += Number(length);
    } else {
      const [, name, text] = matching(FACT, line);
      facts.set(name, unescape(text));
    }
  }
  if (facts.size + members.size !== lines.length) throw new FormatError("the manifest repeats a name");
  if (offset !== bytes.length) throw new FormatError("the container does not have its declared size");
  return { facts, members };
}
