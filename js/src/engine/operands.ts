// Separates some operands from the rest of a WebAssembly module, and joins them again.
//
// Similar code mostly differs in these operands. Without them it repeats, so it compresses better. The format is
// the position of each stream (32 bits, little-endian), and then the streams: the rest, the indices of local variables,
// the offsets in memory, and the labels of branches. Most constants with 32 bits are offsets, too.
//
// This is no parser, which would take several times as long. It only recognizes the most common operands, and
// treats data as code. A wrong guess costs a little space, and is reversed like any other.

const [BR, BR_IF, CALL] = [0x0c, 0x0d, 0x10];
const [LOCAL_GET, LOCAL_TEE] = [0x20, 0x22];
const [FIRST_LOAD, LAST_STORE] = [0x28, 0x3e];
const [I32_CONST, I64_CONST] = [0x41, 0x42];
/** In LEB128, this bit is set unless the byte ends its number. */
const CONTINUES = 0x80;

/** The roles of a byte. */
const [OPCODE, LOCAL, OFFSET, ALIGNMENT, LABEL, OTHER_OPERAND] = [0, 1, 2, 3, 4, 5];
const STREAM_OF_ROLE = Uint8Array.of(0, 1, 2, 0, 3, 0);
const STREAMS = 4;
const HEADER_BYTES = 4 * STREAMS;

const ROLE_AFTER_OPCODE = new Uint8Array(256)
  .fill(LOCAL, LOCAL_GET, LOCAL_TEE + 1)
  .fill(LABEL, BR, BR_IF + 1)
  .fill(ALIGNMENT, FIRST_LOAD, LAST_STORE + 1);
ROLE_AFTER_OPCODE[I32_CONST] = OFFSET;
for (const opcode of [CALL, I64_CONST]) {
  ROLE_AFTER_OPCODE[opcode] = OTHER_OPERAND;
}

/** Returns the form that the build compresses. */
export function splitOperands(module: Uint8Array): Uint8Array {
  const streams = Array.from({ length: STREAMS }, (): number[] => []);
  let role = OPCODE;
  for (const byte of module) {
    streams[STREAM_OF_ROLE[role]!]!.push(byte);
    role = nextRole(role, byte);
  }

  const split = new Uint8Array(HEADER_BYTES + module.length);
  let position = HEADER_BYTES;
  for (const [number, stream] of streams.entries()) {
    new DataView(split.buffer).setUint32(4 * number, position, true);
    split.set(stream, position);
    position += stream.length;
  }
  return split;
}

/** Reverses {@link splitOperands}. */
export function joinOperands(split: Uint8Array): Uint8Array<ArrayBuffer> {
  const header = new DataView(split.buffer, split.byteOffset);
  const positions = new Int32Array(STREAMS).map((_, number) => header.getUint32(4 * number, true));

  const module = new Uint8Array(split.length - HEADER_BYTES);
  let role = OPCODE;
  for (let at = 0; at < module.length; at++) {
    const byte = split[positions[STREAM_OF_ROLE[role]!]!++]!;
    module[at] = byte;
    role = nextRole(role, byte);
  }
  return module;
}

function nextRole(role: number, byte: number): number {
  if (role === OPCODE) return ROLE_AFTER_OPCODE[byte]!;
  if (byte & CONTINUES) return role;
  return role === ALIGNMENT ? OFFSET : OPCODE;
}
