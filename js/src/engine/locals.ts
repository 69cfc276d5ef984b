// Separates the indices of local variables from the rest of a WebAssembly module, and joins them again.
//
// Similar code mostly differs in these indices. Without them it repeats, so it compresses better.
// The format is the position of the first index (32 bits, little-endian), the rest, and the indices.
//
// Any byte after an opcode of `local.get`, `local.set` or `local.tee` counts as an index, even in data.
// A parser would save only 2 % more, and take several times as long.

const HEADER_BYTES = 4;
const [LOCAL_GET, LOCAL_TEE] = [0x20, 0x22];

/** Returns the form that the build compresses. */
export function splitLocals(module: Uint8Array): Uint8Array {
  const [rest, indices] = [new Array<number>(HEADER_BYTES).fill(0), [] as number[]];
  for (let at = 0; at < module.length;) {
    const byte = module[at++]!;
    rest.push(byte);
    if (byte >= LOCAL_GET && byte <= LOCAL_TEE && at < module.length) indices.push(module[at++]!);
  }
  const split = new Uint8Array(rest.concat(indices));
  new DataView(split.buffer).setUint32(0, rest.length, true);
  return split;
}

/** Reverses {@link splitLocals}. */
export function joinLocals(split: Uint8Array): Uint8Array<ArrayBuffer> {
  const module = new Uint8Array(split.length - HEADER_BYTES);
  const end = new DataView(split.buffer, split.byteOffset).getUint32(0, true);
  for (let at = 0, rest = HEADER_BYTES, index = end; rest < end; rest++) {
    const byte = (module[at++] = split[rest]!);
    if (byte >= LOCAL_GET && byte <= LOCAL_TEE) module[at++] = split[index++]!;
  }
  return module;
}
