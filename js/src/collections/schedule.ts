import { Coder, type HamokCodec } from '../codec.js';
import type { Host } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import { traceMethods } from '../traces.js';
import { Call, type Transaction, partsOf, prepareOf } from '../transaction.js';
import { requireToken } from './arguments.js';
import { Collection, type CollectionConfig, same } from './collection.js';
import { ownershipLost } from './owned.js';

/** The options of {@link Hamok.createSchedule}. */
export interface HamokScheduleConfig<K> extends CollectionConfig {
  /** The name of the schedule in the group. */
  scheduleId: string;
  /** By default {@link cbor.any}. */
  keyCodec?: HamokCodec<K> | undefined;
}

/** The events of a {@link HamokSchedule}. All nodes emit them in the same order. */
export interface HamokScheduleEvents<K> {
  executed: [key: K];
  /** A condition did not hold, or a call was refused. */
  failed: [key: K, failure: string];
}

/**
 * Transactions that the group executes later, even if the node that added them has ended.
 *
 * Each has a key. The methods replace the transaction of that key, and return whether there was one.
 */
export class HamokSchedule<K = string> extends Collection<HamokScheduleEvents<K>> {
  static {
    traceMethods(this, [
      'after',
      'every',
      'whenProcessEnds',
      'whenLeaseEnds',
      'cancel',
      'has',
      'keys',
    ]);
  }

  readonly #key: Coder<K>;

  /** @internal */
  constructor(driver: Host, config: HamokScheduleConfig<K>) {
    super(driver, 'schedule', config);
    this.#key = new Coder(config.keyCodec, `a key of "${this.id}"`, 'Key');
    this.register();
  }

  /** Executes the transaction once, after this time. */
  async after(key: K, timeInMs: number, transaction: Transaction): Promise<boolean> {
    return this.#set('after', key, [this.driver.ticks('timeInMs', timeInMs)], transaction);
  }

  /** Executes the transaction regularly. */
  async every(key: K, periodInMs: number, transaction: Transaction): Promise<boolean> {
    return this.#set('every', key, [this.driver.ticks('periodInMs', periodInMs)], transaction);
  }

  /**
   * Executes the transaction when this node closes, or has been silent for `lockTimeoutInMs`. After
   * such a silence, the schedule emits the error `OwnershipLost`.
   */
  whenProcessEnds(key: K, transaction: Transaction): Promise<boolean> {
    return this.#set('whenProcessEnds', key, [], transaction);
  }

  /** Executes the transaction when a [lease]{@link HamokLeases} ends. */
  async whenLeaseEnds(key: K, lease: string, transaction: Transaction): Promise<boolean> {
    return this.#set('whenLeaseEnds', key, [requireToken('lease', lease)], transaction);
  }

  /** Removes the transaction of a key. */
  cancel(key: K): Promise<boolean> {
    return this.run(() => this.#change('cancel', this.#key.encode(key), []));
  }

  /** Returns whether the key has a transaction on this node. */
  has(key: K): boolean {
    return this.local('has', this.#key.encode(key));
  }

  /** Returns the keys that this node has now. O(n). */
  keys(): IterableIterator<K> {
    return this.decodeItems(this.local<Value[]>('keys'), this.#key.decode).values();
  }

  /** @internal */
  protected decodeEvent(_: string, [key, ...rest]: Value[]): unknown[] {
    return [this.#key.decode(key), ...rest];
  }

  /** @internal */
  protected override onLost(keys: Uint8Array[]): void {
    const loss = `executed what it had set with whenProcessEnds in ${this.description}`;
    this.report('error', ownershipLost(loss, this.#key, keys));
  }

  #set(method: string, key: K, when: Value[], transaction: Transaction): Promise<boolean> {
    return this.run(() => {
      const args = [...when, ...partsOf(transaction)];
      const { request, decode } = this.#change(method, this.#key.encode(key), args);
      return new Call(request, decode, prepareOf(transaction.conditions, transaction.calls));
    });
  }

  #change(method: string, key: Uint8Array, args: Value[]): Call<boolean> {
    return this.call(method, [key, ...args], same<boolean>);
  }
}
