// Measures the changes per second of a remote map in Redis.
//
// Three nodes run in one thread, without a disk. The callers are spread over them, and a value has 256 bytes. Redis has
// `appendfsync always`.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { Hamok, type HamokRemoteMap } from 'hamok';
import { Redis } from 'ioredis';
import { createRemoteMap } from '../examples/redis-store.js';
import { startGroup } from './group.js';

type Change = (
  map: HamokRemoteMap<number, string>,
  caller: number,
  count: number,
) => Promise<unknown>;

const CALLERS = 500;
const HOT_KEYS = 4;
const TURN_IN_MS = 1500;
/** The table has the median of this many turns. */
const TURNS = 3;
const VALUE = 'x'.repeat(256);

const set: Change = (map, caller) => map.set(caller, VALUE);

const mix: Change = (map, caller, count) => {
  const key = caller % HOT_KEYS;
  switch (count % 4) {
    case 0:
      return map.set(key, VALUE);
    case 1:
      return map.updateIf(key, VALUE, VALUE);
    case 2:
      return map.remove(key);
    default:
      return map.insert(key, VALUE);
  }
};

async function turn(maps: HamokRemoteMap<number, string>[], change: Change): Promise<number> {
  const begun = performance.now();
  let total = 0;
  const call = async (caller: number): Promise<void> => {
    for (let count = 0; performance.now() - begun < TURN_IN_MS; count++) {
      await change(maps[caller % maps.length]!, caller, count);
      total += 1;
    }
  };

  await Promise.all(Array.from({ length: CALLERS }, (_, caller) => call(caller)));
  return (total / (performance.now() - begun)) * 1000;
}

async function measure(redis: Redis, change: Change): Promise<number> {
  await redis.flushall();
  const nodes = await startGroup(() => new Hamok());
  const remoteMap = createRemoteMap<string>(redis, 'map');
  const config = { mapId: 'map', remoteMap, requestTimeoutInMs: 60_000 };
  const maps = nodes.map((node) => node.createRemoteMap(config));

  const rates: number[] = [];
  while (rates.length < TURNS) rates.push(await turn(maps, change));
  for (const node of nodes) node.stop();
  return Math.round(rates.sort((a, b) => a - b)[TURNS >> 1]!);
}

const folder = mkdtempSync(join(tmpdir(), 'hamok-bench-'));
const socket = join(folder, 'redis');
const syncs = ['--appendonly', 'yes', '--appendfsync', 'always'];
const server = spawn('redis-server', [
  '--port',
  '0',
  '--unixsocket',
  socket,
  '--dir',
  folder,
  ...syncs,
]);

try {
  for await (const line of createInterface(server.stdout)) if (/ready to accept/i.test(line)) break;
  const redis = new Redis(socket);

  const rows = [];
  for (const [name, change] of Object.entries({ set, mix })) {
    rows.push({ name, perSecond: await measure(redis, change) });
  }
  console.table(rows);
  await redis.quit();
} finally {
  server.kill('SIGKILL');
  await once(server, 'exit');
  rmSync(folder, { recursive: true });
}
