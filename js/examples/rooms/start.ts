// Rooms with live cursors, a chat and to-dos. `page/` has the application in React.
//
// - `npm run rooms` starts `server.ts`, which serves the page and its clients at one port.
// - `npm run rooms:rust` starts three servers in Rust (`tokio/examples/rooms.rs`), and serves the same page.
//
// This file only starts the servers, and restarts one that is killed.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { SECRET } from './login.js';
import { createSite } from './site.js';

const { values: options } = parseArgs({
  options: {
    rust: { type: 'boolean', default: false },
    port: { type: 'string', default: '7600' }, // The servers take the next six ports.
    'lease-seconds': { type: 'string', default: '15' },
    'token-seconds': { type: 'string', default: '300' },
    'restart-seconds': { type: 'string', default: '5' },
  },
});

const path = (name: string) => fileURLToPath(new URL(name, import.meta.url));
const address = (offset: number) => `127.0.0.1:${Number(options.port) + offset}`;
const folder = mkdtempSync(join(tmpdir(), 'hamok-rooms-'));
const servers: ChildProcess[] = [];

/** Starts a server, and starts it again after it is killed. Waits until it is ready. */
async function startServer(i: number, program: string, args: string[]): Promise<void> {
  const server = spawn(program, args, {
    env: { ...process.env, ROOMS_SECRET: SECRET },
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  servers[i] = server;

  server.on('exit', (_, signal) => {
    if (!signal) process.exit(1); // The server has printed its error.
    console.log(`Server ${i + 1} has ended. It restarts in ${options['restart-seconds']} s.`);
    setTimeout(startServer, Number(options['restart-seconds']) * 1000, i, program, args);
  });
  await once(server.stdout, 'data');
  console.log(`Server ${i + 1} is ready. To crash it: kill -9 ${server.pid}`);
}

async function startInNodeJs(): Promise<void> {
  const args = [
    folder,
    options['lease-seconds'],
    options['token-seconds'],
    options.port,
    address(1),
  ];
  await startServer(0, process.execPath, ['--import', 'tsx', path('server.ts'), ...args]);
}

async function startInRust(): Promise<void> {
  const ports = [1, 2, 3].map(address);
  const seeds = [4, 5, 6].map(address);
  const urls = ports.map((port) => `ws://${port}`);
  const site = createSite(urls, Number(options['token-seconds']));
  await once(site.listen(Number(options.port), '127.0.0.1'), 'listening');

  const target = process.env.CARGO_TARGET_DIR ?? path('../../../target');
  const starts = ports.map((port, i) => {
    const args = [join(folder, `${i}`), options['lease-seconds'], port, seeds[i]!, ...seeds];
    return startServer(i, join(target, 'debug/examples/rooms'), args);
  });
  await Promise.all(starts);
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit());
process.on('exit', () => {
  for (const server of servers) server.kill('SIGKILL');
  rmSync(folder, { recursive: true, maxRetries: 10 });
});

await (options.rust ? startInRust() : startInNodeJs());
console.log(`Open http://${address(0)}/ in several windows. Ctrl-C stops everything.`);
