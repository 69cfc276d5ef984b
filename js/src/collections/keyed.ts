import { Coder, type Equality, type HamokCodec } from '../codec.js';
import type { Host } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import type { EventMap } from '../events.js';
import { traceMethods } from '../traces.js';
import type { Call } from '../transaction.js';
import { type Several, entriesOf, itemsOf } from './arguments.js';
import { type BulkConfig, Collection, type CollectionConfig } from './collection.js';
import { changeIf, limitsOf, nothing, same } from './collection.js';

/** The options of maps and remote maps. */
export interface KeyedConfig<K, V> extends CollectionConfig, BulkConfig {
  /** The name of the map in the group. */
  mapId: string;
  /** By default {@link cbor.any}. */
  keyCodec?: HamokCodec<K> | undefined;
  /** By default {@link cbor.any}. */
  valueCodec?: HamokCodec<V> | undefined;
  /**
   * Compares the values in `updateIf` and `removeIf`, on the node that makes the call. It costs one
   * more round trip than the default, which compares their encodings.
   */
  equalValues?: Equality<V> | undefined;
}

/** The events of maps and remote maps. All nodes emit them in the same order. */
export interface KeyedEvents<K, V> {
  insert: [key: K, value: V];
  update: [key: K, oldValue: V, newValue: V];
  remove: [key: K, value: V];
  clear: [];
  /** Follows each of the other events about entries, so that one listener gets all changes. */
  change: [change: MapChange<K, V>];
}

/** A change of a map. `value` is the value that the key has afterwards. */
export type MapChange<K, V> =
  | { type: 'insert'; key: K; value: V; oldValue?: undefined }
  | { type: 'update'; key: K; value: V; oldValue: V }
  | { type: 'remove' | 'expire'; key: K; value?: undefined; oldValue: V }
  | { type: 'clear'; key?: undefined; value?: undefined; oldValue?: undefined };

type Pair = [key: Uint8Array, value: Uint8Array];
/** Returns the keys of the caller that have this encoding. */
type KeysOf<K> = (encoded: Uint8Array) => K[];

/** The changes that maps and remote maps have in common. `Options` are those of a write. */
export abstract class Keyed<
  K,
  V,
  Events extends EventMap<Events>,
  Options,
