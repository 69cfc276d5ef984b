// Stores with the methods of the original library, and without a token.

/**
 * A store of a {@link HamokRemoteMap} that needs no atomic `commit`. It gets one change at a time.
 *
 * A change has no time limit, so each method must throw if its connection is lost.
 * {@link classifyError} decides what happens then.
 *
 * Each change takes effect once, unless a method throws or the leader changes before the result is
 * committed. Then:
 *
 * - **The change may run again.** If that run is rejected, or finds what an earlier one would have left, the
 *   call fails with `ResultUnavailable`, and the map emits `missed` in place of its events.
 * - **A late run may overwrite later changes**, also acknowledged ones, and emits no event. It only
 *   affects the keys of that change, which for `clear` are all keys.
 *
 * The group also cannot detect that the store has lost data. A {@link RemoteMap} has none of these limits.
 */
export interface PlainRemoteMap<K, V> {
  /** Returns the value of a key. */
  get(key: K): Promise<V | undefined>;
  /** Returns the entries of those keys that have a value. */
  getAll(keys: IterableIterator<K>): Promise<ReadonlyMap<K, V>>;
  /** Sets the value of a key. */
  set(key: K, value: V, callback?: (oldValue: V | undefined) => void): Promise<void>;
  /** Sets the value of each key. */
  setAll(
    entries: ReadonlyMap<K, V>,
    callback?: (result: { inserted: [K, V][]; updated: [K, V, V][] }) => void,
  ): Promise<void>;
  /** Removes a key, and returns its value. */
  remove(key: K): Promise<V | undefined>;
  /** Removes keys, and returns their entries. */
  removeAll(keys: IterableIterator<K>): Promise<ReadonlyMap<K, V>>;
  /** Removes all entries. */
  clear(): Promise<void>;
  /** Returns the number of entries. */
  size(): Promise<number>;
  /** Returns all keys. */
  keys(): Promise<IterableIterator<K>>;
  /** Iterates over all entries. */
  iterator(): AsyncIterableIterator<[K, V]>;
  /**
   * Returns what an error of any method means:
   *
   * - `'rejected'`: the store has changed nothing, and would refuse the call again. The call fails with
   *   `StoreFailed`, and has the outcome `not-executed`.
   * - `'unavailable'`: the call is repeated, and later changes wait, as they should during a failover.
   * - `undefined`, also without this method: the same, unless `setAll` throws while the store still
   *   reads its old values. The call then fails with `StoreFailed`, and blocks nothing. The write may
   *   still arrive, so the outcome is `unknown`, and the map emits `missed`. A change also fails
   *   if `getAll` keeps throwing for its keys while other reads work.
   */
  classifyError?(error: unknown): 'rejected' | 'unavailable' | undefined;
}

const METHODS = 'get getAll set setAll remove removeAll clear size keys iterator'.split(' ');

/** @internal A store with `token` or `commit` has not meant to give up their guarantee. */
export function isPlain<K, V>(store: unknown): store is PlainRemoteMap<K, V> {
  const methods = Object(store) as Record<string, unknown>;
  const hasAll = METHODS.every((name) => typeof methods[name] === 'function');
  return hasAll && methods.token === undefined && methods.commit === undefined;
}
