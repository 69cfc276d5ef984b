// Writes the data folder of a server: `npx tsx test/released/record.ts FOLDER`. It uses the port 7401.

import assert from 'node:assert/strict';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { startServer } from 'hamok/node';
import { LONG, openAll, PLACES, VALUES } from './contents.js';

const dataDir = process.argv[2];
if (!dataDir) throw new Error('expected FOLDER');
const hamok = await startServer({ address: '127.0.0.1:7401', dataDir, maxLogBytes: 20_000 });
await hamok.waitUntilReady();

async function fill(place: string): Promise<void> {
  const { map, queue, record, emitter, lock, jobs, leases, schedule } = openAll(hamok, place);
  const lease = await leases.open('ada', LONG);
  await map.set('stays', { name: 'stays', level: 1 });
  await map.set('expires', { name: 'expires', level: 2 }, { expiresInMs: LONG });
  await map.set('of a lease', { name: 'of a lease', level: 3 }, { lease });
  await map.set('of a process', { name: 'of a process', level: 4 }, { owned: true });
  await queue.push('popped', 'first', 'second');
  await queue.pop();
  await record.set('round', 7);
  await record.set('more', VALUES);
  await emitter.subscribe('news', () => {});
  await lock.acquire('holds');
  await jobs.push('ready');
  await jobs.push('delayed', { delayInMs: LONG });
  const push = (text: string) => ({ calls: [queue.calls.push(text)] });
  await schedule.after('once', LONG, push('once'));
  await schedule.whenLeaseEnds('lease', lease, push('lease ended'));
  await schedule.whenProcessEnds('process', push('process ended'));
}

// A snapshot replaces the file.
const file = () => statSync(join(dataDir, 'log')).ino;
await fill(PLACES[0]);
const filler = hamok.createMap<number, number>({ mapId: 'filler' });
for (const before = file(); file() === before;) await filler.set(0, 0);
await filler.drop();
const withSnapshot = file();
await fill(PLACES[1]);
assert.equal(file(), withSnapshot, 'the second part is only in the log');
// Like a crash: the process keeps what it has.
process.exit(0);
