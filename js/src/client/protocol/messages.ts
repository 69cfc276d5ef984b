// Reads the messages of a gateway, as in `src/protocol/frames.rs`. Each is checked completely before it is
// applied, so a malformed one cannot leave half of an update.

import { any } from '../../cbor/any.js';
import { Reader } from '../../cbor/format.js';
import { type Change, asChange } from './changes.js';
import { type Detail, asDetail } from './details.js';
import { type Follow, asFollow } from './follow.js';
import { type Held, asHeldList } from './held.js';
import { type Key, asKey } from './keys.js';
import { type Explanation, type Outcome, asOutcome } from './outcome.js';
import { type Foreign, asForeign, isForeignShape } from './shapes.js';
import { type Index, type Ticks, type Variant, malformed } from './wire.js';
import {
  asAdded,
  asBytes,
  asFlag,
  asId,
  asInteger,
  asList,
  asOptional,
  asText,
  asVariant,
} from './wire.js';

/** The latest version of the protocol. It only adds messages to the first one. */
export const VERSION = 2;
export const VERSIONS = [1, VERSION];

export const MAX_TOKEN_BYTES = 12_000;

export type ToClient =
  | { type: 'Welcome'; terms: Terms }
  | UpdateMessage
  | { type: 'End'; moment: Moment }
  | { type: 'Bye'; reason: Goodbye }
  | { type: 'Piece'; bytes: Uint8Array; isLast: boolean }
  | { type: 'Ack'; pieces: number }
  | { type: 'EarlyPong'; pong: Pong }
  | { type: 'Admitted'; user: Key; validFor: Ticks }
  | { type: 'Addresses'; addresses: string[] };

/** A message that waits for the end of its update. */
export type UpdateMessage =
  | DataMessage
  | { type: 'Explanation'; id: CallId; explanation: Explanation }
  | { type: 'Reply'; id: CallId; outcome: Outcome }
  | { type: 'Pong'; pong: Pong };

/** What a mirror applies. */
export type DataMessage =
  | { type: 'Change'; name: string; change: Change; foreign: Foreign }
  | { type: 'Contents'; follow: Follow; foreign: Foreign }
  | { type: 'Item'; change: Change }
  | { type: 'Unfollowed'; follow: Follow }
  | { type: 'Emitted'; emission: Emission }
  | { type: 'Holdings'; name: string; held: Held[] | undefined; ended: Index[] | undefined }
  | { type: 'Detail'; name: string; detail: Detail }
  | { type: 'Renewed'; name: string; key: Key };

export type CallId = number;
export type PingId = number;

/** Why a connection ends. */
export type Goodbye = Variant;

/** The settings of a gateway. */
export interface Terms {
  readonly version: number;
  readonly group: string;
  readonly tickInMs: number;
  readonly leaseTime: Ticks;
  /** The most commands from the first unanswered one on. */
  readonly window: number;
  readonly maxEntryBytes: number;
  readonly maxReadBytes: number;
}

/** The state of the group at the end of an update. */
export interface Moment {
  readonly index: Index;
  readonly time: Ticks;
  /** The lease of this client, while it is open. */
  readonly lease: Index | undefined;
  /** The format version of the group. */
  readonly version: number;
}

export interface Pong {
  readonly id: PingId;
  readonly renewed: Renewal | undefined;
}

/** The lease that a ping has renewed, and the time of that lease. */
export interface Renewal {
  readonly lease: Index;
  readonly time: Ticks;
}

export interface Emission {
  readonly emitter: string;
  readonly event: Uint8Array;
  readonly payload: Uint8Array;
  /** Whether the payload has another codec than CBOR. */
  readonly isForeign: boolean;
}

/** Throws at the first malformed message. The reader limits the depth, and reserves no memory for a length. */
export function* messagesOf(frame: Uint8Array): Generator<ToClient> {
  const reader = new Reader(frame);
  while (reader.at < frame.length) {
    yield asMessage(any.read(reader));
  }
}

function asMessage(message: unknown): ToClient {
  const { name: type, fields } = asVariant(message);
  const [first, second, third] = fields;
  switch (type) {
    case 'Welcome':
      return { type, terms: asTerms(first) };
    case 'Change':
      return asChangeMessage(first);
    case 'Contents':
      return { type, follow: asFollow(first), foreign: asForeign(second, third) };
    case 'Item':
      return { type, change: asChange(second) };
    case 'Unfollowed':
      return { type, follow: asFollow(first) };
    case 'Emitted':
      return { type, emission: asEmission(first) };
    case 'Holdings': {
      const ended = asAdded(third, (list) => asList(list).map(asInteger));
      return { type, name: asText(first), held: asOptional(second, asHeldList), ended };
    }
    case 'Renewed':
      return { type, name: asText(second), key: asKey(third) };
    case 'Detail':
      return { type, name: asText(first), detail: asDetail(second) };
    case 'Reply':
      return { type, id: asInteger(first), outcome: asOutcome(second) };
    case 'Explanation':
      return { type, id: asInteger(first), explanation: asExplanation(fields) };
    case 'Pong':
    case 'EarlyPong':
      return { type, pong: { id: asInteger(first), renewed: asOptional(second, asRenewal) } };
    case 'End':
      return { type, moment: asMoment(first) };
    case 'Bye':
      return { type, reason: asVariant(first) };
    case 'Piece':
      return { type, bytes: asBytes(first), isLast: asFlag(second) };
    case 'Ack':
      return { type, pieces: asInteger(first) };
    case 'Admitted': {
      const validFor = asOptional(second, asInteger) ?? Infinity;
      return { type, user: asKey(first), validFor };
    }
    case 'Addresses':
      return { type, addresses: asList(first).map(asText) };
    default:
      throw malformed();
  }
}

function asTerms(terms: unknown): Terms {
  const [version, group, tickNanos, , leaseTime, window, maxEntryBytes, maxReadBytes] =
    asList(terms);
  if (asInteger(tickNanos) === 0) throw malformed();

  return {
    version: asInteger(version),
    group: asId(group),
    tickInMs: asInteger(tickNanos) / NANOS_PER_MS,
    leaseTime: asInteger(leaseTime),
    window: asInteger(window),
    maxEntryBytes: asInteger(maxEntryBytes),
    maxReadBytes: maxReadBytes === undefined ? DEFAULT_MAX_READ_BYTES : asInteger(maxReadBytes),
  };
}

function asChangeMessage(change: unknown): DataMessage {
  const [, name, kind, shape, parts] = asList(change);
  return {
    type: 'Change',
    name: asText(name),
    change: asChange(kind),
    foreign: asForeign(shape, parts),
  };
}

function asEmission(emission: unknown): Emission {
  const [emitter, event, payload, , shape] = asList(emission);
  return {
    emitter: asText(emitter),
    event: asBytes(event),
    payload: asBytes(payload),
    isForeign: typeof shape === 'string' && isForeignShape(shape),
  };
}

function asExplanation(fields: readonly unknown[]): Explanation {
  const [, collection, , advice] = fields;
  return { collection: asOptional(collection, asText), advice: asText(advice) };
}

function asRenewal(renewal: unknown): Renewal {
  const [lease, time] = asList(renewal);
  return { lease: asInteger(lease), time: asInteger(time) };
}

function asMoment(moment: unknown): Moment {
  const [index, time, lease, , version] = asList(moment);
  return {
    index: asInteger(index),
    time: asInteger(time),
    lease: asOptional(lease, asInteger),
    version: asInteger(version),
  };
}

const NANOS_PER_MS = 1_000_000;
const DEFAULT_MAX_READ_BYTES = 16 * 1024 * 1024;
