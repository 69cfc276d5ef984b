// The objects that a node has for its collections.

import { requireFunction, requireObject } from './collections/arguments.js';
import type { Collection } from './collections/collection.js';
import type { Host, Receiver } from './engine/driver.js';
import { HamokError } from './error.js';

/** Any collection, as in {@link Hamok.storages}. */
export type HamokCollection = Pick<Collection<object>, 'id' | 'closed' | 'close' | 'drop'>;

/** Receives whether the node already had the object. */
export type OnExists = (exists: boolean) => void;

/** @internal */
type Kind<T> = new (driver: Host, config: never) => T;

/** @internal */
export class Registry {
  readonly #driver: Host;
  /** The driver forgets the receiver of a collection when that is closed. */
  readonly #collections = new WeakMap<Receiver, HamokCollection>();

  constructor(driver: Host) {
    this.#driver = driver;
  }

  all(): Map<string, HamokCollection> {
    return new Map(Array.from(this.#driver.receivers.keys(), (id) => [id, this.#get(id)!]));
  }

  create<T extends HamokCollection>(kind: Kind<T>, config: object): T {
    this.#driver.requireOpen();
    const collection = new kind(this.#driver, requireObject('config', config) as never);
    this.#collections.set(this.#driver.receivers.get(collection.id)!, collection);
    return collection;
  }

  getOrCreate<T extends HamokCollection, Config extends object>(
    kind: Kind<T>,
    config: Config,
    idOption: keyof Config,
    callback: OnExists = () => {},
  ): T {
    this.#driver.requireOpen();
    requireFunction('callback', callback);
    const found = this.#get(requireObject('config', config)[idOption] as string);
    if (found && found.constructor !== kind) {
      const message = `this node has "${found.id}" as a ${found.constructor.name}, not as a ${kind.name}`;
      throw new HamokError('WrongKind', message);
    }
    const collection = (found as T | undefined) ?? this.create(kind, config);
    callback(found !== undefined);
    return collection;
  }

  #get(id: string): HamokCollection | undefined {
    const receiver = this.#driver.receivers.get(id);
    return receiver && this.#collections.get(receiver);
  }
}
