import { mkdir, open, readFile, realpath, rename, type FileHandle } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { HamokError, type HamokStorage } from '../index.js';
import { lockFolder } from './lock.js';

/** A data folder with the files of `hamok-tokio`: `lock`, `id` and `log`. */
export class Folder implements HamokStorage {
  /** The id of the node. It has its own file, since it must survive the loss of the log. */
  id: string | undefined;
  #stored: Uint8Array | undefined;
  /** The log, from the first image on. The first write of a node always is one. */
  #log: FileHandle | undefined;

  private constructor(
    private readonly path: string,
    /** Remains open, since a rename must become durable even if no file can be opened. */
    private readonly handle: FileHandle,
    private readonly unlock: () => void,
  ) {}

  static async open(name: string, report: (problem: HamokError) => void): Promise<Folder> {
    if (!/linux|darwin|bsd/.test(process.platform)) {
      throw new HamokError('Unsupported', `cannot lock a data folder on ${process.platform}`);
    }
    let [unlock, handle] = [() => {}, undefined as FileHandle | undefined];
    try {
      await mkdir(resolve(name), { recursive: true });
      // A symbolic link may later lead to a folder that this process has not locked.
      const path = await realpath(name);
      unlock = await lockFolder(path, report);
      const folder = new Folder(path, (handle = await open(path)), unlock);
      folder.#stored = await readIfExists(join(path, 'log'));
      const id = (await readIfExists(join(path, 'id')))?.toString().trim() ?? '';
      // The file is written atomically, so anything else is damage. The log has the same id.
      if (/^\d+$/.test(id) && BigInt(id) < 2n ** 64n) folder.id = id;
      return folder;
    } catch (error) {
      unlock();
      await handle?.close();
      throw failure(name, error);
    }
  }

  get isEmpty(): boolean {
    return !this.id && !this.#stored;
  }

  async storeId(id: string): Promise<void> {
    if (id === this.id) return;
    try {
      // The id comes last, so that the next start repeats this after an interruption.
      await syncParents(this.path);
      await (await this.#replace('id', Buffer.from(`${id}\n`))).close();
    } catch (error) {
      throw failure(this.path, error);
    }
  }

  load(): Uint8Array | undefined {
    const stored = this.#stored;
    this.#stored = undefined;
    return stored;
  }

  async write(bytes: Uint8Array, replace: boolean): Promise<void> {
    if (replace) {
      await this.#log?.close();
      this.#log = await this.#replace('log', bytes);
    } else {
      // This continues at the position of the file, and repeats short writes.
      await this.#log!.writeFile(bytes);
      await this.#log!.datasync();
    }
  }

  async close(): Promise<void> {
    await Promise.allSettled([this.#log?.close(), this.handle.close()]);
    this.unlock();
  }

  /** Replaces a file atomically and durably, and returns the new one. */
  async #replace(name: string, bytes: Uint8Array): Promise<FileHandle> {
    const path = join(this.path, name);
    const file = await open(`${path}.new`, 'w');
    try {
      await file.writeFile(bytes);
      await file.sync();
      await rename(`${path}.new`, path);
      await this.handle.sync();
      return file;
    } catch (error) {
      await file.close();
      throw error;
    }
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

async function readIfExists(path: string): Promise<Buffer | undefined> {
  return readFile(path).catch((error: NodeJS.ErrnoException) =>
    error.code === 'ENOENT' ? undefined : Promise.reject(error),
  );
}

function failure(folder: string, error: unknown): HamokError {
  if (error instanceof HamokError) return error;
  return new HamokError('StorageFailed', `cannot use ${folder}: ${(error as Error).message}`);
}
