// Performs the calls of the engine on the store of the application. `engine/src/remote.rs` has the tokens.

import type { Coder } from '../codec.js';
import type { Host } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import { messageOf } from '../error.js';
import { type PlainRemoteMap, isPlain } from './plain-store.js';
import { type Evaluation, type Operation, StagedEntries } from './staged-entries.js';

/**
 * The store of a {@link HamokRemoteMap}, such as a hash in Redis. All nodes must reach the same one.
 *
 * Beside the entries, it keeps one string, the *token*. A leader repeats a change if a response is lost
 * or takes 10 seconds, or if it is new. The token names the last change, so that none takes effect twice.
 */
export interface RemoteMap<K, V> {
  /** Returns the entries of those keys that have a value. */
  getAll(keys: K[]): Promise<Iterable<readonly [K, V]>>;
  /** Returns the number of entries. */
  size(): Promise<number>;
  /** Iterates over all entries. */
  iterator(): AsyncIterable<[K, V]> | Iterable<[K, V]>;
  /** Returns the token of the last `commit`, or `undefined` before the first one. */
  token(): Promise<string | undefined>;
  /**
   * Does nothing and returns `false` unless the stored token is `change.expectedToken`. Otherwise
   * makes the change, stores `change.token` and returns `true`. **All of this must be atomic.**
   */
  commit(change: RemoteChange<K, V>): Promise<boolean>;
  /**
   * Returns whether `commit` has thrown this error because the store is full. Calls that set entries
   * then fail with `StoreFailed`, once a `commit` without them has succeeded. So a full store must accept
   * such a `commit`. After any other error the calls are repeated, and later changes wait.
   */
  isFull?(error: unknown): boolean;
}

/**
 * What {@link RemoteMap.commit} stores, for one call or for several. No key appears twice, and `clear`
 * comes alone.
 */
export interface RemoteChange<K, V> {
  expectedToken: string | undefined;
  token: string;
  /** Whether to remove all entries. The token remains. */
  clear: boolean;
  set: [K, V][];
  remove: K[];
}

type Action = [kind: 'change' | 'read', operations: Operation[], budget: number];

/** Returns what the first operations do in a store that is full, or is not. */
type Evaluate<K, V> = (isFull: boolean) => Evaluation<K, V>;

/** @internal */
export class RemoteStore<K, V> {
  readonly #driver: Host;
  readonly #store: RemoteMap<K, V> | PlainRemoteMap<K, V>;
  readonly #key: Coder<K>;
  readonly #value: Coder<V>;
  /** The token after the last change of this node, if that was a batch. It contains all results, so it is slow to read. */
  #ownToken: string | undefined;

  constructor(
    driver: Host,
    store: RemoteMap<K, V> | PlainRemoteMap<K, V>,
    key: Coder<K>,
    value: Coder<V>,
  ) {
    this.#driver = driver;
    this.#store = store;
    this.#key = key;
    this.#value = value;
  }

  /** If this fails, the call counts as unanswered, and the engine repeats it. */
  async perform(id: number, action: Value[]): Promise<void> {
    try {
      const result = isPlain<K, V>(this.#store)
        ? ['plain', await this.#performPlainly(this.#store, id, action as Action)]
        : ['token', ...(await this.#performWithToken(this.#store, id, action as Action))];
      this.#driver.command(['remote', id, ...result]);
    } catch (error) {
      this.#driver.command(['remote', id]);
      throw error;
    }
  }

  /** Executes only the first operation, so that at most one can run twice. Returns its answer. */
  async #performPlainly(store: PlainRemoteMap<K, V>, id: number, action: Action): Promise<Value> {
    const [kind, operations] = action;
    const evaluate = async () => (await this.#read(operations.slice(0, 1), 0))(false);
    if (kind === 'change') this.#driver.command(['remote', id, 'running']);
    const { answers, changes } = await evaluate();

    if (changes.clear) await store.clear();
    if (changes.remove.length > 0) await store.removeAll(changes.remove.values());
    try {
      if (changes.set.length > 0) await store.setAll(new Map(changes.set));
    } catch (error) {
      // A store that responds, and has changed nothing, has rejected the entries. Later changes must not wait.
      const again = await evaluate();
      if (JSON.stringify(again.answers) !== JSON.stringify(answers)) throw error;
      return ['failed', messageOf(error)];
    }
    return answers[0];
  }

  /** Returns the token that the store contains afterwards, and the answer to a read. */
  async #performWithToken(store: RemoteMap<K, V>, id: number, action: Action): Promise<Value[]> {
    const [kind, operations, budget] = action;
    if (kind === 'read') {
      // The token is read first, so the entries are at least as recent.
      const token = (await store.token()) ?? undefined;
      const evaluate = await this.#read(operations, budget);
      return [token, evaluate(false).answers[0]];
    }

    const isBatch = operations.length > 1;
    const guess = isBatch ? this.#ownToken : undefined;
    this.#ownToken = undefined;

    // The store refuses a change that expects a wrong token, so a guess does no harm.
    let token = guess && (await this.#change(store, id, action, guess));
    if (token === guess) {
      token = await this.#change(store, id, action, (await store.token()) ?? undefined);
    }

    if (isBatch) this.#ownToken = token;
    return [token];
  }

  /** Returns the new token, or `expectedToken` if the store is unchanged. */
  async #change(
    store: RemoteMap<K, V>,
    id: number,
    [, operations, budget]: Action,
    expectedToken: string | undefined,
  ): Promise<string | undefined> {
    // Every change replaces the token. So if it is still the same, so are the entries that were read.
    const commit = async (token: Value, changes: Evaluation<K, V>['changes']) =>
      typeof token === 'string' && (await store.commit({ expectedToken, token, ...changes }))
        ? token
        : expectedToken;
    const commitAnswers = ({ answers, changes }: Evaluation<K, V>) =>
      commit(this.#driver.ask('nextToken', id, expectedToken, answers), changes);

    const token = this.#driver.ask('nextToken', id, expectedToken);
    if (token !== true) return commit(token, { clear: false, set: [], remove: [] });

    const evaluate = await this.#read(operations, budget);
    const evaluation = evaluate(false);
    try {
      return await commitAnswers(evaluation);
    } catch (error) {
      if (evaluation.changes.set.length === 0 || !store.isFull?.(error)) throw error;
      // The new token keeps a late copy of the change from taking effect.
      return commitAnswers(evaluate(true));
    }
  }

  /** Reads what the operations need from the store. */
  async #read(operations: Operation[], budget: number): Promise<Evaluate<K, V>> {
    const store = this.#store;
    const [kind] = operations[0]!;
    if (kind === 'adopt' || kind === 'clear' || kind === 'size') {
      const answer = kind === 'adopt' ? ['nothing'] : ['count', await store.size()];
      const changes = { clear: kind === 'clear', set: [], remove: [] };
      return () => ({ answers: [answer], changes });
    }

    const staged = new StagedEntries(this.#key, this.#value, operations);
    const keys = staged.keys();
    if (keys.length > 0) {
      staged.load(await (isPlain<K, V>(store) ? store.getAll(keys.values()) : store.getAll(keys)));
    }
    return (isFull) => staged.evaluate(budget, isFull);
  }
}
