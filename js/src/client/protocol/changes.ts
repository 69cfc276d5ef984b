// Reads the changes of collections, and names their events. `js/engine/src/events.rs` does that for a member.

import type { Value } from '../../engine/values.js';
import { type Key, keyOf, nameOf } from './keys.js';
import { type Variant, describe, malformed } from './wire.js';
import { asBytes, asId, asKeyValue, asList, asText, asVariant } from './wire.js';

/** What happens to the followed data. */
export type Change =
  | { type: 'Insert' | 'Remove' | 'Expire'; key: Key; item: Item }
  | { type: 'Update'; key: Key; item: Item; oldValue: Uint8Array }
  | { type: 'Push' | 'Pop'; value: Uint8Array }
  | { type: 'Clear' }
  /** It affects nothing that a client stores. */
  | { type: 'Notice'; event: ChangeEvent | undefined };

/** One part of the contents of a collection. */
export interface Item {
  readonly kind: keyof typeof ITEM_EVENTS;
  /** What the application gets with the value: a key, the name of a field, or the id of a holder or a lease. */
  readonly label: Uint8Array | string | undefined;
  readonly value: Uint8Array;
  /** What local reads return. It remains the same array, so that a store can reuse what it has decoded. */
  encoded?: Value;
}

/** An event of a collection. Its keys and values are still encoded. */
export interface ChangeEvent {
  readonly name: string;
  readonly args: Value[];
}

/** Reads the variant `ChangeKind`. */
export function asChange(value: unknown): Change {
  const { name: kind, fields } = asVariant(value);
  const [change] = fields;
  switch (kind) {
    case 'Map':
    case 'Record':
      return entryChange(kind, asVariant(change));
    case 'Expired':
      return { type: 'Expire', ...asEntry('Map', change) };
    case 'Queue':
      return queueChange(asVariant(change));
    case 'Lock':
      return lockChange(asVariant(change));
    case 'Lease':
      return leaseChange(asVariant(change));
    case 'Jobs':
      return jobsChange(asVariant(change));
    case 'Schedule':
      return scheduleChange(asVariant(change));
    case 'Emitter':
      return emitterChange(asVariant(change));
    case 'Dropped':
      return { type: 'Clear' };
    case 'RemoteMap':
    case 'RemoteFailed':
      return WITHOUT_EVENT;
    default:
      throw malformed();
  }
}

export function eventOf(change: Change): ChangeEvent | undefined {
  switch (change.type) {
    case 'Insert':
      return itemEvent(ITEM_EVENTS[change.item.kind].added, change.item);
    case 'Remove':
      return itemEvent(ITEM_EVENTS[change.item.kind].removed, change.item);
    case 'Expire':
      return itemEvent('expire', change.item);
    case 'Update':
      return { name: 'update', args: [change.item.label, change.oldValue, change.item.value] };
    case 'Push':
      return { name: ITEM_EVENTS.Queued.added, args: [change.value] };
    case 'Pop':
      return { name: ITEM_EVENTS.Queued.removed, args: [change.value] };
    case 'Clear':
      return { name: 'clear', args: [] };
    case 'Notice':
      return change.event;
  }
}

export function notice(name: string, ...args: Value[]): Change {
  return { type: 'Notice', event: { name, args } };
}

function itemEvent(name: string, item: Item): ChangeEvent {
  return { name, args: [item.label, item.value] };
}

function entryChange(kind: 'Map' | 'Record', { name: type, fields }: Variant): Change {
  const [entry, newEntry] = fields;
  switch (type) {
    case 'Insert':
    case 'Remove':
      return { type, ...asEntry(kind, entry) };
    case 'Update':
      return { type, ...asEntry(kind, newEntry), oldValue: asKeyValue(entry).value };
    case 'Clear':
      return { type };
    default:
      throw malformed();
  }
}

