import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, constants, openSync } from 'node:fs';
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
 * ended.
 */
export async function lockFolder(folder: string): Promise<() => void> {
  const isBsd = /darwin|bsd/.test(process.platform);
  let file: number | undefined;
  const unlock = () => {
    if (file !== undefined) closeSync(file);
    file = undefined;
  };
  const inUse = new HamokError('FolderInUse', `another server uses the folder ${folder}`);
  try {
    const flags = constants.O_CREAT | constants.O_WRONLY | constants.O_NONBLOCK;
    file = openSync(join(folder, 'lock'), isBsd ? flags | O_EXLOCK : flags, 0o600);
    if (isBsd) return unlock;

    const program = spawn('flock', ['-n', '3'], { stdio: ['ignore', 'ignore', 'ignore', file] });
    const [status] = await once(program, 'exit').catch(() => []);
    if (status === 1) throw inUse;
    if (status !== 0) throw new HamokError('NoLock', `cannot lock ${folder}; ${adviceFor(status)}`);
    return unlock;
  } catch (error) {
    unlock();
    throw (error as NodeJS.ErrnoException).code === 'EAGAIN' ? inUse : error;
  }
}

function adviceFor(status: unknown): string {
  return status === undefined
    ? 'install the program flock, from util-linux or BusyBox'
    : 'the program flock has failed, so use a file system that supports locks';
}
