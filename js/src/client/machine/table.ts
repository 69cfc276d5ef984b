// The followed part of one collection.

import type { Change, Item } from '../protocol/changes.js';
import type { Key } from '../protocol/keys.js';

/** Identifies one state of the items of a follow. No two states of any follows have the same one. */
export type Version = number;

export class Table {
  /** By their prefixes. */
  readonly follows = new Map<Key, Version>();
  /** In the order of their insertion. The key of a queued value is its position, in decimal. */
  readonly items = new Map<Key, Item>();
  /** Whether the collection has another codec than `Cbor`. */
  isForeign = false;
  /** Is kept from when a range has needed it until the keys change. */
  #sortedKeys: Key[] | undefined;
  /** The position of the first queued value, and the position after the last one. */
  #front = 0;
  #back = 0;
  readonly #newVersion: () => Version;

  constructor(newVersion: () => Version) {
    this.#newVersion = newVersion;
  }

  /** Returns whether a follow contains all keys with this prefix. */
  covers(prefix: Key): boolean {
    return this.versionOf(prefix) !== undefined;
  }

  /** Returns the version of the narrowest follow that contains all keys with this prefix. */
  versionOf(prefix: Key): Version | undefined {
    let longest: Key | undefined;
    for (const followed of this.follows.keys()) {
      if (!prefix.startsWith(followed)) continue;
      if (longest === undefined || followed.length > longest.length) longest = followed;
    }
    return longest === undefined ? undefined : this.follows.get(longest);
  }

  sortedKeys(): readonly Key[] {
    this.#sortedKeys ??= [...this.items.keys()].sort();
    return this.#sortedKeys;
  }

  /** Returns the first value of a queue. */
  peek(): Item | undefined {
    return this.items.get(String(this.#front));
  }

  /** Begins a follow, or begins it anew. Removes the items that its contents replace, and returns them. */
  follow(prefix: Key): Map<Key, Item> {
    this.#markChanged((other) => other.startsWith(prefix) || prefix.startsWith(other));
    this.follows.set(prefix, this.#newVersion());
    return this.#removeItems((key) => key.startsWith(prefix));
  }

  unfollow(prefix: Key): void {
    this.follows.delete(prefix);
    this.#removeItems((key) => !this.covers(key));
  }

  change(change: Change): void {
    // A change without a key concerns all follows.
    const key = 'key' in change ? change.key : undefined;
    this.#markChanged((prefix) => key === undefined || key.startsWith(prefix));
    if (change.type !== 'Update') this.#sortedKeys = undefined;

    switch (change.type) {
      case 'Insert':
      case 'Update':
        this.items.set(change.key, change.item);
        break;
      case 'Remove':
      case 'Expire':
        this.items.delete(change.key);
        break;
      case 'Push':
        this.#push(change.value);
        break;
      case 'Pop':
        this.#pop();
        break;
      case 'Clear':
        this.items.clear();
        this.#front = this.#back;
        break;
      case 'Notice':
        break;
    }
  }

  #push(value: Uint8Array): void {
    this.items.set(String(this.#back), { kind: 'Queued', label: undefined, value });
    this.#back += 1;
  }

  #pop(): void {
    const wasQueued = this.items.delete(String(this.#front));
    if (wasQueued) this.#front += 1;
  }

  /** Returns the removed items. */
  #removeItems(isRemoved: (key: Key) => boolean): Map<Key, Item> {
    const removed = new Map<Key, Item>();
    for (const [key, item] of this.items) {
      if (!isRemoved(key)) continue;
      removed.set(key, item);
      this.items.delete(key);
    }

    if (this.items.size === 0) this.#front = this.#back;
    this.#sortedKeys = undefined;
    return removed;
  }

  #markChanged(isChanged: (prefix: Key) => boolean): void {
    for (const prefix of this.follows.keys()) {
      if (isChanged(prefix)) this.follows.set(prefix, this.#newVersion());
    }
  }
}
