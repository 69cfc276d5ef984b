import { Coder, type HamokCodec } from '../codec.js';
import type { Host } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import { traceMethods } from '../traces.js';
import { requireFunction, requireToken } from './arguments.js';
import { Collection, type CollectionConfig, type ReadConfig, same } from './collection.js';

/** The options of {@link Hamok.createLeases}. */
export interface HamokLeasesConfig<T> extends CollectionConfig, ReadConfig {
  /** The name of the collection in the group. */
  leasesId: string;
  /** By default {@link cbor.any}. */
  codec?: HamokCodec<T> | undefined;
}

/** The events of {@link HamokLeases}. All nodes emit them in the same order. */
export interface HamokLeasesEvents<T> {
  opened: [lease: string, value: T];
  ended: [lease: string, value: T];
}

/**
 * Represents clients that are no members, such as players. A lease ends unless it is renewed, and the
 * map entries that were written with it end, too.
 */
export class HamokLeases<T> extends Collection<HamokLeasesEvents<T>> {
  static {
    traceMethods(this, ['open', 'renew', 'end', 'get']);
  }

  readonly #value: Coder<T>;

  /** @internal */
  constructor(driver: Host, config: HamokLeasesConfig<T>) {
    super(driver, 'leases', config);
    this.#value = new Coder(config.codec, `a value of "${this.id}"`);
    this.register();
  }

  /**
   * Opens a lease and returns its id. It ends when it was not renewed for this time, and at least for
   * two election timeouts. Renew it at least three times in that time.
   */
  open(value: T, timeInMs: number): Promise<string> {
    const args = () => [this.#value.encode(value), this.driver.ticks('timeInMs', timeInMs)];
    return this.run(() => this.call('open', args(), same<string>));
  }

  /** Renews a lease through any node, without a write. Returns whether it is open. */
  renew(lease: string): Promise<boolean> {
    return this.run(() => this.call('renew', [requireToken('lease', lease)], same<boolean>));
  }

  /** Ends a lease. Returns whether it was open. */
  end(lease: string): Promise<boolean> {
    return this.run(() => this.call('end', [requireToken('lease', lease)], same<boolean>));
  }

  /** Returns the value of a lease that is open on this node. */
  get(lease: string): T | undefined {
    return this.#value.decodeOptional(this.local('get', requireToken('lease', lease)));
  }

  /** Returns the ids and values of the leases that are open on this node. O(n). */
  [Symbol.iterator](): IterableIterator<[string, T]> {
    const decode = ([lease, value]: [string, Value]): [string, T] => [
      lease,
      this.#value.decode(value),
    ];
    return this.decodeItems(this.local<[string, Value][]>('entries'), decode).values();
  }

  /** Calls the function for each lease that is open on this node. O(n). */
  forEach(callback: (value: T, lease: string, leases: this) => void, thisArg?: unknown): void {
    requireFunction('callback', callback);
    for (const [lease, value] of this) callback.call(thisArg, value, lease, this);
  }

  /** @internal */
  protected decodeEvent(_: string, [lease, value]: Value[]): unknown[] {
    return [lease, this.#value.decode(value)];
  }
}
