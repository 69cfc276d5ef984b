// Reads the messages of a gateway, as in `src/protocol/frames.rs`. Each is checked completely before it is
// applied, so a malformed one cannot leave half of an update.

import { any } from '../cbor/any.js';
import { Reader } from '../cbor/format.js';
import { KINDS, type Kind } from '../collections/kinds.js';
import type { Value } from '../engine/values.js';
import type { Outcome, Variant } from './wire.js';
import { bytes, check, describe, id, integer, keyOf, list, optional, pair } from './wire.js';
import { text, variant, wordsOf } from './wire.js';

export interface Terms {
  version: number;
  group: string;
  tickInMs: number;
  leaseTicks: number;
  window: number;
  maxEntryBytes: number;
  maxReadBytes: number;
}

export type Moment = [index: number, time: number, lease: number | undefined, version: number];

/** An event in the form of the engine, and the key of its entry in the mirror. */
export type Change = [event: [string, ...Value[]], key?: string];

export type HeldJob = [id: string, value: Uint8Array, attempts: number, deadline: number];

/** A lock request or a claim of this client. */
export type Held = [index: number, grantedAt?: number | undefined, job?: HeldJob | undefined];

/** What a mirror applies. `isForeign` marks a collection whose codec is not `Cbor`. */
export type Part =
  | ['Change', name: string, change: Change, isForeign: boolean]
  | ['Contents', name: string, prefix: string, isForeign: boolean]
  | ['Item', change: Change]
  | ['Unfollowed', name: string, prefix: string]
  | ['Emitted', name: string, event: Uint8Array, payload: Uint8Array]
  /** Owned entries are an empty list. */
  | ['Holdings', name: string, held: Held[] | undefined]
  | ['Renewed'];

export type Message =
  | Part
  | ['Welcome', Terms]
  | ['Reply', id: number, outcome: Outcome]
  | ['Pong', number: number, renewed: number[] | undefined]
  | ['End', Moment]
  | ['Bye', Variant];

/** The reader limits the depth, and reserves no memory for a stated length. */
export function* messagesOf(frame: Uint8Array): Generator<Message> {
  for (const reader = new Reader(frame); reader.at < frame.length;) {
    yield messageOf(variant(any.read(reader)));
  }
}

/** Replaces invalid UTF-8, since any process may have written it. */
export const nameOf = (name: Uint8Array): string => new TextDecoder().decode(name);

function messageOf([type, first, second]: Variant): Message {
  const [a, b, c, d, e, f, g, h = 16 << 20] = Array.isArray(first) ? (first as unknown[]) : [];
  switch (type) {
    case 'Welcome':
      check(integer(c) > 0);
      return [
        type,
        {
          version: integer(a),
          group: id(b),
          tickInMs: integer(c) / 1e6,
          leaseTicks: integer(e),
          window: integer(f),
          maxEntryBytes: integer(g),
          maxReadBytes: integer(h),
        },
      ];
    case 'Change':
      return [type, text(b), changeOf(variant(c)), isForeign(d)];
    case 'Contents':
      return [type, text(a), keyOf(bytes(b)), isForeign(second)];
    case 'Item':
      return [type, changeOf(variant(second))];
    case 'Unfollowed':
      return [type, text(a), keyOf(bytes(b))];
    case 'Emitted':
      return [type, text(a), bytes(b), bytes(c)];
    case 'Holdings':
      return [type, text(first), optional(second, heldOf)];
    case 'Reply':
      return [type, integer(first), outcomeOf(second)];
    case 'Pong':
      return [
        type,
        integer(first),
        optional(second, (it) => [0, 1].map((i) => integer(list(it)[i]))),
      ];
    case 'End':
      return [type, [integer(a), integer(b), optional(c, integer), integer(e ?? 0)]];
    case 'Bye':
      return [type, variant(first)];
  }
  // No method of this package uses the versions of keys.
  check(type === 'Renewed');
  return [type];
}

const isForeign = (shape: unknown): boolean =>
  shape !== null && !/^CBOR( => CBOR)?$/.test(text(shape));

/** An outcome that only a later version understands fails only its call. */
function outcomeOf(value: unknown): Outcome {
  try {
    const [kind, first, second] = variant(value);
    const hasIndex = kind === 'Done' || kind === 'Refused';
    check(hasIndex || kind === 'NotExecuted' || kind === 'Unknown');
    const rest = variant(hasIndex ? second : first);
    if (rest[0] === 'Session') integer(rest[1]);
    return [kind, ...rest];
  } catch {
    return ['Unknown', 'ResultUnavailable'];
  }
}

function heldOf(value: unknown): Held[] {
  const [type, first, second] = variant(value);
  if (type === 'Entries') return [];
  if (type === 'Requests') {
    return list(first).map((it) => [integer(list(it)[0]), optional(list(it)[2], integer)]);
  }
  check(type === 'Claims');
  // A worker claims one job at a time. A foreign value must not be misread, so it becomes undecodable.
  const jobOf = ([job, value, attempts, deadline]: unknown[]): HeldJob => [
    id(job),
    isForeign(first) ? new Uint8Array() : bytes(value),
    integer(attempts),
    integer(deadline),
  ];
  return list(second)
    .map(list)
    .map(([claim, jobs]) => [integer(claim), undefined, list(jobs).map(list).map(jobOf)[0]]);
}

/** `js/engine/src/events.rs` does the same for a member. */
function changeOf([kind, change]: Variant): Change {
  if (kind === 'Dropped') return [['clear']];
  if (kind === 'Expired') return [['expire', ...pair(change)], keyOf(pair(change)[0])];
  if (kind === 'RemoteMap' || kind === 'RemoteFailed') return [['']];
  const [type, a, b, c, d] = variant(change);
  const name = wordsOf(type, '-');
  if (!KINDS[(kind === 'Lease' ? 'leases' : kind.toLowerCase()) as Kind].events.includes(name)) {
    check(kind === 'Jobs');
    return [['']];
  }
  if (/^(clear|(not-)?empty)$/.test(name)) return [[name]];
  switch (kind) {
    case 'Queue':
      return [[name, bytes(a)]];
    case 'Lock':
      return [[name, id(list(list(b)[0])[0]), bytes(c)], id(a)];
    case 'Lease': {
      const lease = `${id(list(a)[0])}-${id(list(a)[1])}`;
      return [[name, lease, bytes(b)], lease];
    }
    case 'Jobs':
      if (name === 'completed') return [[name, id(a)]];
      if (name === 'returned') return [[name, id(a), reasonOf(b)]];
      return [[name, id(a), bytes(b), ...(name === 'failed' ? [reasonOf(c)] : [])]];
    case 'Schedule':
      return [[name, bytes(a), ...(name === 'failed' ? [reasonOf(b)] : [])]];
    case 'Emitter': {
      const metadata = type === 'MetadataUpdated' ? [d, c] : [c];
      return [[name, nameOf(bytes(a)), id(list(b)[0]), ...metadata.map(bytes)]];
    }
  }
  const [key, value] = pair(a);
  const values = name === 'update' ? [value, pair(b)[1]] : [value];
  return [[name, kind === 'Map' ? key : nameOf(key), ...values], keyOf(key)];
}

/** Describes why a job or a scheduled transaction has failed. */
function reasonOf(value: unknown): string {
  const [name, field] = variant(value);
  if (name === 'Reported') return text(field);
  if (name === 'Condition') return `condition ${id(field)} did not hold`;
  if (name === 'Refused') return describe(variant(field));
  return name === 'TimedOut' ? 'not completed in time' : 'the process of the worker has ended';
}
