// Checks the user at the other end of an unencrypted connection on Linux. `server/src/socket_owners.rs` has the rule.

import { readFile } from 'node:fs/promises';
import type { Socket } from 'node:net';
import type { Driver } from '../engine/driver.js';
import { join } from './sockets.js';

/** How a connection must end, in the terms of the engine. */
export type Refusal = [ending: 'incompatible' | 'closed', text: string];

const TABLES = ['/proc/thread-self/net/tcp', '/proc/thread-self/net/tcp6'];
/** The kernel may skip a socket if others are closed while a table is read. */
const READS = 3;

/** The lines of the tables, by the local port of their sockets. */
type Table = Map<number, string[]>;

/** The tables can have megabytes. All waiting connections share the next read, so a refused user cannot cause many. */
let running: Promise<unknown> = Promise.resolve();
let next: Promise<Table> | undefined;

/** Returns a refusal unless the other end belongs to the user of this process, or to root. */
export async function checkUser(
  driver: Driver,
  socket: Socket,
  isOutgoing: boolean,
): Promise<Refusal | undefined> {
  for (let reads = 0; reads < READS; reads++) {
    const table = await currentTable();
    const { localAddress, localPort, remoteAddress, remotePort } = socket;
    if (!driver.isRunning || !localAddress || !remoteAddress) break;

    // The first line is that of a listener. It shows the engine that the tables work.
    const [first] = table.values();
    const lines = [first?.[0], ...(table.get(remotePort!) ?? [])];
    const ends = [join(localAddress, localPort!), join(remoteAddress, remotePort!), isOutgoing];
    const verdict = driver.ask('socketOwner', lines.join('\n'), ...ends, process.geteuid!());
    if (verdict === true) return undefined;
    if (typeof verdict === 'string') return ['incompatible', verdict];
  }
  return ['closed', 'it closed the connection'];
}

function currentTable(): Promise<Table> {
  next ??= running.then(() => {
    next = undefined;
    return readTable();
  });
  running = next;
  return next;
}

async function readTable(): Promise<Table> {
  // A system without IPv6 lacks the second table.
  const texts = await Promise.all(TABLES.map((path) => readFile(path, 'utf8').catch(() => '')));
  const table: Table = new Map();
  for (const [line, port] of texts.join('').matchAll(/^ *\d+: \w+:(\w{4}) .*$/gm)) {
    const lines = table.get(parseInt(port!, 16)) ?? [];
    table.set(parseInt(port!, 16), lines);
    lines.push(line);
  }
  return table;
}
