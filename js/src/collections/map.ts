import type { Host } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import { HamokError, isHamokError } from '../error.js';
import { traceAll, traceMethods } from '../traces.js';
import type { Call, Condition } from '../transaction.js';
import { type Several, entriesOf, importOf, itemsOf, optionalFlag } from './arguments.js';
import { optionsOf, requireFunction, requireObject, requireToken } from './arguments.js';
import { type ReadConfig, nothing, same } from './collection.js';
import { type Amount, type Limits, additionOf, sumOf } from './counters.js';
import { MapKey } from './key.js';
import { Keyed, type KeyedConfig, type KeyedEvents } from './keyed.js';
import { ownershipLost } from './owned.js';
import { type Bounds, MapPrefix, type MapRange, type RangeSource, rangeOf } from './range.js';
import type { Change, FurtherCalls, Subject } from '../updates/subject.js';
import { encodeUpdated, synchronous, update } from '../updates/update.js';

/** The options of {@link Hamok.createMap}. */
export interface HamokMapConfig<K, V> extends KeyedConfig<K, V>, ReadConfig {
  /**
   * The initial entries, which apply only if the group does not have the map yet. They are copied, so
   * later changes of either map do not reach the other. `ready` resolves once they can be read.
   */
  baseMap?: Iterable<readonly [K, V]> | undefined;
}

/** When a written entry ends. Use one of these. Without any, it lasts until it is removed. */
export interface WriteOptions {
  /** After this time, unless it is written or renewed again. */
  expiresInMs?: number | undefined;
  /**
   * When this node closes, or has been silent for `lockTimeoutInMs`. After such a silence, the map
   * emits the error `OwnershipLost`.
   */
  owned?: boolean | undefined;
  /** When this [lease]{@link HamokLeases} ends. */
  lease?: string | undefined;
  /** When the existing entry would have ended. */
  keepExpiry?: boolean | undefined;
}

const WRITE_OPTIONS = ['expiresInMs', 'owned', 'lease', 'keepExpiry'];
const UPDATE_OPTIONS = [...WRITE_OPTIONS, 'windowInMs', 'renewUnchanged', 'signal'];

/** The options of {@link HamokMap.update}. Without any, or if the function leaves it unchanged, an entry keeps its deadline and its owner. */
export interface UpdateOptions extends WriteOptions {
  /**
   * Whether an entry that the function leaves unchanged gets a new deadline, too. `expiresInMs` needs it, and `true` needs `expiresInMs`.
   * No default is right, since the caller may be a holder that extends its claim, or a rival that has found the entry taken.
   */
  renewUnchanged?: boolean | undefined;
  /** A new entry expires after this time, and later updates keep that deadline, as a rate limit needs. */
  windowInMs?: number | undefined;
  /** Ends the wait, with the code `Aborted`. An update that has not been sent then has no effect. */
  signal?: AbortSignal | undefined;
}

/** The modifiers with which an update writes a new entry, and an existing one. */
interface ExpiryOfUpdate {
  readonly ofNew: Value[];
  readonly ofExisting: Value[];
  readonly renewsUnchanged: boolean;
}

/** What the function of an update gets. */
export interface UpdatedEntry<V> {
  /** A private copy of the value, or `undefined` if the key has none. Change it, replace it, or set `undefined` to remove the entry. */
  value: V | undefined;
}

/** The events of a {@link HamokMap}. */
export interface HamokMapEvents<K, V> extends KeyedEvents<K, V> {
  /** An entry has ended by its {@link WriteOptions}. There is no `remove` for it. */
  expire: [key: K, value: V];
}

/** The changes of a map for [transactions]{@link Hamok.transaction}. */
export interface MapCalls<K, V> {
  set(key: K, value: V, options?: WriteOptions): Call<V | undefined>;
  insert(key: K, value: V, options?: WriteOptions): Call<V | undefined>;
  add(key: K, amount: Amount<V>, options?: WriteOptions): Call<V | undefined>;
  addWithin(key: K, amount: Amount<V>, limits: Limits, options?: WriteOptions): Call<V | undefined>;
  delete(key: K): Call<boolean>;
  clear(): Call<void>;
}

