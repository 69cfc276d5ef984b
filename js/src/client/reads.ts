// Local reads of the followed data. `js/engine/src/reads.rs` does the same for a member.

import type { Value } from '../engine/values.js';
import { HamokError } from '../error.js';
import { OTHER_SHAPE, notForClients } from './errors.js';
import type { Mirror } from './machine/mirror.js';
import type { Table } from './machine/table.js';
import type { Item } from './protocol/changes.js';
import { ALL_KEYS, type Key, keyOf } from './protocol/keys.js';
import { selectPage } from './ranks.js';
import type { CollectionCall } from './requests/call.js';
import { rangeQueryOf } from './requests/ranges.js';
import { keyBytes } from './requests/typed.js';

export function read(mirror: Mirror, call: CollectionCall): Value {
  const { kind, name, method } = call;
  if (method === 'applied') return mirror.updates;
  if (KINDS_WITHOUT_ITEMS.includes(kind) || READS_OF_MEMBERS.includes(method)) {
    throw notForClients();
  }
  if (kind === 'range') return readRange(mirror, call);

  const key = takeKey(call);
  const table = followedTable(mirror, name, key);
  switch (method) {
    case 'get':
      return table.items.get(key)?.value;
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
      return Array.from(table.items.values(), entryOf);
    default:
      throw notForClients();
  }
}

function readRange(mirror: Mirror, call: CollectionCall): Value {
  const query = rangeQueryOf(call);
  const table = followedTable(mirror, call.name, keyOf(query.prefix));

  const { keys, firstRank, total } = selectPage(table.sortedKeys(), query);
  const entries = keys.map((key) => entryOf(table.items.get(key)!));
  return [entries, firstRank, total];
}

/** A read without a key needs all keys. */
function takeKey({ kind, args }: CollectionCall): Key {
  if (kind === 'leases') return args.optional<string>() ?? ALL_KEYS;

  const key = args.optional<Uint8Array | string>();
  return key === undefined ? ALL_KEYS : keyOf(keyBytes(key));
}

/** Throws unless the client has all keys with this prefix, and can decode them. */
function followedTable(mirror: Mirror, name: string, prefix: Key): Table {
  const table = mirror.tables.get(name);
  if (!table?.covers(prefix)) throw new HamokError('NotFollowed', NOT_FOLLOWED);
  if (table.isForeign) throw new HamokError('OtherShape', OTHER_SHAPE);
  return table;
}

function entryOf(item: Item): Value {
  return [item.label, item.value];
}

/** A gateway sends only the changes of these. */
const KINDS_WITHOUT_ITEMS = ['jobs', 'schedule', 'emitter'];
const READS_OF_MEMBERS = ['export', 'timeLeft', 'waiting'];

const NOT_FOLLOWED = 'the client does not follow this; await client.follow() first';
