// Measures the writes per second of three nodes in one thread, in turns with the native library.
// The argument is optional: the folder of another build of this package, which then takes part, too.
//
// A write sets one of 1,000 keys to 64 bytes, through the leader. Messages are encoded, and there is no
// disk. The window is the number of writes that are outstanding at a time.

import { execFileSync } from 'node:child_process';
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import * as ours from 'hamok';
import { nativeProgram } from '../test/support/native.js';
import { startGroup } from './group.js';

const ROUNDS = 5;

/** Writes per second on the clock, and per second of processor time of all threads. */
interface Rates {
  clock: number;
  processor: number;
}

async function measure({ Hamok }: typeof ours, count: number, window: number): Promise<Rates> {
  const nodes = await startGroup(() => new Hamok());
  const maps = nodes.map((node) => node.createMap<string, string>({ mapId: 'scores' }));
  const scores = maps[nodes.findIndex((node) => node.leader)]!;
  const [value, begun, usage] = ['x'.repeat(62), performance.now(), process.cpuUsage()];
  let next = 0;
  const client = async () => {
    while (next < count) await scores.set(`key ${next++ % 1000}`, value);
  };
  await Promise.all(Array.from({ length: window }, client));
  const [time, { user, system }] = [performance.now() - begun, process.cpuUsage(usage)];
  for (const node of nodes) node.stop();
  return { clock: (count / time) * 1e3, processor: (count / (user + system)) * 1e6 };
}

const native = nativeProgram();
const folder = process.argv[2];
const other = folder && (createRequire(resolve(folder, 'package.json'))('hamok') as typeof ours);
const median = (values: number[]) => Math.round(values.sort((a, b) => a - b)[values.length >> 1]!);
const ratio = (a: number, b: number) => Number((a / b).toFixed(2));
const rows = [];
for (const [window, count] of [
  [1, 10_000],
  [16, 50_000],
  [256, 50_000],
] as const) {
  const [own, others, natives] = [[] as Rates[], [] as Rates[], [] as number[]];
  for (let round = 0; round < ROUNDS; round++) {
    natives.push(Number(execFileSync(native, ['writes', `${count}`, `${window}`])));
    own.push(await measure(ours, count, window));
    if (other) others.push(await measure(other, count, window));
  }
  const of = (all: Rates[], time: keyof Rates = 'clock') => median(all.map((it) => it[time]));
  const comparison = other && {
    other: of(others),
    'to other': ratio(of(own), of(others)),
    'in processor time': ratio(of(own, 'processor'), of(others, 'processor')),
  };
  const toNative = ratio(of(own), median(natives));
  rows.push({
    window,
    package: of(own),
    native: median(natives),
    'to native': toNative,
    ...comparison,
  });
}
console.table(rows);