/** The conditions on a map or a record for [transactions]{@link Hamok.transaction}. */
export interface MapConditions<K, V> {
  /** The key has a value with this encoding. `equalValues` does not apply. */
  equals(key: K, value: V): Condition;
  /** The key has a value. */
  has(key: K): Condition;
  /** The key has no value. */
  lacks(key: K): Condition;
}

/** The first elements of a tuple, without its last one. */
export type PrefixOf<K> = K extends readonly [
  ...infer Head extends [unknown, ...unknown[]],
  unknown,
]
  ? Head | PrefixOf<Head>
  : never;

/** A map of which every node has a copy. It iterates in the order of insertion. */
export class HamokMap<K, V> extends Keyed<K, V, HamokMapEvents<K, V>, WriteOptions> {
  static {
    traceMethods(this, [
      'size',
      'get',
      'getAll',
      'has',
      'keys',
      'values',
      'entries',
      'read',
      'readAll',
      'readSize',
      'renew',
      'timeLeftInMs',
      'export',
      'import',
      'buildIndex',
      'add',
      'addWithin',
      'addInWindow',
      'setLatest',
      'update',
      'only',
      'prefix',
      'range',
    ]);
  }

  /** Changes for a [transaction]{@link Hamok.transaction}. */
  readonly calls: MapCalls<K, V> = traceAll<MapCalls<K, V>>(this, 'calls', {
    set: (key, value, options) => this.write('set', key, value, options),
    insert: (key, value, options) => this.write('insert', key, value, options),
    add: (key, amount, options) => this.calls.addWithin(key, amount, {}, options),
    addWithin: (key, amount, limits, options) =>
      this.#add('addWithin', key, additionOf(this.#valueCodec, amount, limits), options),
    delete: (key) => this.onKey('delete', key, same<boolean>),
    clear: () => this.call('clear', this.modifiers(), nothing),
  });

  /** Conditions for a [transaction]{@link Hamok.transaction}. */
  readonly conditions: MapConditions<K, V> = traceAll<MapConditions<K, V>>(this, 'conditions', {
    equals: (key, value) => {
      const encoded = this.key.encode(key);
      return this.condition('equals', encoded, this.expected(encoded, this.value, value));
    },
    has: (key) => this.condition('has', this.key.encode(key)),
    lacks: (key) => this.condition('lacks', this.key.encode(key)),
  });

  readonly #keyCodec: unknown;
  readonly #valueCodec: unknown;

  /** @internal */
  constructor(driver: Host, config: HamokMapConfig<K, V>) {
    super(driver, 'map', config);
    this.#keyCodec = config.keyCodec;
    this.#valueCodec = config.valueCodec;
    const initial = this.encodeEntries(entriesOf('baseMap', config.baseMap ?? [])).flat();
    this.register(initial.length > 0 ? [undefined, initial] : undefined);
  }

  /** The number of entries on this node. */
  get size(): number {
    return this.local('size');
  }

  /** Whether this node has no entries. */
  get isEmpty(): boolean {
    return this.size === 0;
  }

  /** Returns a copy of the value on this node. {@link read} asks the group. */
  get(key: K): V | undefined {
    return this.value.decodeOptional(this.local('get', this.key.encode(key)));
  }

  /** Returns the entries of these keys on this node. */
  getAll(keys: Several<K>): ReadonlyMap<K, V> {
    const found: { key: K; stored: Value }[] = [];
    for (const key of itemsOf('keys', keys)) {
      const stored = this.local('get', this.key.encode(key));
      if (stored !== undefined) found.push({ key, stored });
    }
    return new Map(this.decodeItems(found, ({ key, stored }) => [key, this.value.decode(stored)]));
  }

  /** Returns whether the key has a value on this node. */
  has(key: K): boolean {
    return this.local('has', this.key.encode(key));
  }

