// What an update reads and writes: one entry of a map, or some fields of a record.

import type { Value } from '../engine/values.js';
import type { Call, Condition } from '../transaction.js';

/** What the function of an update commits with its change. Each run of the function gets empty lists. */
export interface FurtherCalls {
  /** Their results are not available, so they cannot include a `pop`. None may write the updated key. */
  readonly calls: Call<unknown>[];
  /** If one does not hold, the update fails with `ConditionFailed`, whose `result` is its position. */
  readonly conditions: Condition[];
}

/** @internal The encoded value of each key of a subject. */
export type State = readonly (Uint8Array | undefined)[];

/** @internal The key of a map is encoded, and that of a record is the name of a field. */
export type Key = Uint8Array | string;

/** @internal */
export interface Subject {
  readonly kind: 'map' | 'record';
  readonly id: string;
  readonly keys: readonly Key[];
  /** Updates share a batch if they have the same collection object, and this is equal. */
  readonly options: string;
  readonly collection: object;
  /** Whether the update also writes an entry that it leaves unchanged. */
  readonly renewsUnchanged: boolean;
  /** As the driver takes it. */
  readonly timeout: number | undefined;
  /** Returns the value of a key on a member. */
  readonly local: (key: Key) => Value;
  /** Reads all keys at one point in time. */
  read(): Call<State>;
  expect(key: Key, value: Uint8Array | undefined): Condition;
  /** Sets or removes a value. `isNew` is whether the key had none. */
  write(key: Key, value: Uint8Array | undefined, isNew: boolean): Call<unknown>;
}

/** @internal Decodes a copy of the state, runs the function of the application, and encodes the new state. */
export type Change<R = unknown> = (state: State, also: FurtherCalls) => { state: State; result: R };
