// Writes the data folder of a server: `npx tsx test/released/record.ts FOLDER`. It uses the port 7401.

import assert from 'node:assert/strict';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { startServer } from 'hamok/node';
import { fill, PLACES } from './contents.js';

const dataDir = process.argv[2];
if (!dataDir) throw new Error('expected FOLDER');
const hamok = await startServer({ address: '127.0.0.1:7401', dataDir, maxLogBytes: 20_000 });
await hamok.waitUntilReady();

// A snapshot replaces the file.
const file = () => statSync(join(dataDir, 'log')).ino;
await fill(hamok, PLACES[0]);
const filler = hamok.createMap<number, number>({ mapId: 'filler' });
for (const before = file(); file() === before;) await filler.set(0, 0);
await filler.drop();
const withSnapshot = file();
await fill(hamok, PLACES[1]);
assert.equal(file(), withSnapshot, 'the second part is only in the log');
// Like a crash: the process keeps what it has.
process.exit(0);
