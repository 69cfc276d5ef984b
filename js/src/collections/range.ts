// Prefixes and ranges of maps. `engine/src/ranges.rs` reads them.

import { compareBytes } from '../bytes.js';
import type { Type } from '../cbor/type.js';
import { Coder } from '../codec.js';
import type { Value } from '../engine/values.js';
import { HamokError, invalid, requireInteger } from '../error.js';
import { traceAll, traceMethods } from '../traces.js';
import type { Call } from '../transaction.js';
import { optionsOf, requireFunction } from './arguments.js';
import { type Declared, same } from './collection.js';
import type { MapChange } from './keyed.js';

/** The numbers of a range, also for `cbor.descending`. Without a bound, that side is open. */
export interface Bounds {
  /** The least number. */
  min?: number | bigint | undefined;
  /** The greatest number. */
  max?: number | bigint | undefined;
  /** Only greater numbers. Use it instead of `min`. */
  above?: number | bigint | undefined;
  /** Only smaller numbers. Use it instead of `max`. */
  below?: number | bigint | undefined;
}

/** Successive entries of a range, at one point in time. */
export interface RangePage<K, V> {
  entries: [K, V][];
  /** The rank of the first entry. Ranks count from 0, within the range and in its direction. */
  firstRank: number;
  /** The number of entries in the range. */
  total: number;
  /** Whether more entries follow. */
  hasMore: boolean;
}

/** @internal What a range needs of its map. */
export interface RangeSource<K, V> {
  readonly id: string;
  readonly description: string;
  readonly declared: Declared;
  readonly key: Coder<K>;
  entries(encoded: [Uint8Array, Uint8Array][]): [K, V][];
  local(method: string, args: Value[]): Value;
  call<R>(method: string, args: Value[], decode: (result: never) => R): Call<R>;
  run<R>(make: () => Call<R>): Promise<R>;
  /** Returns a function that removes the listener. */
  onChange(listener: (change: MapChange<K, V>) => unknown): () => void;
}

/** @internal The bytes before the number, the first and the last bound, and whether it is reversed. */
export type Selection = [prefix: Uint8Array, first: Value, last: Value, isReversed: boolean];
/** @internal */
export type Page = [entries: [Uint8Array, Uint8Array][], firstRank: number, total: number];

/** The most entries that one call reads or removes. */
const MAX_ENTRIES = 1024;
/** The head of an array with fewer than 24 items, in CBOR. */
const ARRAY = 0x80;

/**
 * A sorted part of a map, which needs {@link HamokMap.buildIndex}. It always shows the current entries.
 *
 * The methods whose names begin with `read` are linearizable, and return up to 1,024 entries. All
 * others read this node. Each costs O(log n), and O(1) for each entry that it returns.
 */
export class MapRange<K, V> {
  static {
    traceMethods(this, ['size', 'rank', 'from', 'after', 'around']);
    traceMethods(this, ['read', 'readFrom', 'readAfter', 'readAround', 'readRank', 'readSize']);
  }

  /** @internal */
  readonly id: string;
  /** @internal */
  readonly description: string;
  readonly #source: RangeSource<K, V>;
  readonly #selection: Selection;

  /** @internal */
  constructor(source: RangeSource<K, V>, selection: Selection) {
    ({ id: this.id, description: this.description } = source);
    this.#source = source;
    this.#selection = selection;
  }

  /** @internal See the tag of `EventEmitter`. */
  get [Symbol.toStringTag](): string {
    return 'MapRange';
  }

  /** @internal The bytes with which all of its keys begin. */
  get start(): Uint8Array {
    return this.#selection[0];
  }

