// Performs the calls of the engine on the store of the application. `engine/src/remote.rs` has the tokens.

import { compareBytes } from '../bytes.js';
import type { Coder } from '../codec.js';
import type { Host } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import { messageOf } from '../error.js';

/**
 * The store of a {@link HamokRemoteMap}, such as a hash in Redis. All nodes must reach the same one.
 *
 * Beside the entries, it keeps one string, the *token*. A leader repeats a change if a response is lost
 * or if it is new. The token names the last change, so that none takes effect twice.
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
   * Returns whether `commit` has thrown this error because the store is full. A call that sets entries
   * then fails, once a `commit` of only a token has succeeded. After any other error it is repeated,
   * and later changes wait.
   */
  isFull?(error: unknown): boolean;
}

/** What {@link RemoteMap.commit} stores. No key appears twice. */
export interface RemoteChange<K, V> {
  expectedToken: string | undefined;
  token: string;
  /** Whether to remove all entries. The token remains. */
  clear: boolean;
  set: [K, V][];
  remove: K[];
}

type Action = [kind: string, keys?: Uint8Array[], values?: Uint8Array[]];
type Changes<K, V> = Pick<RemoteChange<K, V>, 'clear' | 'set' | 'remove'>;

/** @internal */
export class RemoteStore<K, V> {
  readonly #driver: Host;
  readonly #store: RemoteMap<K, V>;
  readonly #key: Coder<K>;
  readonly #value: Coder<V>;

  constructor(driver: Host, store: RemoteMap<K, V>, key: Coder<K>, value: Coder<V>) {
    this.#driver = driver;
    this.#store = store;
    this.#key = key;
    this.#value = value;
  }

  /** If this fails, the call counts as unanswered, and the engine repeats it. */
  async perform(id: number, action: Value[]): Promise<void> {
    try {
      // The token is read first, so the entries are at least as recent.
      const token = (await this.#store.token()) ?? undefined;
      const isRead = action[0] === 'get' || action[0] === 'size';
      const result = isRead
        ? [token, (await this.#evaluate(action as Action))[0]]
        : [await this.#execute(id, token, action as Action)];
      this.#driver.command(['remote', id, true, ...result]);
    } catch (error) {
      this.#driver.command(['remote', id, false]);
      throw error;
    }
  }

  /** Returns the token that the store contains afterwards. */
  async #execute(id: number, expectedToken: string | undefined, action: Action) {
    let token = this.#driver.ask('nextToken', id, expectedToken);
    let changes: Changes<K, V> = { clear: false, set: [], remove: [] };
    if (token === true) {
      let answer;
      [answer, changes] = await this.#evaluate(action);
      token = this.#driver.ask('nextToken', id, expectedToken, answer);
    }
    // Every change replaces the token. So if it is still the same, so are the entries that were read.
    const commit = async (token: Value, changes: Changes<K, V>) =>
      typeof token === 'string' && (await this.#store.commit({ expectedToken, token, ...changes }))
        ? token
        : expectedToken;
    return commit(token, changes).catch((error: unknown) => {
      if (changes.set.length === 0 || !this.#store.isFull?.(error)) throw error;
      // The new token keeps a late copy of the change from taking effect.
      const failed = this.#driver.ask('nextToken', id, expectedToken, ['failed', FULL]);
      return commit(failed, { clear: false, set: [], remove: [] });
    });
  }

  /** Returns the answer to a call, and its changes. */
  async #evaluate([kind, keys = [], values = []]: Action): Promise<[Value, Changes<K, V>]> {
    const changes: Changes<K, V> = { clear: kind === 'clear', set: [], remove: [] };
    if (kind === 'adopt') return [['nothing'], changes];
    if (kind === 'clear' || kind === 'size') return [['count', await this.#store.size()], changes];
    let decoded;
    try {
      if (kind === 'unsupported') throw new Error('this node does not know the operation');
      decoded = keys.map(this.#key.decode);
      values.forEach(this.#value.decode);
    } catch (error) {
      return [failure(error), changes];
    }
    const entries = [...(await this.#store.getAll(decoded))];
    const found = new Map<string, Stored>();
    try {
      for (const [key, value] of entries) {
        // So a value that the codec rejects can still be deleted.
        const encoded = kind === 'delete' ? new Uint8Array() : this.#value.encode(value);
        found.set(this.#key.encode(key).join(), encoded);
      }
    } catch (error) {
      return [failure(error), changes];
    }
    const written = new Map<string, [K, Uint8Array | undefined]>();
    const answers = decoded.map((key, i) => {
      const name = this.#key.encode(key).join();
      const current = written.has(name) ? written.get(name)![1] : found.get(name);
      const [answer, next] = apply(kind, current, values[i], values.at(-1));
      if (next !== current) written.set(name, [key, next]);
      return answer;
    });
    for (const [key, value] of written.values()) {
      if (value) changes.set.push([key, this.#value.decode(value)]);
      else changes.remove.push(key);
    }
    return [[FLAGS.includes(kind) ? 'flags' : 'values', answers], changes];
  }
}

/** The answer to a call that would fail each time. All later changes would wait for its repetitions. */
const failure = (error: unknown): Value => ['failed', messageOf(error)];

const FULL = 'the store is full; remove entries, or give it more space';

const FLAGS = ['updateIf', 'removeIf', 'delete'];

type Stored = Uint8Array | undefined;

/** Returns the answer for one key, and its next value. */
function apply(kind: string, current: Stored, value: Stored, expected: Stored): [Value, Stored] {
  const matches = !!current && !!expected && compareBytes(current, expected) === 0;
  switch (kind) {
    case 'set':
      return [current, value];
    case 'insert':
      return [current, current ?? value];
    case 'updateIf':
      return [matches, matches ? value : current];
    case 'removeIf':
      return [matches, matches ? undefined : current];
    case 'remove':
      return [current, undefined];
    case 'delete':
      return [!!current, undefined];
    default:
      return [current, current];
  }
}
