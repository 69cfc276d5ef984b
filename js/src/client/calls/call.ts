// A call or a local read, as the class of a collection makes it.

import type { Value } from '../../engine/values.js';

export interface CollectionCall {
  /** That of the collection. Additions to a map have the kind `counters`, and its ranges `range`. */
  readonly kind: string;
  readonly name: string;
  readonly method: string;
  readonly args: Arguments;
}

/** Names the parts of the list that a member would pass to its engine. */
export function collectionCall(list: Value): CollectionCall {
  const args = new Arguments(list as readonly Value[]);
  const kind = args.text();
  const name = args.text();
  const method = args.text();
  return { kind, name, method, args };
}

/** Each method takes the next argument. The collection has checked their types. */
export class Arguments {
  readonly #values: readonly Value[];
  #position = 0;

  constructor(values: readonly Value[]) {
    this.#values = values;
  }

  next<T extends Value>(): T {
    const value = this.#values[this.#position];
    this.#position += 1;
    return value as T;
  }

  optional<T extends Value>(): T | undefined {
    return this.next();
  }

  bytes(): Uint8Array {
    return this.next();
  }

  text(): string {
    return this.next();
  }

  number(): number {
    return this.next();
  }

  flag(): boolean {
    return this.next();
  }

  list<T extends Value>(): readonly T[] {
    return this.next();
  }
}
