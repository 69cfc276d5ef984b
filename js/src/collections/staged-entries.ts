// Executes the operations of a remote map in memory, on entries that were read from its store.

import type { Coder } from '../codec.js';
import type { Value } from '../engine/values.js';
import { messageOf } from '../error.js';

/** An operation or a read, as `engine/src/remote.rs` describes it. */
export type Operation = [kind: string, keys?: Uint8Array[], values?: Uint8Array[]];

/** The answers to the first operations, and what they change together. */
export interface Evaluation<K, V> {
  answers: Value[];
  changes: { clear: boolean; set: [K, V][]; remove: K[] };
}

interface Entry<K> {
  key: K;
  value: Stored;
  /** Set if the codec rejects the stored value. The entry can only be deleted. */
  failure: Value | undefined;
  isStored: boolean;
  isWritten: boolean;
}

type Stored = Uint8Array | undefined;

/** An operation with the names of its entries, or the answer to one that cannot be decoded. */
type Decoded = { kind: string; names: string[]; values: Uint8Array[] } | { failure: Value };

/** A store cannot tell the size of values before it reads them, so their number is limited. */
const MAX_KEYS = 256;
const FLAGS = ['updateIf', 'removeIf', 'delete'];
const FULL = 'the store is full; remove entries, or give it more space';

/** The answer to a call that would fail each time. All later changes would wait for its repetitions. */
const failure = (error: unknown): Value => ['failed', messageOf(error)];

/** The first operations of a call, and the entries that they name. */
export class StagedEntries<K, V> {
  readonly #key: Coder<K>;
  readonly #value: Coder<V>;
  readonly #operations: Decoded[] = [];
  /** As they were read, by the name of the key. */
  readonly #entries = new Map<string, Entry<K>>();

  constructor(key: Coder<K>, value: Coder<V>, operations: Operation[]) {
    this.#key = key;
    this.#value = value;
    for (const operation of operations) {
      this.#operations.push(this.#decode(operation));
      if (this.#entries.size >= MAX_KEYS) break;
    }
  }

  /** Returns the keys to read, each once. */
  keys(): K[] {
    return Array.from(this.#entries.values(), (entry) => entry.key);
  }

  /** Takes the entries that the store has for {@link keys}. */
  load(found: Iterable<readonly [K, V]>): void {
    for (const [key, value] of found) {
      let entries: Iterable<Entry<K>> = this.#entries.values();
      try {
        const entry = this.#entries.get(this.#key.encode(key).join());
        if (!entry) continue;
        entries = [entry];
        entry.isStored = true;
        entry.value = new Uint8Array();
        entry.value = this.#value.encodeExisting(value);
      } catch (error) {
        // If the codec rejects the key, it may belong to any operation.
        for (const entry of entries) entry.failure = failure(error);
      }
    }
  }

  /**
   * Executes operations until the values that they return reach `budget` bytes. In a full store, those
   * fail that would set an entry.
   */
  evaluate(budget: number, isFull: boolean): Evaluation<K, V> {
    const entries = new Map(this.#entries);
    const answers: Value[] = [];
    let bytes = 0;

    for (const operation of this.#operations) {
      if ('failure' in operation) {
        answers.push(operation.failure);
        continue;
      }

      const { kind, names, values } = operation;
      const unreadable = names.map((name) => entries.get(name)!.failure).find(Boolean);
      if (unreadable && kind !== 'delete') {
        answers.push(unreadable);
        continue;
      }

      const written = new Map<string, Entry<K>>();
      const results = names.map((name, i) => {
        const entry = written.get(name) ?? entries.get(name)!;
        const isExpected = (stored: Uint8Array) => this.#value.hasValue(stored, values.at(-1)!);
        const [result, value] = apply(kind, entry.value, values[i], isExpected);
        if (value !== entry.value) {
          const { key, isStored } = entry;
          written.set(name, { key, value, failure: undefined, isStored, isWritten: true });
        }
        if (result instanceof Uint8Array) bytes += result.length;
        return result;
      });

      if (isFull && [...written.values()].some((entry) => entry.value)) {
        answers.push(['failed', FULL]);
      } else {
        for (const [name, entry] of written) entries.set(name, entry);
        answers.push([FLAGS.includes(kind) ? 'flags' : 'values', results]);
      }
      if (bytes >= budget) break;
    }

    return { answers, changes: this.#changes(entries.values()) };
  }

  #changes(entries: Iterable<Entry<K>>): Evaluation<K, V>['changes'] {
    const set: [K, V][] = [];
    const remove: K[] = [];
    for (const { key, value, isStored, isWritten } of entries) {
      if (!isWritten) continue;
      if (value) set.push([key, this.#value.decode(value)]);
      else if (isStored) remove.push(key);
    }
    return { clear: false, set, remove };
  }

  #decode([kind, keys = [], values = []]: Operation): Decoded {
    try {
      if (kind === 'unsupported') throw new Error('this node does not know the operation');
      values.forEach(this.#value.decode);
      const names = keys.map(this.#key.decode).map((key) => {
        const name = this.#key.encode(key).join();
        this.#entries.set(name, {
          key,
          value: undefined,
          failure: undefined,
          isStored: false,
          isWritten: false,
        });
        return name;
      });
      return { kind, names, values };
    } catch (error) {
      return { failure: failure(error) };
    }
  }
}

/** Returns the answer for one key, and its next value. */
function apply(
  kind: string,
  current: Stored,
  value: Stored,
  isExpected: (stored: Uint8Array) => boolean,
): [Value, Stored] {
  switch (kind) {
    case 'set':
      return [current, value];
    case 'insert':
      return [current, current ?? value];
    case 'updateIf':
      return current && isExpected(current) ? [true, value] : [false, current];
    case 'removeIf':
      return current && isExpected(current) ? [true, undefined] : [false, current];
    case 'remove':
      return [current, undefined];
    case 'delete':
      return [!!current, undefined];
    default:
      return [current, current];
  }
}
