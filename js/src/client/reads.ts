// Local reads, from lists of the form `[kind, name, method, ...arguments]`. `js/engine/src/reads.rs` does the
// same for a member.

import { utf8 } from '../bytes.js';
import type { Value } from '../engine/values.js';
import { HamokError } from '../error.js';
import { FOREIGN, type Mirror, type Table } from './mirror.js';
import { boundariesOf, notForClients } from './requests.js';
import { keyOf } from './wire.js';

export function read(mirror: Mirror, [kind, name, method, ...args]: Value[]): Value {
  if (method === 'applied') return mirror.updates;
  if (/^(jobs|schedule|emitter) | (export|timeLeft|waiting)$/.test(`${kind} ${method}`)) {
    throw notForClients();
  }
  const [first = ''] = args;
  const key =
    kind === 'leases'
      ? (first as string)
      : keyOf(typeof first === 'string' ? utf8(first) : (first as Uint8Array));
  const table = mirror.tables.get(name as string);
  if (table?.versionOf(key) === undefined) {
    throw new HamokError(
      'NotFollowed',
      'the client does not follow this; await client.follow() first',
    );
  }
  if (table.isForeign) throw new HamokError(...FOREIGN);
  if (kind === 'range') return readRange(table, method, args);
  const { entries } = table;
  if (method === 'get') return entries.get(key)?.[2];
  if (method === 'has') return entries.has(key);
  if (method === 'size') return entries.size;
  if (method === 'peek') return entries.get(`${table.front}`)?.[1];
  const isSingle = method === 'keys' || method === 'values';
  return Array.from(entries.values(), (event) => (isSingle ? event[1] : event.slice(1)));
}

/** Returns the entries, the rank of the first one, and the number of all in the range. */
function readRange(table: Table, method: Value, args: Value[]): Value {
  const keys = (table.sorted ??= [...table.entries.keys()].sort());
  // No key has this character, so it sorts after all keys with the prefix.
  const [low, high] = boundariesOf(args).map(([side, prefix]) =>
    rankOf(keys, keyOf(prefix) + (side === 'After' ? '\u0100' : '')),
  ) as [number, number];
  const [, , , isReversed, from, count] = args as [0, 0, 0, boolean, number | Uint8Array, number];
  const total = Math.max(high - low, 0);
  const clamp = (rank: number) => Math.max(Math.min(rank, total), 0);
  let [start, end] = [from as number, (from as number) + count];
  if (typeof from !== 'number') {
    const ranks = ['', '\0'].map((it) => clamp(rankOf(keys, keyOf(from) + it) - low));
    const [before, after] = (isReversed ? ranks.map((it) => total - it).reverse() : ranks) as [
      0,
      0,
    ];
    [start, end] = [method === 'after' ? after : before - count, after + count];
  }
  [start, end] = [clamp(start), clamp(end)];
  const found = isReversed
    ? keys.slice(high - end, high - start).reverse()
    : keys.slice(low + start, low + end);
  return [found.map((key) => table.entries.get(key)!.slice(1)), start, total];
}

/** Returns the number of keys before this one. */
function rankOf(keys: string[], key: string): number {
  let [low, high] = [0, keys.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (keys[middle]! < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
