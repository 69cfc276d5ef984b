// Finds the values that a request expects of keys that the client does not follow.

import { isBytes } from '../../bytes.js';
import type { ExpectedValue } from '../../engine/driver.js';
import type { Comparison } from '../machine/comparisons.js';
import type { Wire } from '../protocol/wire.js';
import { keyBytes, kindOf } from './typed.js';

export class Comparisons {
  /** A program can keep a condition, and use it in any number of transactions. */
  readonly #byExpected = new WeakMap<Uint8Array, Comparison>();

  add({ kind, name, key, bytes, matches }: ExpectedValue): void {
    const query = [...kindOf(kind), name, ['Get', [keyBytes(key)]]] as const;
    this.#byExpected.set(bytes, { query, expected: bytes, matches });
  }

  /** Adds those whose bytes occur in the value to `found`, and returns that. */
  findIn(value: Wire, found: Comparison[] = []): Comparison[] {
    if (Array.isArray(value)) {
      for (const element of value) this.findIn(element, found);
    } else if (isBytes(value)) {
      const comparison = this.#byExpected.get(value);
      if (comparison) found.push(comparison);
    }
    return found;
  }
}
