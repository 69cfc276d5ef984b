// Lets a read of several items leave out those that it cannot decode.

import { HamokError, isHamokError } from '../error.js';

export type OnUndecodable = (error: HamokError) => void;

/** Is set while `skippingUndecodable` runs. A store cannot pass it through the function of the application. */
let fallback: OnUndecodable | undefined;

/** Calls `read`. Its local reads use this handler for the collections that have none. */
export function skippingUndecodable<T>(read: () => T, handler: OnUndecodable): T {
  const outer = fallback;
  fallback = handler;
  try {
    return read();
  } finally {
    fallback = outer;
  }
}

/** Decodes the items of a read. Without a handler, it throws for the first one that it cannot decode. */
export function decodeItems<Item, T>(
  collection: string,
  items: readonly Item[],
  decode: (item: Item) => T,
  handler: OnUndecodable | undefined,
): T[] {
  const onUndecodable = handler ?? fallback;

  const decoded: T[] = [];
  for (const item of items) {
    try {
      decoded.push(decode(item));
    } catch (error) {
      if (!onUndecodable || !isHamokError(error, 'Undecodable')) throw error;

      const { code, message, outcome, cause, result } = error;
      onUndecodable(new HamokError(code, message, outcome, { cause, result, collection }));
    }
  }
  return decoded;
}
