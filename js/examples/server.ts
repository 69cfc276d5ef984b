// A server that shares a map, a queue and a lock with others in Node.js and in Rust.
//
//   npx tsx examples/server.ts 127.0.0.1:7402 data/node 127.0.0.1:7401 127.0.0.1:7402
//
// The arguments are its address, its data folder and the seeds. It executes one order per line of
// its input, such as `set ada 7`. With `CERTIFICATES=FOLDER`, it uses TLS.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { startServer } from 'hamok/node';
import { openOrders } from './orders.js';

const [address, dataDir, ...seeds] = process.argv.slice(2);
if (!address || !dataDir) throw new Error('expected ADDRESS FOLDER SEED…');
const folder = process.env.CERTIFICATES;
const read = (name: string) => readFileSync(join(folder!, name));
const tls = folder
  ? { ca: read('authority.pem'), cert: read('certificate.pem'), key: read('key.pem') }
  : undefined;

const hamok = await startServer({ address, seeds, dataDir, tls });
await hamok.waitUntilReady();

const execute = openOrders(hamok);
for await (const order of createInterface({ input: process.stdin })) {
  console.log(await execute(order));
}
await hamok.close();
