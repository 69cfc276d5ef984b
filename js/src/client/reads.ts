// Local reads of the followed data. `js/engine/src/reads.rs` does the same for a member.

import type { Value } from '../engine/values.js';
import { HamokError, OTHER_SHAPE } from '../error.js';
import { notForClients } from './errors.js';
import type { Machine } from './machine/machine.js';
import type { Mirror } from './machine/mirror.js';
import type { Table } from './machine/table.js';
import type { Item } from './protocol/changes.js';
import type { JobDetail } from './protocol/details.js';
import { ALL_KEYS, type Key, bytesOf, keyOf } from './protocol/keys.js';
import { type Span, WHOLE, spanOfKey, spanOfRange } from './protocol/spans.js';
import { selectPage } from './ranks.js';
import type { CollectionCall } from './calls/call.js';
import { rangeQueryOf } from './calls/ranges.js';
import { jobOf, keyBytes } from './calls/typed.js';

export function read(machine: Machine, call: CollectionCall): Value {
  const { mirror } = machine;
  const { kind, name, method } = call;
  if (method === 'applied') return mirror.updates;
  if (method === 'export') throw notForClients();
  if (KINDS_WITHOUT_ITEMS.includes(kind) || READS_OF_DETAILS.includes(method)) {
    return readDetails(machine, call);
  }
  if (kind === 'range') return readRange(mirror, call);

  const key = takeKey(call);
  const table = followedTable(mirror, name, key === ALL_KEYS ? WHOLE : spanOfKey(key));
  switch (method) {
    case 'get':
      return decodable(table, table.items.get(key))?.value;
    case 'has':
      return table.items.has(key);
    case 'size':
      return table.items.size;
    case 'peek':
      return table.peek()?.value;
    case 'keys':
      return Array.from(table.items.values(), (item) => item.label);
    case 'values':
      return Array.from(table.items.values(), (item) => item.value);
    case 'entries':
    case 'holders':
      return Array.from(table.items.values(), (item) => entryOf(decodable(table, item)));
    default:
      throw notForClients();
  }
}

function readDetails(machine: Machine, { kind, name, method, args }: CollectionCall): Value {
  const table = machine.mirror.tables.get(name);
  const details = table?.details;
  if (!details) throw new HamokError('NotForClients', NO_DETAILS);
  if (KINDS_OF_DETAILS_WITH_VALUES.includes(kind) && table.isForeign()) {
    throw new HamokError('OtherShape', OTHER_SHAPE);
  }

  switch (`${kind} ${method}`) {
    case 'map timeLeft': {
      const key = keyOf(args.bytes());
      const deadline = details.deadlines.get(key);
      if (deadline === undefined || !table.items.has(key)) return undefined;
      return Math.max(deadline - machine.moment.time, 0) * machine.terms.tickInMs;
    }
    case 'lock waiting':
      return details.requests.size - table.items.size;
    case 'jobs get': {
      const id = String(jobOf(args.text()));
      const job = details.jobs.get(id);
      return job && statusOf(id, job);
    }
    case 'jobs all':
      return Array.from(details.jobs, ([id, job]) => statusOf(id, job));
    case 'jobs counts':
      return JOB_STATES.map((state) => details.jobCounts.get(state) ?? 0);
    case 'schedule has':
      return details.scheduled.has(keyOf(args.bytes()));
    case 'schedule keys':
      return Array.from(details.scheduled, bytesOf);
    case 'emitter subscriptions':
      return Array.from(details.subscriptions.values(), ({ event, peerId, metadata }) => [
        event,
        peerId,
        metadata,
      ]);
    default:
      throw notForClients();
  }
}

function statusOf(id: string, job: JobDetail): Value {
  job.encoded ??= [id, job.value, job.state, job.attempts, job.failure];
  return job.encoded;
}

function readRange(mirror: Mirror, call: CollectionCall): Value {
  const query = rangeQueryOf(call);
  const table = followedTable(mirror, call.name, spanOfRange(query));

  const { items, firstRank, total } = selectPage(table.sorted(), query);
  return [items.map(entryOf), firstRank, total];
}

/** A read without a key needs all keys. */
function takeKey({ kind, args }: CollectionCall): Key {
  if (kind === 'leases') return args.optional<string>() ?? ALL_KEYS;

  const key = args.optional<Uint8Array | string>();
  return key === undefined ? ALL_KEYS : keyOf(keyBytes(key));
}

/** Throws unless the client has all these keys, and can decode them. */
function followedTable(mirror: Mirror, name: string, keys: Span): Table {
  const table = mirror.tables.get(name);
  if (!table?.covers(keys)) throw new HamokError('NotFollowed', NOT_FOLLOWED);
  if (table.isForeign()) throw new HamokError('OtherShape', OTHER_SHAPE);
  return table;
}

/** Throws for a field of a record that has another codec. */
function decodable<T extends Item | undefined>(table: Table, item: T): T {
  if (table.isForeign(item)) throw new HamokError('OtherShape', OTHER_SHAPE);
  return item;
}

function entryOf(item: Item): Value {
  item.encoded ??= [item.label, item.value];
  return item.encoded;
}

/** A gateway sends only the changes and the details of these. */
const KINDS_WITHOUT_ITEMS = ['jobs', 'schedule', 'emitter'];
const KINDS_OF_DETAILS_WITH_VALUES = ['schedule', 'emitter'];
const READS_OF_DETAILS = ['timeLeft', 'waiting'];
const JOB_STATES = ['ready', 'delayed', 'blocked', 'running', 'failed'];

const NOT_FOLLOWED = 'the client does not follow this; await client.follow() first';
const NO_DETAILS = 'this needs a trusted client that follows the whole collection';
