// The data that a client follows, and what it owns. It follows the rules of `src/clients/client/mirror.rs`.

import { compareBytes } from '../bytes.js';
import type { Value } from '../engine/values.js';
import type { Certainty } from './lease.js';
import { type Change, type Held, type Part, nameOf } from './messages.js';
import type { Outbox } from './outbox.js';
import { keyOf } from './wire.js';

type Event = Change[0];

/** The followed part of one collection. */
export class Table {
  /** The followed prefixes, each with a number that increases when its entries change. */
  readonly follows = new Map<string, number>();
  /** Each entry, value, holder or lease, as the event that adds it. */
  readonly entries = new Map<string, Event>();
  /** The keys in their order, from when a range has needed them until they change. */
  sorted: string[] | undefined;
  isForeign = false;
  /** The values of a queue have the keys from `front` up to `back`. */
  front = 0;
  back = 0;

  /** Returns the version of the longest follow that contains the keys with this prefix. */
  versionOf(prefix: string): number | undefined {
    const covering = [...this.follows.keys()].filter((it) => prefix.startsWith(it));
    return this.follows.get(covering.sort().pop()!);
  }
}

export const FOREIGN = [
  'OtherShape',
  'its types are of Rust; give it the codec Cbor there',
] as const;
const OWNERSHIP_LOST = 'this client was out of contact, so the group has ended what it owned';

/** The events that add something, and those that remove it. */
const OPPOSITES: Record<string, string> = {
  insert: 'remove',
  opened: 'ended',
  acquired: 'released',
};

export class Mirror {
  readonly tables = new Map<string, Table>();
  readonly holdings = new Map<string, Held[]>();
  /**
   * The lock requests and claims of this client. A claim shows its job once the ping with this number has
   * renewed the lease. Without that wait, a delayed update would start an attempt that has expired.
   */
  own = new Map<number, [name: string, held: Held, ping: number | undefined]>();
  /** The number of updates. A listener gets the events of those that were applied after it was added. */
  updates = 0;
  readonly #outbox: Outbox;
  #version = 0;
  /** The contents that are arriving, and the entries that they replace. */
  #loading: [name: string, before: Map<string, Event>, items: Change[]] | undefined;

  constructor(outbox: Outbox) {
    this.#outbox = outbox;
  }

  forgetHoldings(isLost: boolean): void {
    for (const [name, held] of this.holdings) {
      if (isLost && held.length === 0) {
        this.#outbox.add('event', name, 'error', [['OwnershipLost', OWNERSHIP_LOST, 'executed']]);
      }
    }
    this.holdings.clear();
  }

  apply(part: Part): void {
    if (part[0] === 'Item') return void this.#loading?.[2].push(part[1]);
    this.#endLoading();
    if (part[0] === 'Renewed') return;
    const name = part[1];
    const table = this.tables.get(name) ?? new Table();
    switch (part[0]) {
      case 'Change':
        table.isForeign = part[3];
        this.#change(table, part[2]);
        return this.#emit(name, part[2][0]);
      case 'Contents':
        this.tables.set(name, table);
        table.isForeign = part[3];
        table.follows.set(part[2], 0);
        this.#loading = [name, this.#remove(table, (key) => key.startsWith(part[2])), []];
        return this.#touch(table, (it) => it.startsWith(part[2]) || part[2].startsWith(it));
      case 'Unfollowed':
        table.follows.delete(part[2]);
        if (table.follows.size === 0) this.tables.delete(name);
        else this.#remove(table, (key) => table.versionOf(key) === undefined);
        return this.#outbox.add('unfollowed', name, part[2]);
      case 'Emitted':
        // The gateway compares only the beginning of the name.
        if (!table.follows.has('') && !table.follows.has(keyOf(part[2]))) return;
        return this.#outbox.add('event', name, 'emitted', [nameOf(part[2]), part[3]]);
      case 'Holdings':
        if (part[2]) this.holdings.set(name, part[2]);
        else this.holdings.delete(name);
    }
  }

  /** Ends an update. */
  complete(certainty: Certainty): void {
    this.#endLoading();
    const before = this.own;
    this.own = new Map();
    for (const [name, all] of this.holdings) {
      for (const held of all) {
        const ping = held[2] && (before.get(held[0])?.[2] ?? certainty.pingAtOnce());
        this.own.set(held[0], [name, held, ping]);
      }
    }
    this.updates++;
  }

  #change(table: Table, [event, key]: Change): void {
    const [type, first, , value] = event;
    this.#touch(table, (prefix) => key?.startsWith(prefix) ?? true);
    if (type === 'update') return void table.entries.set(key!, ['insert', first, value]);
    table.sorted = undefined;
    if (type === 'clear') this.#remove(table, () => true);
    else if (type === 'add') table.entries.set(`${table.back++}`, event);
    else if (key === undefined) {
      if (type === 'remove' && table.entries.delete(`${table.front}`)) table.front++;
    } else if (OPPOSITES[type]) table.entries.set(key, event);
    else table.entries.delete(key);
  }

  /** Applies the contents that have arrived, and emits their differences from the former ones. */
  #endLoading(): void {
    if (!this.#loading) return;
    const [name, before, items] = this.#loading;
    const table = this.tables.get(name)!;
    this.#loading = undefined;
    for (const item of items) this.#change(table, item);
    for (const [key, [type, ...rest]] of before) {
      if (type === 'add') {
        this.#emit(name, ['clear']);
        break;
      }
      if (!table.entries.has(key)) this.#emit(name, [OPPOSITES[type]!, ...rest]);
    }
    for (const [event, key] of items) {
      const [old, value] = [before.get(key!)?.[2], event[2]] as [Uint8Array?, Uint8Array?];
      if (!old || !value) this.#emit(name, event);
      else if (compareBytes(old, value)) this.#emit(name, ['update', event[1], old, value]);
    }
    if (items[0]?.[0][0] === 'add') this.#emit(name, ['not-empty']);
  }

  /** Returns the removed entries. */
  #remove(table: Table, isRemoved: (key: string) => boolean): Map<string, Event> {
    const removed = new Map([...table.entries].filter(([key]) => isRemoved(key)));
    for (const key of removed.keys()) table.entries.delete(key);
    if (table.entries.size === 0) table.front = table.back;
    table.sorted = undefined;
    return removed;
  }

  #touch(table: Table, isChanged: (prefix: string) => boolean): void {
    for (const prefix of table.follows.keys()) {
      if (isChanged(prefix)) table.follows.set(prefix, ++this.#version);
    }
  }

  #emit(name: string, event: Event): void {
    if (!event[0]) return;
    const [type, args]: [string, Value[]] = this.tables.get(name)?.isForeign
      ? ['error', [FOREIGN]]
      : ['changed', [this.updates + 1, event]];
    this.#outbox.add('event', name, type, args);
  }
}
