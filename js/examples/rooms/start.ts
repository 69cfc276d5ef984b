// Rooms with live cursors, a chat and a leaderboard. Start it with `npm run rooms`.
//
// This file starts three servers (`tokio/examples/rooms.rs`), and serves the page (`page.ts`) and
// its tokens (`login.ts`). The page then talks to the servers directly.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { buildSync } from 'esbuild';
import { SECRET, login, nameOf } from './login.js';

const { values: options } = parseArgs({
  options: {
    port: { type: 'string', default: '7600' }, // The servers take the next six ports.
    'lease-seconds': { type: 'string', default: '15' },
    'token-seconds': { type: 'string', default: '300' },
    'restart-seconds': { type: 'string', default: '5' },
  },
});

const path = (name: string) => fileURLToPath(new URL(name, import.meta.url));
const address = (offset: number) => `127.0.0.1:${Number(options.port) + offset}`;
const [ports, seeds] = [[1, 2, 3].map(address), [4, 5, 6].map(address)];
const urls = ports.map((port) => `ws://${port}`);

const { outputFiles } = buildSync({
  entryPoints: [path('page.ts')],
  alias: { 'hamok/client': path('../../src/client/index.ts') }, // An installed package needs no alias.
  define: { SERVERS: JSON.stringify(urls) },
  bundle: true,
  format: 'esm',
  write: false,
});
const files: Record<string, [type: string, content: string]> = {
  '/': ['text/html', readFileSync(path('index.html'), 'utf8')],
  '/style.css': ['text/css', readFileSync(path('style.css'), 'utf8')],
  '/page.js': ['text/javascript', outputFiles[0]!.text],
};
const policy = `default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self' ${urls.join(' ')}; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'`;

const web = createServer(({ url = '', headers }, response) => {
  response.setHeader('content-security-policy', policy).setHeader('cache-control', 'no-store');
  const send = (type: string, content: string) =>
    response.setHeader('content-type', `${type}; charset=utf-8`).end(content);
  const file = files[url];
  if (file) return send(...file);
  if (url !== '/login' || !headers.authorization) return response.writeHead(404).end();
  const name = nameOf(headers.authorization);
  if (!name) return response.writeHead(503).end();
  send('application/json', JSON.stringify(login(name, Number(options['token-seconds']))));
});
await once(web.listen(Number(options.port), '127.0.0.1'), 'listening');

const target = process.env.CARGO_TARGET_DIR ?? path('../../../target');
const folder = mkdtempSync(join(tmpdir(), 'hamok-rooms-'));
const servers: ChildProcess[] = [];

/** Starts a server, and starts it again after it is killed. Waits until it is ready. */
async function startServer(i: number): Promise<void> {
  const args = [join(folder, `${i}`), options['lease-seconds'], ports[i]!, seeds[i]!, ...seeds];
  const server = (servers[i] = spawn(join(target, 'debug/examples/rooms'), args, {
    env: { ...process.env, ROOMS_SECRET: SECRET },
    stdio: ['pipe', 'pipe', 'inherit'],
  }));
  server.on('exit', (_, signal) => {
    if (!signal) process.exit(1); // The server has printed its error.
    console.log(`Server ${i + 1} has ended. It restarts in ${options['restart-seconds']} s.`);
    setTimeout(startServer, Number(options['restart-seconds']) * 1000, i);
  });
  await once(server.stdout, 'data');
  console.log(`Server ${i + 1} is ready. To crash it: kill -9 ${server.pid}`);
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit());
process.on('exit', () => {
  for (const server of servers) server.kill('SIGKILL');
  rmSync(folder, { recursive: true, maxRetries: 10 });
});

await Promise.all([0, 1, 2].map(startServer));
console.log(`Open http://${address(0)}/ in several windows. Ctrl-C stops everything.`);
