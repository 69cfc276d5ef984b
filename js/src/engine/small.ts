// The engine for browsers. It has no server, and is optimized for size.
//
// `new Hamok()` must be able to unpack it at once, which `DecompressionStream` cannot.

import { Inflate, inflateSync } from 'fflate';
import { packedEngine } from './packed.js';
import { nextTurn } from './time.js';

/** The build inserts the module, compressed and in Base64. */
declare const ENGINE: string;

/** The compressed bytes that are unpacked in one turn of the event loop. */
const BYTES_PER_TURN = 16 << 10;

export const { compile, compileInBackground } = packedEngine(
  () => inflateSync(Uint8Array.fromBase64(ENGINE)),
  unpackInTurns,
);

async function unpackInTurns(): Promise<Uint8Array> {
  const packed = Uint8Array.fromBase64(ENGINE);
  const pieces: Uint8Array[] = [];
  const inflate = new Inflate((piece) => pieces.push(piece));
  for (let start = 0; start < packed.length; start += BYTES_PER_TURN) {
    const end = start + BYTES_PER_TURN;
    inflate.push(packed.subarray(start, end), end >= packed.length);
    await new Promise<void>(nextTurn);
  }

  const whole = new Uint8Array(pieces.reduce((length, piece) => length + piece.length, 0));
  let position = 0;
  for (const piece of pieces) {
    whole.set(piece, position);
    position += piece.length;
  }
  return whole;
}
