import { Coder, type HamokCodec } from '../codec.js';
import type { Host } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import { HamokError, isHamokError, requireInteger } from '../error.js';
import { executed, run } from '../run.js';
import { traceAll, traceMethods } from '../traces.js';
import type { Call } from '../transaction.js';
import { importOf, optionalSignal, optionsOf, requireFunction } from './arguments.js';
import { type BulkConfig, Collection, type CollectionConfig } from './collection.js';
import { type ReadConfig, limitsOf, nothing, same } from './collection.js';
import type { ValueSource } from './consumers.js';
import { aborted } from './waiting.js';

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
      'nextValue',
      'consume',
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
  readonly #source: ValueSource = {
    mayBeLimited: () => this.driver.connection?.mayBeLimited ?? false,
    available: () => this.#available(),
    pop: () => this.#retry('pop'),
    aborted,
  };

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

  /**
   * Waits until the queue has a value, and pops it. It has no time limit; use `AbortSignal.timeout` to set one.
   *
   * The waits of a process get values in their order. Waiting writes nothing to the log, and a value costs at most one
   * pop in each process that waits. After an error with an unknown outcome, one value may be lost.
   *
   * If the signal is aborted while a pop is under way, the outcome of the error is `unknown`. The value then goes to the
   * next wait of this process, even after `close`. It is never pushed back, so **it is lost if no wait follows**, or if
   * the user of a client changes first. `Promise.race` does not end a wait.
   *
   * Closing the node delivers the pops that are under way while the group responds, but does not wait until their values
   * are handled. The other waits fail with `Closed`. {@link consume} loses no value at an abort or at `close`.
   *
   * A client follows the queue once it finds it empty, until this object is closed. A limited client therefore needs
   * the rights to `read` and to `pop`.
   */
  async nextValue(options: { signal?: AbortSignal | undefined } = {}): Promise<T> {
    const signal = this.#beginWait(options);
    return this.#decodePopped(await this.driver.consumers.next(this.id, this.#source, signal));
  }

  /**
   * Pops values and handles them, one after the other. For more at the same time, call this method several times.
   *
   * It waits like {@link nextValue}, and resolves when the signal is aborted, or the node or this object is closed. After
   * an abort, it first handles the value of a pop that is under way. Closing the node waits up to five seconds for
   * `handle`, which can still make calls, except those that take a lock or pop.
   *
   * It rejects with the first error of `handle` or of the wait. The value is not pushed back.
   *
   * @example
   * await bills.consume((bill) => booked.set(bill.id, bill), { signal });
   */
  async consume(
    handle: (value: T) => unknown,
    options: { signal?: AbortSignal | undefined } = {},
  ): Promise<void> {
    requireFunction('handle', handle);
    const signal = this.#beginWait(options);

    let isHandling = false;
    try {
      await this.driver.consumers.consume(this.id, this.#source, signal, async (value) => {
        isHandling = true;
        await handle(this.#decodePopped(value));
        isHandling = false;
        this.#beginWait(options);
      });
    } catch (error) {
      const isIdle =
        !isHandling && isHamokError(error, 'Closed') && error.outcome === 'not-executed';
      if (!isIdle) throw error;
    }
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

  /** Also ends the waits of {@link nextValue} for which no pop is under way. */
  override close(): void {
    if (this.closed) return;

    const error = new HamokError('Closed', `the collection "${this.id}" is closed`);
    this.driver.consumers.lines.get(this.id)?.endIdleWaits(error);
    this.driver.followQueue?.(this.id, false).catch(nothing);
    super.close();
  }

  /** @internal */
  protected decodeEvent(_: string, values: Value[]): unknown[] {
    return values.map(this.#value.decode);
  }

  /** Checks the options of a wait, and returns its signal. */
  #beginWait(options: { signal?: AbortSignal | undefined }): AbortSignal | undefined {
    const { signal } = optionsOf('options', options, ['signal']);
    optionalSignal(signal);
    // A closed object must not become the source for the waits of another one.
    if (this.driver.receivers.has(this.id)) this.requireOpen();
    this.needChanges();
    return signal;
  }

  #decodePopped(value: Value): T {
    try {
      return this.#value.decode(value);
    } catch (error) {
      throw executed(error as HamokError, value);
    }
  }

  /** Returns how many pops may begin. If it is 0, the next change wakes the line. */
  async #available(): Promise<number> {
    const { driver } = this;
    for (;;) {
      driver.requireOpen();
      const size = this.#localSize();
      if (driver.isClosing) return 0;
      if (size === 0) driver.requireMember?.();
      if (size !== undefined) return size;

      // A client only follows an empty queue, since a backlog may exceed the limit of a follow.
      const stored = await this.#retry<number>('readSize');
      if (stored > 0) return stored;

      this.requireOpen();
      try {
        await driver.followQueue?.(this.id, true);
      } catch (error) {
        // The queue has filled meanwhile.
        if (!isHamokError(error, 'TooLarge')) throw error;
      }
    }
  }

  /** Returns nothing on a client that does not follow the queue. */
  #localSize(): number | undefined {
    try {
      // Unlike the size, this read fails for a collection of another kind.
      return this.local('peek') === undefined ? 0 : this.local('size');
    } catch (error) {
      if (isHamokError(error, 'NotFollowed')) return undefined;
      throw error;
    }
  }

  #retry<R>(method: string): Promise<R> {
    return run(this.driver, undefined, () => this.call(method, [], same<R>), {
      waitsForRate: true,
    });
  }
}
