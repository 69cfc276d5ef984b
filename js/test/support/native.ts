// `engine/examples/native`, the native side of some tests and of the benchmark.

import { execFileSync } from 'node:child_process';
import type { Readable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { type Value, readValues } from '../../src/engine/values.js';

/** Builds the program, and returns its path. HAMOK_NATIVE names one that is built already. */
export function nativeProgram(): string {
  if (process.env['HAMOK_NATIVE']) return process.env['HAMOK_NATIVE'];
  const build =
    'build --release -p hamok-js --example native --message-format json-render-diagnostics';
  const messages = execFileSync('cargo', build.split(' '), {
    cwd: fileURLToPath(new URL('../../..', import.meta.url)),
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  return JSON.parse(/"executable":(".*?")/.exec(messages)![1]!) as string;
}

/** `engine/examples/native/record.rs` has the format. */
export async function* runs(stream: Readable): AsyncGenerator<Value[]> {
  let [chunks, length, needed] = [[] as Buffer[], 0, 4];
  for await (const chunk of stream as AsyncIterable<Buffer>) {
    chunks.push(chunk);
    length += chunk.length;
    while (length >= needed) {
      const bytes = new Uint8Array(Buffer.concat(chunks));
      const view = new DataView(bytes.buffer);
      needed = 4 + view.getUint32(0, true);
      if (length < needed) break;
      yield readValues(bytes, view, 4, needed);
      [chunks, length, needed] = [[Buffer.from(bytes.subarray(needed))], length - needed, 4];
    }
  }
}
