// Runs in a browser. It fills the database of a group of tabs, or opens a recorded one.

import { cbor, type Hamok, joinTabs } from 'hamok';
import { fill, LONG, openAll, PLACES } from './contents.js';

/** A database, with the values of its records in Base64. */
export interface Recording {
  name: string;
  version: number;
  stores: {
    name: string;
    autoIncrement: boolean;
    records: { key: IDBValidKey; value: string }[];
  }[];
}

const GROUP = 'shop';

export async function record(): Promise<Recording> {
  const hamok = joinTabs(GROUP, { maxLogBytes: 20_000, requestTimeoutInMs: Infinity });
  await hamok.waitUntilReady();

  // A snapshot replaces all earlier writes.
  const firstWrite = async () => (await readDatabase()).stores[0]!.records[0]!.key;
  await fill(hamok, PLACES[0]);
  const filler = hamok.createMap<number, number>({ mapId: 'filler' });
  const before = await firstWrite();
  while ((await firstWrite()) === before) await filler.set(0, 0);
  await filler.drop();

  const snapshot = await firstWrite();
  await fill(hamok, PLACES[1]);
  if ((await firstWrite()) !== snapshot) throw new Error('the second part is not only in the log');

  // Like a crash: the tab keeps what it has.
  return readDatabase();
}

/** Returns what each place contains. */
export async function open(recording: Recording): Promise<unknown[]> {
  await writeDatabase(recording);
  const hamok = joinTabs(GROUP, { requestTimeoutInMs: Infinity });
  await hamok.waitUntilReady();

  const places = [];
  for (const place of PLACES) places.push(await contentsOf(hamok, place));
  return places;
}

async function contentsOf(hamok: Hamok, place: string): Promise<unknown> {
  const { map, queue, record, lock, jobs, leases, schedule } = openAll(hamok, place);
  // A schedule pushes the third value when the former tab has been removed.
  await untilSize(queue, 3);

  const contents = {
    entries: [...map.entries()],
    keepsExpiry: map.timeLeftInMs('expires')! > LONG / 2,
    record: [...cbor.any.encode(record.instance)],
    holders: lock.holders,
    jobs: [...jobs].map(({ value, state }) => [value, state]),
    schedules: [...schedule.keys()],
    leases: [...leases].map(([, value]) => value),
  };

  for (const [lease] of [...leases]) await leases.end(lease);
  await untilSize(queue, 4);
  const values = await queue.popMany(9);
  return { ...contents, values, keysWithoutLease: [...map.keys()] };
}

async function untilSize(queue: { size: number }, size: number): Promise<void> {
  const deadline = performance.now() + 60_000;
  while (queue.size !== size) {
    if (performance.now() > deadline) throw new Error(`${queue.size} values instead of ${size}`);
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

async function readDatabase(): Promise<Recording> {
  const database = await resultOf(indexedDB.open(`hamok ${GROUP}`));
  const stores = [];
  for (const name of database.objectStoreNames) {
    const store = database.transaction(name).objectStore(name);
    const [keys, values] = await Promise.all([
      resultOf(store.getAllKeys()),
      resultOf<Uint8Array[]>(store.getAll()),
    ]);
    const records = keys.map((key, at) => ({ key, value: values[at]!.toBase64() }));
    stores.push({ name, autoIncrement: store.autoIncrement, records });
  }

  database.close();
  return { name: database.name, version: database.version, stores };
}

async function writeDatabase({ name, version, stores }: Recording): Promise<void> {
  const opening = indexedDB.open(name, version);
  opening.onupgradeneeded = () => {
    for (const { name, autoIncrement, records } of stores) {
      const store = opening.result.createObjectStore(name, { autoIncrement });
      for (const { key, value } of records) store.add(Uint8Array.fromBase64(value), key);
    }
  };
  (await resultOf(opening)).close();
}

function resultOf<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}
