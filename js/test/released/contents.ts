// The collections in the recorded data folder.

import { cbor, type Hamok } from 'hamok';

/** The folder contains all collections twice: in the snapshot, and in the log after it. */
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

/** The types that the default codec stores. */
export const VALUES = {
  json: [null, true, -300, 0.5, 'ä'],
  missing: [undefined],
  large: 2n ** 63n,
  bytes: Uint8Array.of(1, 2),
  date: new Date(1_700_000_000_123),
  map: new Map([[1, new Set(['a'])]]),
};
