// The collections in the recorded data folders and databases.

import { cbor, type Hamok } from 'hamok';

/** A recording contains all collections twice: in the snapshot, and in the log after it. */
export const PLACES = ['snapshot', 'log'] as const;
/** Longer than any test. */
export const LONG = 3_600_000;

export function openAll(hamok: Hamok, place: string) {
  const valueCodec = cbor.struct({ name: cbor.string, level: cbor.u32 });
  return {
    map: hamok.createMap({ mapId: `${place} map`, keyCodec: cbor.string, valueCodec }),
    queue: hamok.createQueue<string>({ queueId: `${place} queue` }),
    record: hamok.createRecord<{ round: number; more: unknown }>({ recordId: `${place} record` }),
    emitter: hamok.createEmitter<{ news: [string] }>({ emitterId: `${place} emitter` }),
    lock: hamok.createLock<string>({ lockId: `${place} lock` }),
    jobs: hamok.createJobs<string>({ jobsId: `${place} jobs` }),
    leases: hamok.createLeases<string>({ leasesId: `${place} leases` }),
    schedule: hamok.createSchedule({ scheduleId: `${place} schedule` }),
  };
}

export async function fill(hamok: Hamok, place: string): Promise<void> {
  const { map, queue, record, emitter, lock, jobs, leases, schedule } = openAll(hamok, place);
  const lease = await leases.open('ada', LONG);
  await map.set('stays', { name: 'stays', level: 1 });
  await map.set('expires', { name: 'expires', level: 2 }, { expiresInMs: LONG });
  await map.set('of a lease', { name: 'of a lease', level: 3 }, { lease });
  await map.set('of a process', { name: 'of a process', level: 4 }, { owned: true });
  await queue.push('popped', 'first', 'second');
  await queue.pop();
  await record.set('round', 7);
  await record.set('more', VALUES);
  await emitter.subscribe('news', () => {});
  await lock.acquire('holds');
  await jobs.push('ready');
  await jobs.push('delayed', { delayInMs: LONG });
  const push = (text: string) => ({ calls: [queue.calls.push(text)] });
  await schedule.after('once', LONG, push('once'));
  await schedule.whenLeaseEnds('lease', lease, push('lease ended'));
  await schedule.whenProcessEnds('process', push('process ended'));
}

/** The types that the default codec stores. */
export const VALUES = {
  json: [null, true, -300, 0.5, 'ä'],
  missing: [undefined],
  large: 2n ** 63n,
  bytes: Uint8Array.of(1, 2),
  date: new Date(1_700_000_000_123),
  map: new Map([[1, new Set(['a'])]]),
};
