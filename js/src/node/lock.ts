import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, constants, fstatSync, openSync, readdirSync, readlinkSync } from 'node:fs';
import { type Server, createServer } from 'node:net';
import { join } from 'node:path';
import { HamokError } from '../index.js';

/** With this flag, macOS and the BSDs lock a file while they open it. */
const O_EXLOCK = 0x20;

/**
 * Locks a data folder, and returns the function that unlocks it. The operating system unlocks it
 * when the process ends, however it ends.
 *
 * `hamok-tokio` calls `flock` on the file `lock`, which Node.js cannot. On Linux, the program
 * `flock` does it: the lock belongs to the open file, which this process keeps when the program has
 * ended. Abstract sockets keep out Node.js even if that program is missing.
 */
export async function lockFolder(
  folder: string,
  report: (problem: HamokError) => void,
): Promise<() => void> {
  const isBsd = /darwin|bsd/.test(process.platform);
  const sockets: Server[] = [];
  let file: number | undefined;
  const unlock = () => {
    for (const socket of sockets.splice(0)) socket.close();
    if (file !== undefined) closeSync(file);
    file = undefined;
  };
  const inUse = new HamokError('FolderInUse', `another server uses the folder ${folder}`);
  try {
    const flags = constants.O_CREAT | constants.O_WRONLY | constants.O_NONBLOCK;
    file = openSync(join(folder, 'lock'), isBsd ? flags | O_EXLOCK : flags, 0o600);
    if (isBsd) return unlock;
    for (const path of socketNames(file)) {
      sockets.push(createServer((visitor) => visitor.destroy()).unref());
      await once(sockets.at(-1)!.listen({ path, exclusive: true }), 'listening');
    }
    const program = spawn('flock', ['-n', '3'], { stdio: ['ignore', 'ignore', 'ignore', file] });
    const [status] = await once(program, 'exit').catch(() => []);
    if (status === 1) throw inUse;
    if (status !== 0) {
      if (sockets.length === 0 && isOpenElsewhere(file)) throw inUse;
      const effect = 'servers in Rust or in other containers are not kept out';
      report(new HamokError('WeakLock', `the program flock cannot lock ${folder}, so ${effect}`));
    }
    return unlock;
  } catch (error) {
    unlock();
    throw /EADDRINUSE|EAGAIN/.test((error as NodeJS.ErrnoException).code ?? '') ? inUse : error;
  }
}

/** Returns the abstract sockets that stand for a file. */
function socketNames(file: number): string[] {
  // Before Node.js 20.8, all such names are either equal or invalid.
  if (/^20\.[0-7]\./.test(process.versions.node)) return [];
  const { dev, ino } = fstatSync(file, { bigint: true });
  const name = `\0hamok ${dev} ${ino}`;
  // Release 0.1.1 uses the first name. Only some versions of Node.js fill it up to 108 bytes.
  return [name, name.padEnd(108, '.')];
}

/** Returns whether a process of this user has the file open through another descriptor. */
function isOpenElsewhere(file: number): boolean {
  const attempt = <T>(read: () => T): T | undefined => {
    try {
      return read();
    } catch {
      // The process has ended, or belongs to another user.
      return undefined;
    }
  };
  const path = readlinkSync(`/proc/self/fd/${file}`);
  const links = readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .flatMap(
      (id) =>
        attempt(() => readdirSync(`/proc/${id}/fd`).map((it) => `/proc/${id}/fd/${it}`)) ?? [],
    );
  return links.filter((link) => attempt(() => readlinkSync(link)) === path).length > 1;
}