  /** Returns the keys that this node has now. O(n). */
  keys(): IterableIterator<K> {
    return this.decodeItems(this.local<Value[]>('keys'), this.key.decode).values();
  }

  /** Returns the values that this node has now. O(n). */
  values(): IterableIterator<V> {
    return Array.from(this.entries(), (entry) => entry[1]).values();
  }

  /** Returns the entries that this node has now. O(n). */
  entries(): IterableIterator<[K, V]> {
    return this.decodeItems(this.local<[Uint8Array, Uint8Array][]>('entries'), this.entry).values();
  }

  [Symbol.iterator](): IterableIterator<[K, V]> {
    return this.entries();
  }

  /** Calls the function for each entry that this node has now, as `Map` does. O(n). */
  forEach(callback: (value: V, key: K, map: this) => void, thisArg?: unknown): void {
    requireFunction('callback', callback);
    for (const [key, value] of this) callback.call(thisArg, value, key, this);
  }

  /** Reads linearizably: it sees every change that has completed before, on any node. */
  read(key: K): Promise<V | undefined> {
    return this.run(() => this.onKey('read', key, this.value.decodeOptional));
  }

  /** Reads several keys linearizably. */
  readAll(keys: Several<K>): Promise<ReadonlyMap<K, V>> {
    return this.onKeys('readAll', keys);
  }

  /** Reads the number of entries linearizably. */
  readSize(): Promise<number> {
    return this.run(() => this.call('readSize', this.modifiers(), same<number>));
  }

  /**
   * Like {@link set}, for a value of which only the latest one matters, such as a cursor. While the call waits on a
   * client, the next one for the same key replaces it. Returns `false` in that case, and `true` once it is stored.
   */
  async setLatest(key: K, value: V, options?: WriteOptions): Promise<boolean> {
    try {
      return await this.run(() => this.latestCall(key, value, options));
    } catch (error) {
      if (isHamokError(error, 'Replaced')) return false;
      throw error;
    }
  }

  /**
   * Changes an entry with a function, and returns the result of that function. The group only stores the new value if no other
   * call has changed the entry meanwhile. Otherwise the function **runs again, so it must have no side effects**. It must not be async.
   *
   * ```ts
   * await bids.update('vase', (highest) => {
   *   if (bid <= (highest.value ?? 0)) throw new RangeError('too low');
   *   highest.value = bid;
   * });
   * ```
   *
   * The group stores `value` of the entry, and not what the function returns. If the function throws, nothing is stored, and the
   * update rejects with that error. Each result is linearizable, also such an error. A change takes effect at most once. An
   * entry that the function leaves unchanged is not written, except with `renewUnchanged`.
   *
   * The updates of one key keep their order, and follow all earlier commands. A later command or linearizable read of the key waits for the
   * update, and later commands wait behind such a command. The waiting updates of one key share a commit and an event if their options
   * are equal. An unknown outcome ends all of them. `requestTimeoutInMs` limits each read and each commit, and `signal` the whole update.
   *
   * Members and trusted clients take turns, in which a function has 3 s, so none starves. An update that keeps losing to plain writes, or on a
   * limited client, pauses between its attempts, logs a warning, and causes the `problem` `UpdateConflicts`. After `requestTimeoutInMs`,
   * it fails with `UpdateStalled`, and has had no effect. So does one that holds up other calls for that long. Neither the wait for
   * a turn nor that for a commit counts.
   *
   * It fails with `Undecodable` for a stored value that it cannot read, and with `TooLarge` if the new one takes more than about
   * half of a command. It fails with `Busy` if 16,384 updates wait for the key, or 65,536 in all.
   */
  async update<R>(
    key: K,
    change: (entry: UpdatedEntry<V>, also: FurtherCalls) => R,
    options?: UpdateOptions,
  ): Promise<R> {
    const checked = synchronous(change);
    const { signal, ...expiry } = optionsOf('options', options, UPDATE_OPTIONS);
    const { ofNew, ofExisting, renewsUnchanged } = this.#expiryOfUpdate(expiry);
    const encodedKey = this.key.encode(key);
    this.requireOpen();

    const subject: Subject = {
      kind: 'map',
      id: this.id,
      keys: [encodedKey],
      options: [...ofNew, ...ofExisting, renewsUnchanged].join(),
      collection: this,
      renewsUnchanged,
      timeout: this.timeout,
      local: this.continuing((key) => this.local('get', key)),
      read: this.continuing(() =>
        this.call('read', [undefined, encodedKey], (value: Uint8Array | undefined) => [value]),
      ),
      expect: (key, value) => this.condition(value ? 'equals' : 'lacks', key, value),
      write: this.continuing((key, value, isNew) =>
        value
          ? this.call('set', [...(isNew ? ofNew : ofExisting), key, value], nothing)
          : this.call('delete', [undefined, key], nothing),
      ),
    };
    const encoded: Change<R> = ([stored], also) => {
      const before = this.value.decodeOptional(stored);
      const entry = Object.preventExtensions({ value: before });
      const result = checked(entry, also);
      this.value.inherit(before, entry.value);
      return { state: [encodeUpdated(this.value, stored, before, entry.value)], result };
    };
    return update(this.driver, subject, this.continuing(encoded), signal);
  }

