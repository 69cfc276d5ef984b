import type { HamokStorage } from '../config.js';

const LOG = 'log';

/** Opens a log in IndexedDB. Each write is one record. */
export async function openDatabase(name: string): Promise<HamokStorage & { close(): void }> {
  const opening = indexedDB.open(name, 1);
  opening.onupgradeneeded = () => opening.result.createObjectStore(LOG, { autoIncrement: true });
  const database = await resultOf(opening);
  // This waits for the transactions of a tab that has just ended.
  const parts = await resultOf<BlobPart[]>(database.transaction(LOG).objectStore(LOG).getAll());
  const stored = parts.length > 0 ? [new Uint8Array(await new Blob(parts).arrayBuffer())] : [];
  return {
    load: () => stored.pop(),
    write: (bytes, replace) =>
      new Promise((resolve, reject) => {
        const transaction = database.transaction(LOG, 'readwrite', { durability: 'strict' });
        if (replace) transaction.objectStore(LOG).clear();
        // A view would be stored with all of its buffer.
        transaction.objectStore(LOG).add(bytes.slice());
        transaction.oncomplete = () => resolve();
        transaction.onabort = () => reject(transaction.error);
      }),
    close: () => database.close(),
  };
}

function resultOf<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}
