// Compiles the engine that contains `hamok_server::Server`, once.

import { promisify } from 'node:util';
import { brotliDecompress } from 'node:zlib';

/** The build inserts the module, compressed and in Base64. */
declare const SERVER_ENGINE: string;

let compiled: Promise<WebAssembly.Module> | undefined;

export function serverEngine(): Promise<WebAssembly.Module> {
  return (compiled ??= promisify(brotliDecompress)(Buffer.from(SERVER_ENGINE, 'base64')).then(
    (bytes) => WebAssembly.compile(bytes),
  ));
}
