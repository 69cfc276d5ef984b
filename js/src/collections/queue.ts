import { Coder, type HamokCodec } from '../codec.js';
import type { Host } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import { requireInteger } from '../error.js';
import { traceAll, traceMethods } from '../traces.js';
import type { Call } from '../transaction.js';
import { importOf, requireFunction } from './arguments.js';
import { type BulkConfig, Collection, type CollectionConfig } from './collection.js';
import { type ReadConfig, limitsOf, nothing, same } from './collection.js';

/** The options of {@link Hamok.createQueue}. */
export interface HamokQueueConfig<T> extends CollectionConfig, BulkConfig, ReadConfig {
  /** The name of the queue in the group. */
  queueId: string;
  /** By default {@link cbor.any}. */
  codec?: HamokCodec<T> | undefined;
  /** Has no effect: the number of pushes is not limited. */
  lengthOfBytesQueueKeys?: number | undefined;
}

/** The events of a {@link HamokQueue}. All nodes emit them in the same order. */
export interface HamokQueueEvents<T> {
  add: [value: T];
  remove: [value: T];
  /** The last value was removed. */
  empty: [];
  /** A value was added to the empty queue. */
  'not-empty': [];
  clear: [];
}

/** The changes of a queue for [transactions]{@link Hamok.transaction}. */
export interface QueueCalls<T> {
  push(...values: T[]): Call<void>;
  pop(): Call<T | undefined>;
  clear(): Call<void>;
}

/**
 * A queue in which the first value in is the first one out. Each value is returned by one `pop`, and
 * is lost if that process then fails. {@link HamokJobs} returns it to the queue instead.
 */
export class HamokQueue<T> extends Collection<HamokQueueEvents<T>> {
  static {
    traceMethods(this, [
      'size',
      'push',
      'pop',
      'popMany',
      'clear',
      'peek',
      'readFront',
      'readSize',
      'export',
      'import',
    ]);
  }

  /** Changes for a [transaction]{@link Hamok.transaction}. */
  readonly calls: QueueCalls<T> = traceAll<QueueCalls<T>>(this, 'calls', {
    push: (...values) => this.call('push', [values.map(this.#value.encode)], nothing),
    pop: () => this.call('pop', [], this.#value.decodeOptional),
    clear: () => this.call('clear', [], nothing),
  });
  readonly #value: Coder<T>;
  readonly #limit: number;

  /** @internal */
  constructor(driver: Host, config: HamokQueueConfig<T>) {
    super(driver, 'queue', config);
    this.#value = new Coder(config.codec, `a value of "${this.id}"`);
    this.#limit = limitsOf(config).values;
    this.register();
  }

  /** The number of values on this node. */
  get size(): number {
    return this.local('size');
  }

  /** Whether this node has no values. */
  get empty(): boolean {
    return this.size === 0;
  }

  /** Adds values at the end. */
  async push(...values: T[]): Promise<void> {
    const items = values.map((value) => [this.#value.encode(value)]);
    await this.runParts(items, this.#limit, (part) => this.call('push', [part], nothing));
  }

  /** Removes the first value and returns it, or `undefined` if the queue is empty. */
  pop(): Promise<T | undefined> {
    return this.run(this.calls.pop);
  }

  /** Removes up to `count` values and returns them. `count` is at most 1,024. */
  popMany(count: number): Promise<T[]> {
    const decode = (values: Value[]) => values.map(this.#value.decode);
    return this.run(() => this.call('popMany', [requireInteger('count', count, 0, 1024)], decode));
  }

  /** Removes all values. */
  clear(): Promise<void> {
    return this.run(this.calls.clear);
  }

  /** Returns the first value on this node. */
  peek(): T | undefined {
    return this.#value.decodeOptional(this.local('peek'));
  }

  /** Reads the first value linearizably. */
  readFront(): Promise<T | undefined> {
    return this.run(() => this.call('readFront', [], this.#value.decodeOptional));
  }

  /** Reads the number of values linearizably. */
  readSize(): Promise<number> {
    return this.run(() => this.call('readSize', [], same<number>));
  }

  /** Returns the values that this node has now. O(n). */
  [Symbol.iterator](): IterableIterator<T> {
    return this.decodeItems(this.local<Value[]>('values'), this.#value.decode).values();
  }

  /** Calls the function for each value that this node has now, as `Array` does. O(n). */
  forEach(callback: (value: T, index: number, queue: this) => void, thisArg?: unknown): void {
    requireFunction('callback', callback);
    [...this].forEach((value, index) => callback.call(thisArg, value, index, this));
  }

  /** Returns the values on this node, in the format of `Export` in Rust. */
  export(): Uint8Array {
    return this.local('export');
  }

  /** Replaces the values on all nodes. With `eventing`, they emit an event for each. */
  import(data: Uint8Array, eventing = false): Promise<void> {
    return this.run(() => this.call('import', importOf(data, eventing), nothing));
  }

  /** @internal */
  protected decodeEvent(_: string, values: Value[]): unknown[] {
    return values.map(this.#value.decode);
  }
}