  /** @internal Is equal for ranges that select the same entries in the same direction. */
  get identity(): string {
    return JSON.stringify([this.id, this.#selection]);
  }

  /** @internal */
  get selection(): Selection {
    return this.#selection;
  }

  /** @internal Returns another range of the same map. */
  select(selection: Selection): MapRange<K, V> {
    return new MapRange(this.#source, selection);
  }

  /** The number of entries. */
  get size(): number {
    return this.from(0, 0).total;
  }

  /** Returns the same entries in the opposite direction. */
  reverse(): MapRange<K, V> {
    const [prefix, first, last, isReversed] = this.#selection;
    return this.select([prefix, first, last, !isReversed]);
  }

  /** Returns the rank of a key, or `undefined` if the range does not contain it. */
  rank(key: K): number | undefined {
    return rankOf(this.#local('around', this.#source.key.encode(key), 0));
  }

  /** Returns the entries from a rank on. */
  from(rank: number, limit = Infinity): RangePage<K, V> {
    return this.#page(this.#local('from', count('rank', rank), count('limit', limit)));
  }

  /** Returns the entries after a key, which need not exist. */
  after(key: K, limit = Infinity): RangePage<K, V> {
    return this.#page(this.#local('after', this.#source.key.encode(key), count('limit', limit)));
  }

  /** Returns the entry of a key, and up to `distance` entries on each side. */
  around(key: K, distance: number): RangePage<K, V> {
    return this.#page(this.#local('around', this.#source.key.encode(key), distanceOf(distance)));
  }

  /** Returns all entries that the range has now. For the first ones only, use {@link from}. */
  [Symbol.iterator](): IterableIterator<[K, V]> {
    return this.from(0).entries.values();
  }

  /** Calls the function for each entry that the range has now. */
  forEach(callback: (value: V, key: K, range: this) => void, thisArg?: unknown): void {
    requireFunction('callback', callback);
    for (const [key, value] of this) callback.call(thisArg, value, key, this);
  }

  /** Reads the first entries. */
  read(limit = MAX_ENTRIES): Promise<RangePage<K, V>> {
    return this.readFrom(0, limit);
  }

  /** Reads the entries from a rank on. */
  readFrom(rank: number, limit = MAX_ENTRIES): Promise<RangePage<K, V>> {
    return this.#read('from', () => [count('rank', rank), limitOf(limit)], this.#page);
  }

  /** Reads the entries after a key, such as the last one of a page. It need not exist. */
  readAfter(key: K, limit = MAX_ENTRIES): Promise<RangePage<K, V>> {
    return this.#read('after', () => [this.#source.key.encode(key), limitOf(limit)], this.#page);
  }

  /** Reads the entry of a key, and up to `distance` entries on each side. */
  readAround(key: K, distance: number): Promise<RangePage<K, V>> {
    const args = () => [this.#source.key.encode(key), distanceOf(distance)];
    return this.#read('around', args, this.#page);
  }

  /** Reads the rank of a key, or `undefined` if the range does not contain it. */
  readRank(key: K): Promise<number | undefined> {
    return this.#read('around', () => [this.#source.key.encode(key), 0], rankOf);
  }

  /** Reads the number of entries. */
  readSize(): Promise<number> {
    return this.#read(
      'from',
      () => [0, 0],
      (page) => page[2],
    );
  }

  #local(method: string, ...args: Value[]): Page {
    return this.#source.local(method, [...this.#selection, ...args]) as Page;
  }

  #read<R>(method: string, args: () => Value[], decode: (page: Page) => R): Promise<R> {
    const source = this.#source;
    return source.run(() => source.call(method, [...this.#selection, ...args()], decode));
  }

  readonly #page = ([encoded, firstRank, total]: Page): RangePage<K, V> => {
    const entries = this.#source.entries(encoded);
    return { entries, firstRank, total, hasMore: firstRank + encoded.length < total };
  };
}

/** The entries of a map whose keys begin with the same elements, ordered by their encoding. */
export class MapPrefix<K, V> extends MapRange<K, V> {
  static {
    traceMethods(this, ['range', 'deleteUpTo']);
  }

  /** Changes for a [transaction]{@link Hamok.transaction}. */
  readonly calls = traceAll(this, 'calls', {
    deleteUpTo: (limit: number): Call<boolean> => {
      const args = [this.#prefix, requireInteger('limit', limit, 1, MAX_ENTRIES)];
      return this.#source.call('deleteUpTo', args, same<boolean>);
    },
  });
  readonly #source: RangeSource<K, V>;
  readonly #prefix: Uint8Array;
  readonly #next: Type<unknown>;

  /** @internal */
  constructor(source: RangeSource<K, V>, codec: unknown, elements: readonly unknown[]) {
    const items = (codec as Type<unknown> | undefined)?.items;
    if (!items || items.length >= 24) {
      throw new HamokError('InvalidArgument', 'prefixes need a keyCodec that is a cbor.tuple');
    }
    requireInteger('the number of elements', elements.length, 1, items.length - 1);
    const encode = (element: unknown, i: number) =>
      new Coder(items[i], `element ${i} of a key of "${source.id}"`, 'Key').encode(element);
    const prefix = Uint8Array.from([
      ARRAY | items.length,
      ...elements.flatMap((it, i) => [...encode(it, i)]),
    ]);
    super(source, [prefix, undefined, undefined, false]);
    [this.#source, this.#prefix, this.#next] = [source, prefix, items[elements.length]!];
  }

  /** @internal */
  get declared(): Declared {
    return this.#source.declared;
  }

  /** Selects by the next element of the keys, which is a `cbor.ascending` or `cbor.descending`. */
  range(bounds?: Bounds): MapRange<K, V> {
    return rangeOf(this.#source, this.#prefix, this.#next, bounds);
  }

  /** Removes the first entries atomically, at most 1,024. Returns whether any are left. */
  deleteUpTo(limit: number): Promise<boolean> {
    return this.#source.run(() => this.calls.deleteUpTo(limit));
  }

  /**
   * Adds a listener for the event `change` of these entries, and for `clear`. It needs no index.
   * Returns a function that removes the listener.
   */
  onChange(listener: (change: MapChange<K, V>) => unknown): () => void {
    requireFunction('listener', listener);
    const start = (key: K) => this.#source.key.encode(key).subarray(0, this.#prefix.length);
    return this.#source.onChange((change) => {
      if (change.type === 'clear' || compareBytes(start(change.key), this.#prefix) === 0) {
        listener(change);
      }
    });
  }
}

/** @internal Selects the keys that continue with a number of this codec, or with a tuple that does. */
export function rangeOf<K, V>(
  source: RangeSource<K, V>,
  prefix: Uint8Array,
  codec: unknown,
  bounds: Bounds | undefined,
): MapRange<K, V> {
  const { items = [], order } = (codec ?? {}) as Type<unknown>;
  if (items.length > 0 && items.length < 24) {
    return rangeOf(source, Uint8Array.from([...prefix, ARRAY | items.length]), items[0], bounds);
  }
  if (!order) {
    const message =
      'ranges need cbor.ascending or cbor.descending at this position of the keyCodec';
    throw new HamokError('InvalidArgument', message);
  }
  const given = optionsOf('bounds', bounds, ['min', 'max', 'above', 'below']);
  const bound = (included: keyof Bounds, excluded: keyof Bounds): Value => {
    const name = given[included] === undefined ? excluded : included;
    if (given[name] === undefined) return undefined;
    if (name === included && given[excluded] !== undefined) {
      throw invalid(excluded, `undefined together with ${included}`, given[excluded]);
    }
    const coder = new Coder(codec as Type<unknown>, `the bound ${name}`, 'Key');
    return [coder.encode(given[name]), name === included];
  };
  const [low, high] = [bound('min', 'above'), bound('max', 'below')];
  const [first, last] = order === 'descending' ? [high, low] : [low, high];
  return new MapRange(source, [prefix, first, last, false]);
}

const rankOf = ([entries, rank]: Page): number | undefined =>
  entries.length > 0 ? rank : undefined;
const limitOf = (limit: number): number => requireInteger('limit', limit, 0, MAX_ENTRIES);
const distanceOf = (distance: number): number =>
  requireInteger('distance', distance, 0, MAX_ENTRIES / 2 - 1);

function count(name: string, value: number): number {
  return value === Infinity ? value : requireInteger(name, value, 0, Number.MAX_SAFE_INTEGER);
}
