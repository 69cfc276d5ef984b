// Lets a read of several items leave out those that it cannot decode, and reuse those that it has decoded.

import { HamokError, isHamokError } from '../error.js';

export type OnUndecodable = (error: HamokError) => void;

/** The results of earlier reads of one collection, by the identity of the encoded items. */
export type DecodedItems = WeakMap<object, unknown>;

/** How a store reads. */
export interface Decoding {
  /** For the collections that have no handler. */
  readonly onUndecodable: OnUndecodable;
  readonly decoded?: DecodedItems | undefined;
}

/** Is set while `withDecoding` runs. A store cannot pass it through the function of the application. */
let current: Decoding | undefined;

/** Calls `read`, whose local reads then use these settings. */
export function withDecoding<T>(decoding: Decoding, read: () => T): T {
  const outer = current;
  current = decoding;
  try {
    return read();
  } finally {
    current = outer;
  }
}

/** Decodes the items of a read. Without a handler, it throws for the first one that it cannot decode. */
export function decodeItems<Item, T>(
  collection: string,
  items: readonly Item[],
  decode: (item: Item) => T,
  handler: OnUndecodable | undefined,
): T[] {
  const onUndecodable = handler ?? current?.onUndecodable;
  const decoded = current?.decoded;

  const decodeOrSkip = (item: Item): T | typeof SKIPPED => {
    try {
      return decode(item);
    } catch (error) {
      if (!onUndecodable || !isHamokError(error, 'Undecodable')) throw error;

      const { code, message, outcome, cause, result } = error;
      onUndecodable(new HamokError(code, message, outcome, { cause, result, collection }));
      return SKIPPED;
    }
  };

  const results: T[] = [];
  for (const item of items) {
    const result = decoded
      ? cached(decoded, item as Item & object, decodeOrSkip)
      : decodeOrSkip(item);
    if (result !== SKIPPED) results.push(result as T);
  }
  return results;
}

/** Returns the value of a key, and computes it if it is missing. */
export function cached<K extends object, V>(
  cache: WeakMap<object, V>,
  key: K,
  compute: (key: K) => V,
): V {
  const found = cache.get(key);
  if (found !== undefined) return found;

  const value = compute(key);
  cache.set(key, value);
  return value;
}

const SKIPPED = Symbol();
