// The followed part of one collection.

import type { Change, Item } from '../protocol/changes.js';
import type { Detail } from '../protocol/details.js';
import { type Follow, idOf, isWhole, keysOf } from '../protocol/follow.js';
import { ALL_KEYS, type Key, countBelow } from '../protocol/keys.js';
import type { Foreign } from '../protocol/shapes.js';
import { type Span, WHOLE, spanOfKey } from '../protocol/spans.js';
import { Details } from './details.js';
import { SortedItems } from './sorted.js';
import { SpanIndex } from './span-index.js';

/** Identifies one state of the items of a follow. No two states of any follows have the same one. */
export type Version = number;

/** A follow whose contents the client has, with its keys. */
interface Followed extends Span {
  readonly follow: Follow;
  version: Version;
  /** Removes it from the index. */
  remove?: () => void;
}

export class Table {
  /** By the result of `idOf`. */
  readonly follows = new Map<string, Followed>();
  /** In the order of their insertion. The key of a queued value is its position, in decimal. */
  readonly items = new Map<Key, Item>();
  foreign: Foreign = { isForeign: false, foreignFields: new Set() };
  /** Is set while the gateway keeps them current. */
  details: Details | undefined;
  /** Those of the last connection. The first update of the next one may continue them. */
  #formerDetails: Details | undefined;
  /** Is kept from when a range has needed it until many keys change without a read. */
  #sorted: SortedItems | undefined;
  /** The position of the first queued value, and the position after the last one. */
  #front = 0;
  #back = 0;
  readonly #index = new SpanIndex<Followed>();
  readonly #newVersion: () => Version;
  readonly #onChanged: (keys: Span) => void;

  /** `onChanged` gets the keys whose items change, or whose follows begin or end. */
  constructor(newVersion: () => Version, onChanged: (keys: Span) => void) {
    this.#newVersion = newVersion;
    this.#onChanged = onChanged;
  }

  /** Returns whether the follows have all these keys together. */
  covers(keys: Span): boolean {
    return this.versionOf(keys) !== undefined;
  }

  /** Returns the latest version among some narrow follows that have all these keys together. */
  versionOf(keys: Span): Version | undefined {
    let version = 0;
    let next = keys.start;
    while (next < keys.end) {
      let best: Followed | undefined;
      for (const followed of this.#index.find(spanOfKey(next))) {
        if (!best || fitsBetter(followed, best, keys.end)) best = followed;
      }
      if (!best) return undefined;

      version = Math.max(version, best.version);
      next = best.end;
    }
    return version;
  }

  /** Returns whether an item has another codec than CBOR. Without an item, it is about the whole collection. */
  isForeign(item?: Item): boolean {
    const { isForeign, foreignFields } = this.foreign;
    return isForeign || (typeof item?.label === 'string' && foreignFields.has(item.label));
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
  follow(follow: Follow): Map<Key, Item> {
    const id = idOf(follow);
    const keys = keysOf(follow);
    if (!this.follows.has(id)) {
      const followed: Followed = { ...keys, follow, version: this.#newVersion() };
      followed.remove = this.#index.add(keys, followed);
      this.follows.set(id, followed);
      this.#onChanged(keys);
    }
    return this.#select(follow);
  }

  /** Removes the items that no other follow covers, and returns them. */
  unfollow(follow: Follow): Map<Key, Item> {
    this.follows.get(idOf(follow))?.remove?.();
    this.follows.delete(idOf(follow));
    this.#onChanged(keysOf(follow));
    if (isWhole(follow)) this.details = undefined;

    const removed = this.#select(follow);
    for (const [key, item] of removed) {
      if (this.covers(spanOfKey(key))) removed.delete(key);
      else this.#apply({ type: 'Remove', key, item });
    }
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
    this.#markChanged('key' in change ? spanOfKey(change.key) : WHOLE);
    this.#apply(change);
  }

  #apply(change: Change): void {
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

  #select(follow: Follow): Map<Key, Item> {
    if (isWhole(follow)) return new Map(this.items);

    const { start, end } = keysOf(follow);
    const { keys } = this.sorted();
    const selected = keys.slice(countBelow(keys, start), countBelow(keys, end));
    return new Map(selected.map((key) => [key, this.items.get(key)!]));
  }

  #markWholeChanged(): void {
    this.#markChanged(spanOfKey(ALL_KEYS), true);
  }

  #markChanged(keys: Span, onlyWhole = false): void {
    for (const followed of this.#index.find(keys)) {
      if (!onlyWhole || isWhole(followed.follow)) followed.version = this.#newVersion();
    }
    this.#onChanged(keys);
  }
}

/** Prefers the span that gets closer to `end`. If both reach it, the narrower one has fewer other changes. */
function fitsBetter(span: Span, other: Span, end: Key): boolean {
  if (span.end < end || other.end < end) return span.end > other.end;
  return span.start >= other.start && span.end <= other.end;
}
