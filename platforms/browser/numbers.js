// The numbers of files: a hash of their place (Wyhash, as Zig's library has it), so that they are the same everywhere.

const SECRET = [0xa0761d6478bd642fn, 0xe7037ed1a0b428dbn, 0x8ebc6af09c88c6e3n, 0x589965cc75374cc3n];
const LOW = (1n << 64n) - 1n;

function mix(a, b) {
  const product = a * b;
  return (product ^ (product >> 64n)) & LOW;
}

export function hash(seed, bytes) {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length),
    size = bytes.length;
  const four = (at) => BigInt(view.getUint32(at, true)),
    eight = (at) => view.getBigUint64(at, true);
  const first = seed ^ mix(seed ^ SECRET[0], SECRET[1]),
    state = [first, first, first];
  let a = 0n,
    b = 0n,
    at = 0;
  if (size > 16) {
    for (; at + 48 < size; at += 48) {
      for (let i = 0; i < 3; i++)
        state[i] = mix(eight(at + 16 * i) ^ SECRET[i + 1], eight(at + 16 * i + 8) ^ state[i]);
    }
    if (size >= 48) state[0] ^= state[1] ^ state[2];
    for (; at + 16 < size; at += 16) state[0] = mix(eight(at) ^ SECRET[1], eight(at + 8) ^ state[0]);
    [a, b] = [eight(size - 16), eight(size - 8)];
  } else if (size >= 4) {
    const end = size - 4,
      quarter = (size >> 3) << 2;
    [a, b] = [(four(0) << 32n) | four(quarter), (four(end) << 32n) | four(end - quarter)];
  } else if (size > 0) {
    a = BigInt((bytes[0] << 16) | (bytes[size >> 1] << 8) | bytes[size - 1]);
  }
  const product = (a ^ SECRET[1]) * (b ^ state[0]);
  return mix((product & LOW) ^ SECRET[0] ^ BigInt(size), (product >> 64n) ^ SECRET[1]);
}
