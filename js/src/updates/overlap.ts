// Which keys a call uses, and whether it may change what a condition checks. In doubt, it may. `src/collections/update/overlap.rs` is its twin.

import { compareBytes, isBytes, utf8 } from '../bytes.js';
import type { Value } from '../engine/values.js';
import type { Key } from './subject.js';

/** One key of a map or one field of a record, or all that begin with these bytes. */
export interface Keys {
  readonly id: string;
  readonly bytes: Uint8Array;
  readonly isPrefix: boolean;
}

/** What a call may read or write. A `sync` makes all collections visible. */
export type Footprint = readonly Keys[] | 'Everything';

/** A request has the form `[kind, id, method, ...arguments]`. Returns nothing if it has no place in the order of calls. */
export function footprintOf(request: readonly Value[]): Footprint | undefined {
  const [kind, , method, conditions, calls] = request;
  if (kind === 'remoteMap' || method === 'publish' || method === 'notify') return undefined;
  // A lease would end while its renewal waits.
  if (kind === 'leases' && method === 'renew') return undefined;

  if (method === 'sync') return 'Everything';
  if (method === 'transaction') return ([conditions, calls] as Value[][][]).flat().flatMap(keysOf);
  return kind === 'group' ? undefined : keysOf(request);
}

export function isRead([kind, , method]: readonly Value[]): boolean {
  if (kind === 'range') return method !== 'deleteUpTo';
  return method === 'sync' || method === 'hasSubscribers' || (method as string).startsWith('read');
}

export function contain({ bytes, isPrefix }: Keys, key: Uint8Array): boolean {
  return compareBytes(isPrefix ? key.subarray(0, bytes.length) : key, bytes) === 0;
}

export function bytesOfKey(key: Key): Uint8Array {
  return typeof key === 'string' ? utf8(key) : key;
}

export function mayChange(call: readonly Value[], condition: readonly Value[]): boolean {
  const [kind, id, method, receipt] = call;
  const [, checkedId, check, checked] = condition;
  if (id !== checkedId) return false;
  if (check !== 'valid') return mayWrite(call, checked as Key);

  if (kind !== 'jobs') return true;
  if (method === 'complete' || method === 'answer') return receipt === checked;
  return method !== 'push' && method !== 'ask';
}

/** Returns whether a call may write or remove a key of its collection. */
export function mayWrite(call: readonly Value[], key: Key): boolean {
  return keysOf(call).some((keys) => contain(keys, bytesOfKey(key)));
}

/** Takes a call on one collection, or a condition. */
function keysOf([kind, name, method, ...args]: readonly Value[]): Keys[] {
  const id = name as string;
  const one = (key: Key): Keys => ({ id, bytes: bytesOfKey(key), isPrefix: false });
  const all = [{ id, bytes: new Uint8Array(), isPrefix: true }];
  if (method === 'import' || method === 'create') return all;

  // The options of a write precede its keys, and contain neither bytes nor lists.
  const first = kind === 'record' ? args[0] : args.find((it) => isBytes(it) || Array.isArray(it));
  if (kind === 'range') return [{ id, bytes: first as Uint8Array, isPrefix: true }];
  if (first === undefined || !KEYED.includes(kind as string)) return all;
  if (!Array.isArray(first)) return [one(first as Key)];

  const hasValues = method === 'setAll' || method === 'insertAll';
  return (first as Key[]).filter((_, at) => !hasValues || at % 2 === 0).map(one);
}

const KEYED = ['map', 'counters', 'record'];
