import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { brotliDecompressSync, inflateRawSync } from 'node:zlib';
import { Instance } from '../src/engine/instance.js';
import { joinOperands } from '../src/engine/operands.js';
import type { Value } from '../src/engine/values.js';
import { nativeProgram, runs } from './support/native.js';

const RUNS = Number(process.env['HAMOK_REPLAYS'] ?? 100);

/** Returns the modules that the package contains. */
function shippedModules(): WebAssembly.Module[] {
  const read = (name: string) => readFileSync(new URL(`../${name}`, import.meta.url));
  const packedIn = (name: string) =>
    Buffer.from(/const ENGINE = `([^`]*)`/.exec(`${read(name)}`)![1]!, 'base64');
  const small = joinOperands(inflateRawSync(packedIn('dist/engine.js')));
  const server = joinOperands(brotliDecompressSync(packedIn('dist/server-engine.js')));
  assert(read('build/engine.wasm').equals(small) && read('build/server.wasm').equals(server));
  return [new WebAssembly.Module(small), new WebAssembly.Module(server)];
}

/** Much faster than the comparison of `assert`. */
function isEqual(a: Value, b: Value): boolean {
  if (a instanceof Uint8Array && b instanceof Uint8Array) return Buffer.compare(a, b) === 0;
  if (!Array.isArray(a) || !Array.isArray(b)) return a === b;
  return a.length === b.length && a.every((item, i) => isEqual(item, b[i]));
}

test(`${RUNS} simulated runs have the same outputs in both engines as in the native library`, async (t) => {
  const [modules, nodes] = [shippedModules(), new Map<string, Instance[]>()];
  const recorder = spawn(nativeProgram(), ['record', `${RUNS}`], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const ended = once(recorder, 'close');
  t.after(() => recorder.kill());
  const count = { runs: 0, starts: 0, restarts: 0, steps: 0, outputs: 0 };
  for await (const run of runs(recorder.stdout)) {
    for (const record of run as [string, Value[], Value[]?][]) {
      const [id, question, expected] = record;
      const engines = nodes.get(id) ?? modules.map((module) => new Instance(module));
      nodes.set(id, engines);
      if (record.length === 2) {
        for (const engine of engines) engine.create(question);
        count[question[3] ? 'restarts' : 'starts']++;
        continue;
      }
      for (const engine of engines) {
        const outputs = engine.ask(0, question);
        if (!isEqual(outputs, expected)) assert.deepEqual(outputs, expected, `seed ${count.runs}`);
      }
      count.steps++;
      count.outputs += expected?.length ?? 0;
    }
    count.runs++;
  }
  assert.deepEqual(await ended, [0, null]);
  t.diagnostic(JSON.stringify(count));
  assert(count.runs === RUNS && count.restarts > RUNS && count.outputs > 1000 * RUNS);
});
