// A server that also serves a page, and makes each visitor a member of its group.
//
//   npx tsx examples/relay.ts 7400 127.0.0.1:7403 data/relay 127.0.0.1:7401 127.0.0.1:7402
//
// The arguments are the port for pages, then those of `server.ts`. It prints the link to the page.

import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createServer, type IncomingMessage } from 'node:http';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { createRelay, startServer } from 'hamok/node';
import { WebSocketServer } from 'ws';

const [port, address, dataDir, ...seeds] = process.argv.slice(2);
if (!address || !dataDir) throw new Error('expected PORT ADDRESS FOLDER SEED…');
const hamok = await startServer({ address, seeds, dataDir });
const relay = createRelay(hamok);

const file = (name: string) => fileURLToPath(new URL(`page/${name}`, import.meta.url));
const entryPoints = [file('page.ts')];
const { outputFiles } = await build({ entryPoints, bundle: true, format: 'esm', write: false });
const server = createServer((request, response) => {
  const isScript = request.url === '/page.js';
  response.setHeader('content-type', isScript ? 'text/javascript' : 'text/html');
  response.end(isScript ? outputFiles[0]?.contents : readFileSync(file('index.html')));
});

// A page can read and change everything. Your program checks the session of its user here.
const token = process.env.TOKEN ?? randomUUID();
const verifyClient = ({ req }: { req: IncomingMessage }) => req.url === `/${token}`;
new WebSocketServer({ server, verifyClient }).on('connection', (socket) => relay.accept(socket));
server.listen(Number(port), '127.0.0.1', () => console.log(`http://127.0.0.1:${port}/#${token}`));
