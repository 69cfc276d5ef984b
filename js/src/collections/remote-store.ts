// Performs the calls of the engine on the store of the application. `engine/src/remote.rs` has the tokens.

import type { Coder } from '../codec.js';
import type { Host } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import { reasonOf } from '../error.js';
import { type PlainRemoteMap, isPlain } from './plain-store.js';
import { type Evaluation, type Operation, StagedEntries } from './staged-entries.js';

/**
 * The store of a {@link HamokRemoteMap}, such as a hash in Redis. All nodes must reach the same one.
 *
 * Beside the entries, it keeps one string, the *token*. A leader repeats a change if a response is lost
 * or takes 10 seconds, or if it is new. The token names the last change, so that none takes effect twice.
 *
 * The store may limit the size of a `commit`. If one throws, the next one has half as many calls. The token
 * of a single call needs up to 100 characters, and two more for each byte of the values that it returns.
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
   * such a `commit`.
   */
  isFull?(error: unknown): boolean;
  /**
   * Returns `'rejected'` if the store would throw this error again for the same keys or values. The call
   * then fails with `StoreFailed`, once a `commit` without entries has recorded that. So does a change
   * for whose keys `getAll` keeps throwing while other reads work, unless this returns `'unavailable'`.
   * After any other error the call is repeated, and later changes wait.
   */
  classifyError?(error: unknown): 'rejected' | 'unavailable' | undefined;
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

type Action = [kind: Call['kind'], operations: Operation[], budget: number, reason?: string];

/** A call of the engine. */
interface Call {
  id: number;
  /** `fail` ends a change with `reason`, and has no operations. */
  kind: 'change' | 'read' | 'fail';
  operations: Operation[];
  budget: number;
  reason: string | undefined;
  /** Whether the read of its keys has failed before any write. */
  isUnreadable: boolean;
}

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
  /** The id of the last call that changes a plain store. */
  #lastChange = 0;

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

  /** If this fails, the engine repeats the call. */
  async perform(id: number, action: Value[]): Promise<void> {
    const [kind, operations, budget, reason] = action as Action;
    const call: Call = { id, kind, operations, budget, reason, isUnreadable: false };
    try {
      const result = isPlain<K, V>(this.#store)
        ? ['plain', await this.#performPlainly(this.#store, call)]
        : ['token', ...(await this.#performWithToken(this.#store, call))];
      this.#driver.command(['remote', id, ...result]);
    } catch (error) {
      const result = call.isUnreadable ? 'unreadable' : 'unavailable';
      this.#driver.command(['remote', id, result, reasonOf(error)]);
      // The engine divides a rejected batch, until one call gets the error.
      if (operations.length <= 1 || !this.#isRejected(error)) throw error;
    }
  }

  /** Executes only the first operation, so that at most one can run twice. Returns its answer. */
  async #performPlainly(store: PlainRemoteMap<K, V>, call: Call): Promise<Value> {
    const first = call.operations.slice(0, 1);
    if (call.kind === 'change') this.#driver.command(['remote', call.id, 'running']);
    if (call.kind !== 'read') this.#lastChange = call.id;
    const { answers, changes } = (await this.#prepare(call, first))(false);

    // It was given up or repeated during its read, and must not overwrite later changes.
    if (call.kind === 'change' && this.#lastChange !== call.id) return ['uncertain', 'abandoned'];

    try {
      if (changes.clear) await store.clear();
      if (changes.remove.length > 0) await store.removeAll(changes.remove.values());
      if (changes.set.length > 0) await store.setAll(new Map(changes.set));
      return answers[0];
    } catch (error) {
      const meaning = store.classifyError?.(error);
      const isRejected = meaning === 'rejected';
      const mayEnd = isRejected || (meaning !== 'unavailable' && changes.set.length > 0);
      if (!mayEnd) throw error;

      // If a part was written, the repetition ends with a gap.
      const again = (await this.#read(first, 0))(false);
      if (JSON.stringify(again.answers) !== JSON.stringify(answers)) throw error;
      return [isRejected ? 'failed' : 'uncertain', reasonOf(error)];
    }
  }

  /** Returns the token that the store contains afterwards, and the answer to a read. */
  async #performWithToken(store: RemoteMap<K, V>, call: Call): Promise<Value[]> {
    if (call.kind === 'read') {
      // The token is read first, so the entries are at least as recent.
      const token = (await store.token()) ?? undefined;
      const evaluate = await this.#prepare(call, call.operations);
      return [token, evaluate(false).answers[0]];
    }

    const isBatch = call.operations.length > 1;
    const guess = isBatch ? this.#ownToken : undefined;
    this.#ownToken = undefined;

    // The store refuses a change that expects a wrong token, so a guess does no harm.
    let token = guess && (await this.#change(store, call, guess));
    if (token === guess) {
      token = await this.#change(store, call, (await store.token()) ?? undefined);
    }

    if (isBatch) this.#ownToken = token;
    return [token];
  }

  /** Returns the new token, or `expectedToken` if the store is unchanged. */
  async #change(
    store: RemoteMap<K, V>,
    call: Call,
    expectedToken: string | undefined,
  ): Promise<string | undefined> {
    // Every change replaces the token. So if it is still the same, so are the entries that were read.
    const commit = async (token: Value, changes: Evaluation<K, V>['changes']) =>
      typeof token === 'string' && (await store.commit({ expectedToken, token, ...changes }))
        ? token
        : expectedToken;
    const commitAnswers = ({ answers, changes }: Evaluation<K, V>) =>
      commit(this.#driver.ask('nextToken', call.id, expectedToken, answers), changes);

    const token = this.#driver.ask('nextToken', call.id, expectedToken);
    if (token !== true) return commit(token, { clear: false, set: [], remove: [] });

    const evaluate = await this.#prepare(call, call.operations);
    const evaluation = evaluate(false);
    try {
      return await commitAnswers(evaluation);
    } catch (error) {
      // The new token keeps a late copy of the change from taking effect.
      if (evaluation.changes.set.length > 0 && store.isFull?.(error)) {
        return commitAnswers(evaluate(true));
      }

      // The token contains the message, for which a short column has no room.
      const commitBriefly = () => commitAnswers(failed('rejected'));
      if (call.kind === 'fail') return commitBriefly();
      if (call.operations.length > 1 || !this.#isRejected(error)) throw error;
      return commitAnswers(failed(reasonOf(error))).catch(commitBriefly);
    }
  }

  #isRejected(error: unknown): boolean {
    return this.#store.classifyError?.(error) === 'rejected';
  }

  /** Makes the first read of a call. A single operation fails if the store rejects its keys. */
  async #prepare(call: Call, operations: Operation[]): Promise<Evaluate<K, V>> {
    if (call.kind === 'fail') return () => failed(call.reason);
    try {
      return await this.#read(operations, call.budget);
    } catch (error) {
      if (operations.length === 1 && this.#isRejected(error)) return () => failed(reasonOf(error));
      call.isUnreadable = this.#store.classifyError?.(error) !== 'unavailable';
      throw error;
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

/** Returns the evaluation of one operation that fails, and changes nothing. */
function failed<K, V>(message: string | undefined): Evaluation<K, V> {
  return { answers: [['failed', message]], changes: { clear: false, set: [], remove: [] } };
}
