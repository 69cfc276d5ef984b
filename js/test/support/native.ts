// `engine/examples/native`, the native side of some tests and of the benchmark.

import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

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
