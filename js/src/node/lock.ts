import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, constants, fstatSync, openSync } from 'node:fs';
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
 * ended. An abstract socket keeps out Node.js even if that program is missing.
 */
export async function lockFolder(
  folder: string,
  report: (problem: HamokError) => void,
): Promise<() => void> {
  const isBsd = /darwin|bsd/.test(process.platform);
  let socket: Server | undefined;
  let file: number | undefined;
  const unlock = () => {
    socket?.close();
    socket = undefined;
    if (file !== undefined) closeSync(file);
    file = undefined;
  };
  const inUse = new HamokError('FolderInUse', `another server uses the folder ${folder}`);
  try {
    const flags = constants.O_CREAT | constants.O_WRONLY | constants.O_NONBLOCK;
    file = openSync(join(folder, 'lock'), isBsd ? flags | O_EXLOCK : flags, 0o600);
    if (isBsd) return unlock;
    socket = createServer((visitor) => visitor.destroy()).unref();
    await once(socket.listen({ path: socketName(file), exclusive: true }), 'listening');
    const program = spawn('flock', ['-n', '3'], { stdio: ['ignore', 'ignore', 'ignore', file] });
    const [status] = await once(program, 'exit').catch(() => []);
    if (status === 1) throw inUse;
    if (status !== 0) {
      const effect = 'servers in Rust or in other containers are not kept out';
      report(new HamokError('WeakLock', `the program flock cannot lock ${folder}, so ${effect}`));
    }
    return unlock;
  } catch (error) {
    unlock();
    throw /EADDRINUSE|EAGAIN/.test((error as NodeJS.ErrnoException).code ?? '') ? inUse : error;
  }
}

/** Returns the abstract socket that stands for a file. */
function socketName(file: number): string {
  const { dev, ino } = fstatSync(file, { bigint: true });
  // The name has the greatest length, since only some versions of Node.js fill up a shorter one.
  return `\0hamok ${dev} ${ino}`.padEnd(108, '.');
}
