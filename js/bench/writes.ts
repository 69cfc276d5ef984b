// Measures the writes per second of three nodes in one thread, in turns with the native library.
//
// A write sets one of 1,000 keys to 64 bytes, through the leader. Messages are encoded, and there is no
// disk. The window is the number of writes that are outstanding at a time.

import { execFileSync } from 'node:child_process';
import { Hamok } from 'hamok';
import { nativeProgram } from '../test/support/native.js';

const ROUNDS = 5;
const native = nativeProgram();
const nodes = [new Hamok(), new Hamok(), new Hamok()];
const byId = new Map(nodes.map((node) => [node.localPeerId, node]));
for (const node of nodes) {
  node.on('message', (message, to) => byId.get(to)?.accept(message));
  for (const id of byId.keys()) node.addRemotePeerId(id);
  node.start();
}
await Promise.all(nodes.map((node) => node.waitUntilReady()));
const maps = nodes.map((node) => node.createMap<string, string>({ mapId: 'scores' }));

async function perSecond(count: number, window: number): Promise<number> {
  // The native program has blocked all nodes.
  await Promise.all(nodes.map((node) => node.waitUntilReady()));
  const scores = maps[nodes.findIndex((node) => node.leader)]!;
  const [value, begun] = ['x'.repeat(62), performance.now()];
  let next = 0;
  const client = async () => {
    while (next < count) await scores.set(`key ${next++ % 1000}`, value);
  };
  await Promise.all(Array.from({ length: window }, client));
  return count / ((performance.now() - begun) / 1000);
}

const median = (values: number[]) => Math.round(values.sort((a, b) => a - b)[values.length >> 1]!);
const rows = [];
for (const [window, count] of [
  [1, 10_000],
  [16, 50_000],
  [256, 50_000],
] as const) {
  const [ours, theirs] = [[] as number[], [] as number[]];
  for (let round = 0; round < ROUNDS; round++) {
    theirs.push(Number(execFileSync(native, ['writes', `${count}`, `${window}`])));
    ours.push(await perSecond(count, window));
  }
  const ratio = Number((median(ours) / median(theirs)).toFixed(2));
  rows.push({ window, package: median(ours), native: median(theirs), ratio });
}
console.table(rows);
for (const node of nodes) node.stop();
