// Performs the operations of `hamok_server::disk`. `engine/src/server/disk.rs` is the other side.

import { type FileHandle, mkdir, open, realpath, rename, unlink } from 'node:fs/promises';
import { stat, statfs } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Value } from '../engine/values.js';
import { lockFolder } from './lock.js';

/** The folder itself remains open, since a rename must become durable even if nothing can be opened. */
const ITSELF = '.';

export class Folder {
  readonly #files = new Map<string, FileHandle>();
  #path: string;
  #unlock: (() => void) | undefined;

  constructor(path: string) {
    this.#path = resolve(path);
  }

  async perform(operation: Value[]): Promise<Value | void> {
    try {
      return await this.#attempt(operation);
    } catch (error) {
      const failure = error as NodeJS.ErrnoException;
      if (failure.code === 'EACCES')
        failure.message += await otherOwner(failure.path ?? this.#path);
      throw error;
    }
  }

  async #attempt([kind, ...args]: Value[]): Promise<Value | void> {
    const [name, offset] = args as [string, number];
    const [file, path] = [this.#files.get(name) as FileHandle, join(this.#path, name ?? ITSELF)];
    switch (kind) {
      case 'createFolder':
        await mkdir(path, { recursive: true, mode: 0o700 });
        // A symbolic link may later lead to a folder that this process has not locked.
        return (this.#path = await realpath(path));
      case 'lock':
        this.#unlock = await lockFolder(path);
        return void this.#files.set(ITSELF, await open(path));
      case 'open':
        await this.#close(name);
        if (args[1] === 'r+' && (await stat(path)).nlink > 1) {
          throw Object.assign(new Error('the file has another hard link'), { code: 'EPERM' });
        }
        this.#files.set(name, await open(path, args[1] as string, 0o600));
        if (args[1] === 'w')
          await inherit(this.#files.get(name)!, path.replace(/\.(new|damaged)$/, ''));
        return;
      case 'read':
        return read(path, offset, args[2] as number);
      case 'write':
        return write(file, offset, args[2] as Uint8Array);
      case 'truncate':
        return file.truncate(offset);
      case 'sync':
        return file.datasync();
      case 'close':
        return this.#close(name);
      case 'rename':
        await rename(path, join(this.#path, args[1] as string));
        await this.#close(args[1] as string);
        if (this.#files.delete(name)) this.#files.set(args[1] as string, file);
        return;
      case 'remove':
        await this.#close(name);
        return unlink(path);
      case 'syncFolder':
        return this.#files.get(ITSELF)?.sync();
      case 'syncParents':
        return syncParents(path);
      case 'wait':
        return sleep(offset);
      default:
        return this.unlock();
    }
  }

  /** Returns the free and the total bytes of the disk, and the size of the log. */
  async space(): Promise<number[] | undefined> {
    const disk = await statfs(this.#path).catch(() => {});
    const log = await stat(join(this.#path, 'log')).catch(() => {});
    if (!disk?.blocks) return undefined;
    const bytes = (blocks: number) => Math.min(blocks * disk.bsize, Number.MAX_SAFE_INTEGER);
    return [bytes(disk.bavail), bytes(disk.blocks), log?.size ?? 0];
  }

  async unlock(): Promise<void> {
    await Promise.all(Array.from(this.#files.keys(), (name) => this.#close(name)));
    this.#unlock?.();
  }

  async #close(name: string): Promise<void> {
    const file = this.#files.get(name);
    this.#files.delete(name);
    await file?.close().catch(() => {});
  }
}

/** Gives a new file the permissions of the one that it will replace, as `hamok_server::os::inherit` does. */
async function inherit(file: FileHandle, path: string): Promise<void> {
  const former = await stat(path).catch(() => {});
  if (!former) return;
  let mode = (former.mode & 0o777) | 0o600;
  // The members of the file's group were among the others.
  await file.chown(-1, former.gid).catch(() => (mode = (mode & 0o707) | ((mode & 0o7) << 3)));
  await file.chmod(mode).catch(() => {});
  if (former.uid !== 0) await file.chown(former.uid, -1).catch(() => {});
}

/** Returns the cause of a denied access, if the file or its folder belongs to another user. */
async function otherOwner(path: string): Promise<string> {
  const [found, user] = [await stat(path).catch(() => {}), process.geteuid?.()];
  if (!found) return path === dirname(path) ? '' : otherOwner(dirname(path));
  if (found.uid === user) return '';
  return (
    `; ${path} belongs to user ${found.uid}${found.uid === 0 ? ' (root)' : ''}, ` +
    `and this process runs as user ${user}; give the data folder to the server's user ` +
    'with `chown -R`, and let that user enter its parents'
  );
}

async function read(path: string, offset: number, length: number): Promise<Uint8Array> {
  const [file, bytes] = [await open(path), Buffer.allocUnsafe(length)];
  try {
    for (let done = 0; ;) {
      const { bytesRead } = await file.read(bytes, done, length - done, offset + done);
      done += bytesRead;
      if (bytesRead === 0 || done === length) return bytes.subarray(0, done);
    }
  } finally {
    await file.close();
  }
}

async function write(file: FileHandle, offset: number, bytes: Uint8Array): Promise<void> {
  for (let done = 0; done < bytes.length;) {
    done += (await file.write(bytes, done, bytes.length - done, offset + done)).bytesWritten;
  }
}

/** Syncs all folders above one. An interrupted start or an operator may have created any of them. */
async function syncParents(folder: string): Promise<void> {
  for (let path = folder; path !== dirname(path); path = dirname(path)) {
    try {
      const parent = await open(dirname(path));
      await parent.sync().finally(() => parent.close());
    } catch (error) {
      // A server may lack the right to read a parent, and some file systems cannot sync a folder.
      const impossible = /^(EACCES|EPERM|ERR_ACCESS_DENIED|EROFS|EINVAL|ENOTSUP|ENOSYS)$/;
      if (!impossible.test((error as NodeJS.ErrnoException).code ?? '')) throw error;
    }
  }
}
