// The log of the voter of a group of tabs, and the number that decides which voter may use it.
//
// The database has one store. Each write is a record with a numeric key, and a number is an empty record
// with the key `[number]`. A database of release 0.1.1 has a log, but no number.
//
// A tab can freeze at any moment, and an open transaction would then block all other tabs. So each
// transaction makes all its requests at once and commits, which needs nothing further from the tab. For
// that reason, a voter with the number n does not read the number before it writes. It adds and deletes
// the key `[n + 1]`. If a successor has added that key, the browser aborts the transaction.

import type { HamokStorage } from '../config.js';

const LOG = 'log';
const EMPTY = /* @__PURE__ */ new Uint8Array();

/** The storage of one voter. Its writes fail once another tab has opened the database. */
export class Database implements HamokStorage {
  readonly #database: IDBDatabase;
  #number = 1;
  #isNumberStored = false;
  #content: Uint8Array | undefined;

  private constructor(database: IDBDatabase) {
    this.#database = database;
  }

  /** Raises the number and reads the log, in one transaction. Returns nothing if another tab was faster. */
  static async takeOver(name: string): Promise<Database | undefined> {
    const opening = indexedDB.open(name, 1);
    opening.onupgradeneeded = () => {
      opening.result.createObjectStore(LOG, { autoIncrement: true }).transaction.commit();
    };
    await new Promise((resolve, reject) => {
      [opening.onsuccess, opening.onerror] = [resolve, () => reject(opening.error)];
    });
    const database = new Database(opening.result);
    try {
      await database.#raiseNumber();
      return database;
    } catch (error) {
      await database.rethrowUnlessReplaced(error).finally(() => database.close());
      return undefined;
    }
  }

  load(): Uint8Array | undefined {
    const content = this.#content;
    this.#content = undefined;
    return content;
  }

  async write(bytes: Uint8Array, replace: boolean): Promise<void> {
    await this.#transact('readwrite', (store) => {
      if (!this.#isNumberStored) store.add(EMPTY, [this.#number]);
      store.add(EMPTY, [this.#number + 1]);
      store.delete([this.#number + 1]);
      if (replace) store.delete(writes());
      // A view would be stored with all of its buffer.
      store.add(bytes.slice());
    });
    this.#isNumberStored = true;
  }

  /** After the first write, returns `true` only if no tab had taken over when this was called. */
  async isCurrent(): Promise<boolean> {
    return !(await this.#has(this.#number + 1));
  }

  /** Takes the error of a write, which is none if another tab has taken over. */
  async rethrowUnlessReplaced(error: unknown): Promise<void> {
    const foreign = this.#number + (this.#isNumberStored ? 1 : 0);
    if (!(await this.#has(foreign).catch(() => false))) throw error;
  }

  /** Deletes the earlier numbers. All their voters must have ended. */
  async forgetPredecessors(): Promise<void> {
    const earlier = IDBKeyRange.bound([0], [this.#number], false, true);
    await this.#transact('readwrite', (store) => store.delete(earlier));
  }

  close(): void {
    this.#database.close();
  }

  async #raiseNumber(): Promise<void> {
    const [numbers, any] = await this.#transact('readonly', (store) => [
      store.getAllKeys(IDBKeyRange.lowerBound([0])),
      store.getAllKeys(writes(), 1),
    ]);
    // In an empty database, the first write stores the first number.
    if (any!.result.length === 0) return;
    this.#number += (numbers!.result.at(-1) as [number] | undefined)?.[0] ?? 0;
    const parts = await this.#transact('readwrite', (store) => {
      store.add(EMPTY, [this.#number]);
      return store.getAll(writes());
    });
    this.#isNumberStored = true;
    this.#content = new Uint8Array(await new Blob(parts.result as BlobPart[]).arrayBuffer());
  }

  async #has(number: number): Promise<boolean> {
    return (await this.#transact('readonly', (store) => store.count([number]))).result > 0;
  }

  #transact<T>(mode: IDBTransactionMode, request: (store: IDBObjectStore) => T): Promise<T> {
    return new Promise((resolve, reject) => {
      const transaction = this.#database.transaction(LOG, mode, { durability: 'strict' });
      const requests = request(transaction.objectStore(LOG));
      transaction.oncomplete = () => resolve(requests);
      transaction.onabort = () => reject(transaction.error);
      transaction.commit();
    });
  }
}

/** Returns the keys of the writes. Numbers sort before arrays. */
function writes(): IDBKeyRange {
  return IDBKeyRange.upperBound(Infinity);
}