> extends Collection<Events> {
  static {
    traceMethods(this, [
      'set',
      'setAll',
      'insert',
      'insertAll',
      'updateIf',
      'removeIf',
      'delete',
      'remove',
      'deleteAll',
      'removeAll',
      'clear',
    ]);
  }

  /** Compares two values as `updateIf` does. */
  readonly equalValues: Equality<V>;
  /** @internal */
  protected readonly key: Coder<K>;
  /** @internal */
  protected readonly value: Coder<V>;
  readonly #limits: { keys: number; values: number };

  /** @internal */
  constructor(driver: Host, kind: 'map' | 'remoteMap', config: KeyedConfig<K, V>) {
    super(driver, kind, config);
    this.key = new Coder(config.keyCodec, `a key of "${this.id}"`, 'Key');
    this.value = new Coder(config.valueCodec, `a value of "${this.id}"`);
    this.equalValues = config.equalValues ?? this.value.equals;
    this.#limits = limitsOf(config);
  }

  /** Sets the value of a key. Returns the previous one. */
  set(key: K, value: V, options?: Options): Promise<V | undefined> {
    return this.run(() => this.write('set', key, value, options));
  }

  /** Sets the values of several keys. Returns the previous entries. */
  setAll(entries: Iterable<readonly [K, V]>, options?: Options): Promise<ReadonlyMap<K, V>> {
    return this.#writeAll('setAll', entries, options);
  }

  /** Sets the value of a key that has none. Returns the existing value otherwise. */
  insert(key: K, value: V, options?: Options): Promise<V | undefined> {
    return this.run(() => this.write('insert', key, value, options));
  }

  /** Sets the values of the keys that have none. Returns the existing entries of the others. */
  insertAll(entries: Iterable<readonly [K, V]>, options?: Options): Promise<ReadonlyMap<K, V>> {
    return this.#writeAll('insertAll', entries, options);
  }

  /** Sets the value of a key if it equals `oldValue`. Returns whether it did. */
  updateIf(key: K, value: V, oldValue: V, options?: Options): Promise<boolean> {
    return this.#changeIf('updateIf', key, oldValue, () => [this.value.encode(value)], options);
  }

  /** Removes a key if its value equals `oldValue`. Returns whether it did. */
  removeIf(key: K, oldValue: V): Promise<boolean> {
    return this.#changeIf('removeIf', key, oldValue, () => []);
  }

  /** Removes a key. Returns whether it had a value. */
  delete(key: K): Promise<boolean> {
    return this.run(() => this.onKey('delete', key, same<boolean>));
  }

  /** The same as {@link delete}. {@link removeAll} returns the values. */
  remove(key: K): Promise<boolean> {
    return this.delete(key);
  }

  /** Removes keys. Returns those that had a value. */
  async deleteAll(keys: Several<K>): Promise<ReadonlySet<K>> {
    const all = itemsOf('keys', keys);
    const items = all.map((key) => [this.key.encode(key)]);
    const decode = (found: Uint8Array[], keysOf: KeysOf<K>) => found.flatMap(keysOf);
    return new Set(await this.#onParts('deleteAll', all, items, this.#limits.keys, decode));
  }

  /** Removes keys. Returns their entries. */
  removeAll(keys: Several<K>): Promise<ReadonlyMap<K, V>> {
    return this.onKeys('removeAll', keys);
  }

  /** Removes all entries. */
  clear(): Promise<void> {
    return this.run(() => this.call('clear', this.modifiers(), nothing));
  }

  /** @internal */
  protected abstract override modifiers(options?: Options): Value[];

  /** @internal */
  protected readonly entry = ([key, value]: Pair): [K, V] => [
    this.key.decode(key),
    this.value.decode(value),
  ];

  /** @internal */
  protected write(method: string, key: K, value: V, options?: Options): Call<V | undefined> {
    const args = this.modifiers(options);
    args.push(this.key.encode(key), this.value.encode(value));
    return this.call(method, args, this.value.decodeOptional);
  }

  /** @internal */
  protected onKey<R>(method: string, key: K, decode: (result: never) => R): Call<R> {
    return this.call(method, [...this.modifiers(), this.key.encode(key)], decode);
  }

  /** @internal Executes a call on several keys that returns entries. */
  protected async onKeys(method: string, keys: Several<K>): Promise<ReadonlyMap<K, V>> {
    const all = itemsOf('keys', keys);
    const items = all.map((key) => [this.key.encode(key)]);
    const decode = method === 'readAll' ? this.#readEntries : this.#entries;
    return new Map(await this.#onParts(method, all, items, this.#limits.keys, decode));
  }

  /** @internal */
  protected encodeEntries(entries: (readonly [K, V])[]): Pair[] {
    return entries.map(([key, value]) => [this.key.encode(key), this.value.encode(value)]);
  }

  /** @internal */
  protected override namesOf(type: string): string[] {
    return [type, 'change'];
  }

  /** @internal */
  protected decodeEvent(name: string, [encoded, ...rest]: Value[], type: string): unknown[] {
    if (type === 'clear') return name === type ? [] : [{ type }];
    const [key, values] = [this.key.decode(encoded), rest.map(this.value.decode)];
    if (name === type) return [key, ...values];
    if (type === 'insert') return [{ type, key, value: values[0] }];
    return [{ type, key, oldValue: values[0], ...(type === 'update' && { value: values[1] }) }];
  }

  readonly #entries = (found: Pair[], keysOf: KeysOf<K>): [K, V][] =>
    found.flatMap(([encoded, value]) =>
      keysOf(encoded).map((key): [K, V] => [key, this.value.decode(value)]),
    );

  readonly #readEntries = (found: Pair[], keysOf: KeysOf<K>): [K, V][] =>
    this.decodeItems(found, (pair) => this.#entries([pair], keysOf)).flat();

  async #writeAll(method: string, entries: Iterable<readonly [K, V]>, options?: Options) {
    const limit = Math.min(this.#limits.keys, this.#limits.values);
    const all = entriesOf('entries', entries);
    const [keys, items] = [all.map(([key]) => key), this.encodeEntries(all)];
    return new Map(await this.#onParts(method, keys, items, limit, this.#entries, options));
  }

  /** Each item begins with the encoding of the key at its position. */
  async #onParts<R>(
    method: string,
    keys: K[],
    items: Uint8Array[][],
    limit: number,
    decode: (found: never, keysOf: KeysOf<K>) => R[],
    options?: Options,
  ): Promise<R[]> {
    const keysOf = finderOf(keys, items);
    const modifiers = this.modifiers(options);
    const make = (part: Value[]) =>
      this.call(method, [...modifiers, part], (found) => decode(found, keysOf));
    return (await this.runParts(items, limit, make)).flat(1) as R[];
  }

  async #changeIf(method: string, key: K, old: V, value: () => Value[], options?: Options) {
    const encoded = this.key.encode(key);
    const args = [...this.modifiers(options), encoded, ...value()];
    const run = this.series();
    const change = (expected: Uint8Array) =>
      run(() => this.call(method, [...args, expected], same<boolean>));
    if (this.equalValues === this.value.equals) {
      return change(this.expected(encoded, this.value, old));
    }
    const first = (found: Pair[]) => found[0]?.[1];
    return changeIf(
      () => run(() => this.call('readAll', [...this.modifiers(), [encoded]], first)),
      (stored) => this.equalValues(this.value.decode(stored), old),
      change,
    );
  }
}

/** A decoded key would differ from that of the caller if it is an object or a small `bigint`. */
function finderOf<K>(keys: K[], items: Uint8Array[][]): KeysOf<K> {
  const index = new Map<string, Set<K>>();
  const add = (key: K, i: number) => {
    const name = items[i]![0]!.join();
    index.set(name, (index.get(name) ?? new Set<K>()).add(key));
  };
  return (encoded) => {
    if (index.size === 0) keys.forEach(add);
    return [...(index.get(encoded.join()) ?? [])];
  };
}
