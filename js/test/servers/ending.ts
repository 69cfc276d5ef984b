// Joins a group, ends its node, and must then exit by itself.

import { createRelay, startServer } from 'hamok/node';
import { until } from './support.js';

const [ending, address = '', dataDir, ...seeds] = process.argv.slice(2);
const hamok = await startServer({ address, dataDir, seeds });
createRelay(hamok);
await until('it is ready', () => hamok.status.ready);
if (ending === 'stop') hamok.stop();
else await hamok.close();
