/** One key of a map, which a client can follow or watch without an index. */
export class MapKey<V> {
  /** @internal */
  readonly id: string;
  /** @internal */
  readonly bytes: Uint8Array;
  readonly #read: () => V | undefined;

  /** @internal */
  constructor(id: string, bytes: Uint8Array, read: () => V | undefined) {
    this.id = id;
    this.bytes = bytes;
    this.#read = read;
  }

  /** @internal See the tag of `EventEmitter`. */
  get [Symbol.toStringTag](): string {
    return 'MapKey';
  }

  /** @internal Is equal for the same key of the same map. */
  get identity(): string {
    return JSON.stringify([this.id, this.bytes]);
  }

  /** A copy of the value on this node. */
  get value(): V | undefined {
    return this.#read();
  }
}
