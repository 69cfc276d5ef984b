// The engine for browsers. It has no server, and is optimized for size.

import { Lzma } from './lzma.js';
import { packedEngine } from './packed.js';
import { nextTurn } from './time.js';

/** The build inserts the module, compressed and in Base64. */
declare const ENGINE: string;

/** While the engine is unpacked in the background, a constructor continues that work. */
let begun: Lzma | undefined;

export const { compile, compileInBackground } = packedEngine(
  () => {
    const lzma = begun ?? decoder();
    lzma.decode(Infinity);
    return lzma.output;
  },
  async () => {
    const lzma = (begun = decoder());
    while (!lzma.decode(32 << 10)) await new Promise<void>(nextTurn);
    begun = undefined;
    return lzma.output;
  },
);

function decoder(): Lzma {
  const text = atob(ENGINE);
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i);
  return new Lzma(bytes);
}
