// A server with the default log. It logs 2 MB, makes a write, saves a report, and must then exit by itself.

import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, existsSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { HamokError, setHamokLogLevel } from 'hamok';
import { startServer } from 'hamok/node';

const { ADDRESSES = '', ALSO } = process.env;
const [address = '', waiting = '', absent = ''] = ADDRESSES.split(',');

// A replaced console must still get the lines.
const { warn } = console;
const hasWarned = new Promise((resolve) => {
  console.warn = (...parts) => resolve(warn(...parts));
});

setHamokLogLevel('debug');
const hamok = await startServer({ address, inMemory: true });
const lonely = await startServer({ address: waiting, seeds: [waiting, absent], inMemory: true });
await hasWarned;
await lonely.close();

if (ALSO === 'child') spawnSync('true', { stdio: 'inherit' });
for (let count = 0; count < 2000; count++) {
  hamok.emit('error', 'x'.repeat(1000) as never);
  if (count % 100 === 0) await sleep(1);
}
if (ALSO === 'replace') {
  // A test of the application may do this, while lines still wait.
  process.stderr.write = (chunk: string | Uint8Array, done?: unknown): boolean => {
    appendFileSync('replaced', chunk);
    if (typeof done === 'function') done();
    return true;
  };
  while (!existsSync('replaced')) await sleep(10);
}
await hamok.waitUntilReady();
await hamok.createMap({ mapId: 'scores' }).set('ada', 7);

let ownError: unknown;
if (ALSO === 'write') {
  process.stderr.write('a line of the application\n');
  [{ code: ownError }] = await once(process.stderr, 'error');
}

setHamokLogLevel('error');
await hamok.close();
hamok.emit('error', new HamokError('StorageFailed', 'the last words'));
writeFileSync('report', JSON.stringify({ dropped: hamok.droppedLogLines, ownError }));
