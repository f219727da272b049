// The files of the app version: the runtime's module, Python's library and PyMW's worker.
import { decode } from "./files.js";
import { adapted } from "./module.js";
import { MEMORY } from "./protocol.js";

// The module's malloc rounds each block up to a power of two, and never touches the excess.
const ADDRESSES = 2 * MEMORY;

// A tar archive has a head of 512 bytes for each file, and fills up its content to as many.
function unpack(archive) {
  const files = {};
  for (let at = 0; at < archive.length && archive[at] !== 0;) {
    const text = (start, length) => decode(archive.subarray(at + start, at + start + length)).replace(/\0.*$/s, "");
    const size = parseInt(text(124, 12), 8);
    files[text(0, 100)] = archive.subarray(at + 512, at + 512 + size);
    at += 512 + 512 * Math.ceil(size / 512);
  }
  return files;
}

// download: gives the bytes of a file by its name. launcher: the name of the one with the configuration.
export async function load(launcher, download) {
  const lines = decode(await download(launcher))
    .split("\n")
    .map((line) => line.split(" = "));
  const settings = Object.fromEntries(lines.filter((line) => line.length === 2));
  const [worker, packed] = await Promise.all([download(settings.worker), download(settings.payload)]);
  const plain = new Blob([packed]).stream().pipeThrough(new DecompressionStream("gzip"));
  const files = unpack(new Uint8Array(await new Response(plain).arrayBuffer()));
  const bytes = adapted(files[settings.task_runtime], ADDRESSES);
  const keys = ["trust", "revoked"].filter((name) => settings[name]).flatMap((name) => [`--${name}`, settings[name]]);
  return { module: await WebAssembly.compile(bytes), archives: { library: files["wasi/library.zip"], worker }, keys };
}
