// Random bytes that follow from the job's name (host/chance.zig): ChaCha20 as in RFC 8439.

function block(key, blocks, counter) {
  const state = new Uint32Array(16),
    words = new DataView(key.buffer, key.byteOffset);
  state.set([0x61707865, 0x3320646e, 0x79622d32, 0x6b206574]);
  for (let i = 0; i < 8; i++) state[4 + i] = words.getUint32(4 * i, true);
  state.set([counter, blocks % 2 ** 32, Math.floor(blocks / 2 ** 32), 0], 12);
  const x = state.slice();
  const add = (a, b, c, bits) => {
    x[a] += x[b];
    const mixed = x[c] ^ x[a];
    x[c] = (mixed << bits) | (mixed >>> (32 - bits));
  };
  const quarter = (a, b, c, d) => {
    add(a, b, d, 16);
    add(c, d, b, 12);
    add(a, b, d, 8);
    add(c, d, b, 7);
  };
  for (let round = 0; round < 10; round++) {
    for (let i = 0; i < 4; i++) quarter(i, 4 + i, 8 + i, 12 + i);
    for (let i = 0; i < 4; i++) quarter(i, 4 + ((i + 1) % 4), 8 + ((i + 2) % 4), 12 + ((i + 3) % 4));
  }
  const bytes = new DataView(new ArrayBuffer(64));
  for (let i = 0; i < 16; i++) bytes.setUint32(4 * i, x[i] + state[i], true);
  return new Uint8Array(bytes.buffer);
}

// Fills `bytes`; `chance` has the key, and how many blocks were drawn before.
export function fill(bytes, chance) {
  const first = chance.blocks;
  for (let start = 0; start < bytes.length; start += 64) {
    bytes.set(block(chance.key, first, start / 64).subarray(0, bytes.length - start), start);
  }
  chance.blocks += Math.ceil(bytes.length / 64);
}
