// The engine for Node.js. It contains `hamok_server::Server`, and is optimized for speed.

import { promisify } from 'node:util';
import { brotliDecompress, brotliDecompressSync } from 'node:zlib';
import { packedEngine } from '../engine/packed.js';

/** The build inserts the module, compressed and in Base64. */
declare const ENGINE: string;

const packed = (): Buffer => Buffer.from(ENGINE, 'base64');
/** The module fits into one buffer. With the default, it would be copied from 200 pieces. */
const OPTIONS = { chunkSize: 4 << 20 };

export const { compile, compileInBackground: serverEngine } = packedEngine(
  () => brotliDecompressSync(packed(), OPTIONS),
  () => promisify(brotliDecompress)(packed(), OPTIONS),
);
export { serverEngine as compileInBackground };
