// The engine for Node.js. It contains `hamok_server::Server`, and is optimized for speed.

import { promisify } from 'node:util';
import { brotliDecompress, brotliDecompressSync } from 'node:zlib';
import { packedEngine } from '../engine/packed.js';

/** The build inserts the module, compressed and in Base64. */
declare const ENGINE: string;

const packed = (): Buffer => Buffer.from(ENGINE, 'base64');

export const { compile, compileInBackground: serverEngine } = packedEngine(
  () => brotliDecompressSync(packed()),
  () => promisify(brotliDecompress)(packed()),
);
export { serverEngine as compileInBackground };