  /** @internal */
  latestCall(key: K, value: V, options?: WriteOptions): Call<boolean> {
    const args = [...this.modifiers(options), this.key.encode(key), this.value.encode(value)];
    return this.call('setLatest', args, () => true);
  }

  /**
   * Adds an integer to the value of a key, and returns the sum. A key without a value counts as 0.
   * Concurrent calls do not conflict.
   *
   * It changes nothing and returns `undefined` if the sum is no safe integer, or exceeds 64 bits for a
   * `bigint`. With an unsigned `valueCodec`, the same holds for a negative sum.
   *
   * The map needs the default `valueCodec`, or an integer type. A `bigint` needs `cbor.bigI64` or `cbor.bigU64`.
   */
  add(key: K, amount: Amount<V>, options?: WriteOptions): Promise<V | undefined> {
    return this.run(() => this.calls.add(key, amount, options));
  }

  /** Like {@link add}, but also changes nothing and returns `undefined` outside the limits. */
  addWithin(
    key: K,
    amount: Amount<V>,
    limits: Limits,
    options?: WriteOptions,
  ): Promise<V | undefined> {
    return this.run(() => this.calls.addWithin(key, amount, limits, options));
  }

  /**
   * Like {@link add}, but a new entry expires after the window, and later calls keep that time. So it
   * counts as a rate limit needs. Its only limit is that of 64 bits.
   */
  addInWindow(key: K, amount: Amount<V>, windowInMs: number): Promise<V | undefined> {
    return this.run(() => {
      const [text] = additionOf(this.#valueCodec, amount, {});
      return this.#add('addInWindow', key, [text, this.driver.ticks('windowInMs', windowInMs)]);
    });
  }

  /** Changes when an entry ends, and keeps its value. Returns whether it exists. */
  renew(key: K, options: WriteOptions): Promise<boolean> {
    const args = () => [...this.modifiers(requireObject('options', options)), this.key.encode(key)];
    return this.run(() => this.call('renew', args(), same<boolean>));
  }

  /** Returns about how long an entry that expires still lasts. */
  timeLeftInMs(key: K): number | undefined {
    const ticks = this.local<number | undefined>('timeLeft', this.key.encode(key));
    return ticks === undefined ? undefined : ticks * this.driver.tickInMs;
  }

  /**
   * Gives the map the index that {@link prefix} and {@link range} need. Each node may call it when it
   * starts. The index has a copy of each key, and remains until the map is dropped.
   */
  async buildIndex(): Promise<void> {
    const run = this.series();
    while (await run(() => this.call('buildIndex', this.modifiers(), same<boolean>)));
  }

  /** Selects one key, for a client to follow or watch. */
  only(key: K): MapKey<V> {
    const bytes = this.key.encode(key);
    return new MapKey(this.id, bytes, () => this.value.decodeOptional(this.local('get', bytes)));
  }

  /** Selects the entries whose keys begin with these elements. `keyCodec` must be a `cbor.tuple`. */
  prefix(...elements: PrefixOf<K>): MapPrefix<K, V> {
    return new MapPrefix(this.#rangeSource(), this.#keyCodec, elements);
  }

  /**
   * Selects entries by the number with which their keys begin, in its order. In `keyCodec`, it must be
   * a `cbor.ascending` or `cbor.descending`.
   */
  range(bounds?: Bounds): MapRange<K, V> {
    return rangeOf(this.#rangeSource(), new Uint8Array(), this.#keyCodec, bounds);
  }

  /** Returns the entries on this node, in the format of `Export` in Rust. Owned ones are left out. */
  export(): Uint8Array {
    return this.local('export');
  }

  /** Replaces the entries on all nodes. With `eventing`, they emit an event for each. */
  import(data: Uint8Array, eventing = false): Promise<void> {
    return this.run(() => this.call('import', [undefined, ...importOf(data, eventing)], nothing));
  }

  /** @internal */
  protected override onLost(keys: Uint8Array[]): void {
    this.report(
      'error',
      ownershipLost(`removed its entries from ${this.description}`, this.key, keys),
    );
  }

  /** @internal */
  protected modifiers(options?: WriteOptions): Value[] {
    if (options === undefined) return [undefined];
    const { expiresInMs, owned, lease, keepExpiry } = optionsOf('options', options, WRITE_OPTIONS);
    const chosen: Value[][] = [];
    if (expiresInMs !== undefined)
      chosen.push(['after', this.driver.ticks('expiresInMs', expiresInMs)]);
    if (lease !== undefined) chosen.push(['lease', requireToken('lease', lease)]);
    if (optionalFlag('owned', owned)) chosen.push(['owned']);
    if (optionalFlag('keepExpiry', keepExpiry)) chosen.push(['unchanged']);
    if (chosen.length > 1) {
      throw new HamokError(
        'InvalidArgument',
        'use one of expiresInMs, owned, lease and keepExpiry',
      );
    }
    return chosen[0] ?? [undefined];
  }

  #expiryOfUpdate({ windowInMs, renewUnchanged, ...write }: UpdateOptions): ExpiryOfUpdate {
    const chosen = this.modifiers(write);
    if (windowInMs !== undefined && chosen[0] !== undefined) {
      throw new HamokError(
        'InvalidArgument',
        'use windowInMs without another option for the expiry',
      );
    }

    const renewsUnchanged = optionalFlag('renewUnchanged', renewUnchanged) ?? false;
    if (chosen[0] === 'after' ? renewUnchanged === undefined : renewsUnchanged) {
      const message =
        'an update with expiresInMs must set renewUnchanged to true or false, and no other update can renew an entry';
      throw new HamokError('InvalidArgument', message);
    }

    const ofExisting = chosen[0] === undefined ? ['unchanged'] : chosen;
    const ofNew =
      windowInMs === undefined
        ? ofExisting
        : ['after', this.driver.ticks('windowInMs', windowInMs)];
    return { ofNew, ofExisting, renewsUnchanged };
  }

  #add(method: string, key: K, rest: Value[], options?: WriteOptions): Call<V | undefined> {
    const args = [...this.modifiers(options), this.key.encode(key), ...rest];
    return this.call(method, args, (sum) => this.value.decodeOptional(sumOf(sum)), 'counters');
  }

  #rangeSource(): RangeSource<K, V> {
    const { id, description, declared, key, entry } = this;
    return {
      id,
      description,
      declared,
      key,
      entries: (encoded) => this.decodeItems(encoded, entry),
      local: (method, args) => {
        this.requireOpen();
        return this.driver.ask('read', 'range', id, method, ...args);
      },
      call: (method, args, decode) => this.call(method, args, decode, 'range'),
      run: (make) => this.run(make),
      onChange: (listener) => {
        this.on('change', listener);
        return () => void this.off('change', listener);
      },
    };
  }
}