function asEntry(kind: 'Map' | 'Record', entry: unknown): { key: Key; item: Item } {
  const { key, value } = asKeyValue(entry);
  const label = kind === 'Map' ? key : nameOf(key);
  return { key: keyOf(key), item: { kind: 'Entry', label, value } };
}

function queueChange({ name, fields }: Variant): Change {
  const [value] = fields;
  switch (name) {
    case 'Add':
      return { type: 'Push', value: asBytes(value) };
    case 'Remove':
      return { type: 'Pop', value: asBytes(value) };
    case 'Clear':
      return { type: 'Clear' };
    case 'NotEmpty':
      return notice('not-empty');
    case 'Empty':
      return notice('empty');
    default:
      throw malformed();
  }
}

function lockChange({ name, fields }: Variant): Change {
  if (name !== 'Acquired' && name !== 'Released') throw malformed();

  const [request, owner, value] = fields;
  const [peer] = asList(owner);
  const item: Item = { kind: 'Holder', label: asPeerId(peer), value: asBytes(value) };
  return { type: name === 'Acquired' ? 'Insert' : 'Remove', key: asId(request), item };
}

function leaseChange({ name, fields }: Variant): Change {
  if (name !== 'Opened' && name !== 'Ended') throw malformed();

  const [lease, value] = fields;
  const [openedAt, mark] = asList(lease);
  const id = `${asId(openedAt)}-${asId(mark)}`;
  const item: Item = { kind: 'Lease', label: id, value: asBytes(value) };
  return { type: name === 'Opened' ? 'Insert' : 'Remove', key: id, item };
}

function jobsChange({ name, fields }: Variant): Change {
  switch (name) {
    case 'Pushed': {
      const [job, value] = fields;
      return notice('pushed', asId(job), asBytes(value));
    }
    case 'Completed': {
      const [job] = fields;
      return notice('completed', asId(job));
    }
    case 'Returned': {
      const [job, failure] = fields;
      return notice('returned', asId(job), describeFailure(failure));
    }
    case 'Failed': {
      const [job, value, failure] = fields;
      return notice('failed', asId(job), asBytes(value), describeFailure(failure));
    }
    default:
      return WITHOUT_EVENT;
  }
}

function scheduleChange({ name, fields }: Variant): Change {
  const [key, failure] = fields;
  switch (name) {
    case 'Executed':
      return notice('executed', asBytes(key));
    case 'Failed':
      return notice('failed', asBytes(key), describeFailure(failure));
    default:
      throw malformed();
  }
}

function emitterChange({ name, fields }: Variant): Change {
  const [event, subscriber, metadata, newMetadata] = fields;
  const eventName = nameOf(asBytes(event));
  const peerId = asPeerId(subscriber);

  switch (name) {
    case 'Subscribed':
      return notice('subscribed', eventName, peerId, asBytes(metadata));
    case 'Unsubscribed':
      return notice('unsubscribed', eventName, peerId, asBytes(metadata));
    case 'MetadataUpdated':
      return notice('metadata-updated', eventName, peerId, asBytes(newMetadata), asBytes(metadata));
    default:
      throw malformed();
  }
}

export function asPeerId(peer: unknown): string {
  const [id] = asList(peer);
  return asId(id);
}

/** Describes why a job or a scheduled transaction has failed. */
export function describeFailure(failure: unknown): string {
  const { name, fields } = asVariant(failure);
  const [detail] = fields;
  switch (name) {
    case 'Reported':
      return asText(detail);
    case 'Condition':
      return `condition ${asId(detail)} did not hold`;
    case 'Refused':
      return describe(asVariant(detail));
    case 'TimedOut':
      return 'not completed in time';
    default:
      return 'the process of the worker has ended';
  }
}

const ITEM_EVENTS = {
  Entry: { added: 'insert', removed: 'remove' },
  Queued: { added: 'add', removed: 'remove' },
  Holder: { added: 'acquired', removed: 'released' },
  Lease: { added: 'opened', removed: 'ended' },
};

const WITHOUT_EVENT: Change = { type: 'Notice', event: undefined };
