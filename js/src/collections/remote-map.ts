import { currentContext } from '../context.js';
import type { Host } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import { failureOf, HamokError, invalid } from '../error.js';
import { traceMethods } from '../traces.js';
import { type Several, optionalFlag, requireFunction, warnOnce } from './arguments.js';
import { nothing, same } from './collection.js';
import { Keyed, type KeyedConfig, type KeyedEvents } from './keyed.js';
import { type PlainRemoteMap, isPlain } from './plain-store.js';
import { type RemoteMap, RemoteStore } from './remote-store.js';

/** The options of {@link Hamok.createRemoteMap}. */
export interface HamokRemoteMapBuilderConfig<K, V, S = RemoteMap<K, V>> extends KeyedConfig<K, V> {
  /** The store that has the entries: a {@link RemoteMap}, or a {@link PlainRemoteMap}. */
  remoteMap: S;
  /** Changes that this object makes cause no events, so their previous values stay out of the log. */
  noEvents?: boolean | undefined;
}

type AnyStore<K, V> = RemoteMap<K, V> | PlainRemoteMap<K, V>;

/** The options with a plain store. */
export type PlainConfig<K, V> = HamokRemoteMapBuilderConfig<K, V, PlainRemoteMap<K, V>>;

/** The options with any store. */
export type RemoteConfig<K, V> = HamokRemoteMapBuilderConfig<K, V, AnyStore<K, V>>;

/**
 * A map whose entries are in an external store. The group orders the changes, and the leader executes
 * each once. So every node that may lead must create this map. All reads are linearizable.
 *
 * While the store fails, the map emits `error`, and its calls wait. After a few seconds, `status.problem`
 * is `StoreFailing`.
 */
export class HamokRemoteMap<K, V> extends Keyed<K, V, KeyedEvents<K, V>, never> {
  static {
    traceMethods(this, ['size', 'isEmpty', 'get', 'getAll', 'sync', 'adopt', 'giveUp']);
  }

  readonly #store: AnyStore<K, V>;
  readonly #noEvents: boolean;

  /** @internal */
  constructor(driver: Host, config: RemoteConfig<K, V>) {
    super(driver, 'remoteMap', config);
    checkStore(config.remoteMap);
    this.#store = config.remoteMap;
    this.#noEvents = optionalFlag('noEvents', config.noEvents);
    const store = new RemoteStore(driver, config.remoteMap, this.key, this.value);
    const context = currentContext();
    this.register(undefined, (id, action) => {
      context(() => store.perform(id, action)).catch((cause) => {
        const error = failureOf('StoreFailed', `the store of "${this.id}"`, cause);
        if (!this.closed) this.report('error', error);
      });
    });
  }

  /** Returns the number of entries. */
  size(): Promise<number> {
    return this.run(() => this.call('readSize', this.modifiers(), same<number>));
  }

  /** Returns whether there are no entries. */
  async isEmpty(): Promise<boolean> {
    return (await this.size()) === 0;
  }

  /** Returns the value of a key. */
  async get(key: K): Promise<V | undefined> {
    return (await this.onKeys('readAll', [key])).get(key);
  }

  /** Returns the entries of these keys. */
  getAll(keys: Several<K>): Promise<ReadonlyMap<K, V>> {
    return this.onKeys('readAll', keys);
  }

  /** Iterates over the keys. See {@link iterator}. */
  async *keys(): AsyncIterableIterator<K> {
    for await (const [key] of this.iterator()) yield key;
  }

  /** Waits for all earlier changes, and iterates over the store. It may see later ones, too. */
  async *iterator(): AsyncIterableIterator<[K, V]> {
    await this.sync();
    // A plain store may list a key that is removed before it reads the value.
    for await (const entry of this.#store.iterator()) {
      if (entry[1] !== undefined || !isPlain(this.#store)) yield entry;
    }
  }

  [Symbol.asyncIterator](): AsyncIterableIterator<[K, V]> {
    return this.iterator();
  }

  /** Calls the function for each entry of {@link iterator}, and awaits its results. */
  async forEach(callback: (value: V, key: K, map: this) => unknown): Promise<void> {
    requireFunction('callback', callback);
    for await (const [key, value] of this) await callback(value, key, this);
  }

  /** Waits until the store has executed all changes that were committed before this call. */
  sync(): Promise<void> {
    return this.run(() => this.call('sync', this.modifiers(), nothing));
  }

  /**
   * Takes over a store whose token is from another group, or from a backup. Until then, the map emits
   * the error `StoreRefused`. Do not call it at every start: it also hides a loss of data. The map
   * emits `missed` on all nodes.
   */
  adopt(): Promise<void> {
    return this.run(() => this.call('adopt', this.modifiers(), nothing));
  }

  /**
   * Gives up the change that the problem `StoreFailing` names, so that the later ones continue. Returns
   * whether this map has one. Use it if the store will never accept that change, and not in an outage.
   *
   * Its call fails with `ResultUnavailable`, and the map emits `missed`. A store with a token must first
   * accept a `commit` without entries, which excludes a late copy. A plain store may still finish a
   * write that it has begun.
   */
  giveUp(): Promise<boolean> {
    return this.run(() => this.call('giveUp', this.modifiers(), same<boolean>));
  }

  /** @internal */
  protected modifiers(options?: never): Value[] {
    if (options != null)
      throw invalid('options', 'undefined, since entries of a store do not expire', options);
    return [this.#noEvents];
  }
}

function checkStore<K, V>(store: AnyStore<K, V> | undefined): void {
  if (isPlain<K, V>(store)) {
    return warnOnce(
      'this plain store has no token and no commit: after a change of the leader or a lost response, ' +
        'a change may run twice, and a late write may overwrite an acknowledged one',
    );
  }

  const methods = ['getAll', 'size', 'iterator', 'token', 'commit'] as const;
  const missing = methods.filter((name) => typeof store?.[name] !== 'function');
  if (missing.length > 0) {
    const message = `remoteMap lacks ${missing.join(', ')}; see the interface RemoteMap`;
    throw new HamokError('InvalidArgument', message);
  }
}
