// The followed part of one collection.

import type { Change, Item } from '../protocol/changes.js';
import type { Detail } from '../protocol/details.js';
import { ALL_KEYS, type Key } from '../protocol/keys.js';
import { Details } from './details.js';
import { SortedItems } from './sorted.js';

/** Identifies one state of the items of a follow. No two states of any follows have the same one. */
export type Version = number;

export class Table {
  /** By their prefixes. */
  readonly follows = new Map<Key, Version>();
  /** In the order of their insertion. The key of a queued value is its position, in decimal. */
  readonly items = new Map<Key, Item>();
  /** Whether the collection has another codec than `Cbor`. */
  isForeign = false;
  /** Is set while the gateway keeps them current. */
  details: Details | undefined;
  /** Those of the last connection. The first update of the next one may continue them. */
  #formerDetails: Details | undefined;
  /** Is kept from when a range has needed it until many keys change without a read. */
  #sorted: SortedItems | undefined;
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

  sorted(): SortedItems {
    this.#sorted ??= new SortedItems(this.items);
    this.#sorted.onRead();
    return this.#sorted;
  }

  /** Returns the first value of a queue. */
  peek(): Item | undefined {
    return this.items.get(String(this.#front));
  }

  /** Begins a follow, or continues it. Returns the items that it has so far. */
  follow(prefix: Key): Map<Key, Item> {
    if (!this.follows.has(prefix)) this.follows.set(prefix, this.#newVersion());
    return this.#select((key) => key.startsWith(prefix));
  }

  /** Removes the items that no other follow covers, and returns them. */
  unfollow(prefix: Key): Map<Key, Item> {
    this.follows.delete(prefix);
    if (prefix === ALL_KEYS) this.details = undefined;

    const removed = this.#select((key) => !this.covers(key));
    for (const key of removed.keys()) this.items.delete(key);
    this.#sorted = undefined;
    return removed;
  }

  /** Gives the items the order of the whole contents. That does not concern a prefix, whose keys are sorted. */
  reorder(contents: readonly Change[]): void {
    this.details = undefined;
    this.#markWholeChanged();

    for (const addition of contents) {
      if (addition.type !== 'Insert') continue;

      // An unchanged item keeps its identity, so that no store decodes it again.
      const item = this.items.get(addition.key) ?? addition.item;
      this.items.delete(addition.key);
      this.items.set(addition.key, item);
    }
  }

  /** The new gateway may send no details, which would leave the former ones outdated. */
  onConnected(): void {
    if (this.details?.hasItems()) this.#markWholeChanged();
    this.#formerDetails = this.details;
    this.details = undefined;
  }

  applyDetail(detail: Detail): void {
    switch (detail.type) {
      case 'Begin':
      case 'Continued':
        this.details = detail.type === 'Begin' ? new Details() : this.#formerDetails;
        this.#formerDetails = undefined;
        break;
      case 'LeaseEnded':
        this.items.delete(detail.key);
        this.#markWholeChanged();
        break;
      case 'Unused':
        break;
      default:
        this.details?.apply(detail);
        this.#markWholeChanged();
    }
  }

  /** If the entry still has a deadline, that follows. */
  onRenewed(key: Key): void {
    (this.details ?? this.#formerDetails)?.deadlines.delete(key);
  }

  change(change: Change): void {
    (this.details ?? this.#formerDetails)?.onChange(change);

    // A change without a key concerns all follows.
    const key = 'key' in change ? change.key : undefined;
    this.#markChanged((prefix) => key === undefined || key.startsWith(prefix));
    if (!this.#sorted?.tryApply(change)) this.#sorted = undefined;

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
        if (this.details) this.details = new Details();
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

  #select(isSelected: (key: Key) => boolean): Map<Key, Item> {
    const selected = new Map<Key, Item>();
    for (const [key, item] of this.items) {
      if (isSelected(key)) selected.set(key, item);
    }
    return selected;
  }

  #markWholeChanged(): void {
    this.#markChanged((prefix) => prefix === ALL_KEYS);
  }

  #markChanged(isChanged: (prefix: Key) => boolean): void {
    for (const prefix of this.follows.keys()) {
      if (isChanged(prefix)) this.follows.set(prefix, this.#newVersion());
    }
  }
}
