// The items of a map in the order of their keys, for local reads of prefixes and ranges.

import type { Change, Item } from '../protocol/changes.js';
import { type Key, countBelow } from '../protocol/keys.js';

export class SortedItems {
  readonly keys: Key[];
  /** At the positions of their keys. */
  readonly items: Item[];
  /** The insertions and removals since the last read. Each moves a part of both arrays. */
  #moves = 0;

  constructor(items: ReadonlyMap<Key, Item>) {
    this.keys = [...items.keys()].sort();
    this.items = this.keys.map((key) => items.get(key)!);
  }

  onRead(): void {
    this.#moves = 0;
  }

  /** Returns false if it has not applied the change, because sorting again at the next read costs less. */
  tryApply(change: Change): boolean {
    if (!('key' in change) || this.#moves >= MAX_MOVES) return false;

    const position = countBelow(this.keys, change.key);
    const existing = this.keys[position] === change.key ? 1 : 0;
    if (change.type === 'Insert' || change.type === 'Update') {
      this.keys.splice(position, existing, change.key);
      this.items.splice(position, existing, change.item);
    } else {
      this.keys.splice(position, existing);
      this.items.splice(position, existing);
    }

    if (change.type !== 'Update') this.#moves += 1;
    return true;
  }
}

const MAX_MOVES = 64;
