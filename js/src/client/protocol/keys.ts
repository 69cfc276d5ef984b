// Keys and names as strings. A `Map` compares strings by their contents, but arrays by their identity.

import { asBytes } from './wire.js';

/** A key or a prefix, with one character for each byte. Such strings sort like their bytes. */
export type Key = string;

/** The prefix of a whole collection. */
export const ALL_KEYS: Key = '';

export function keyOf(bytes: Uint8Array): Key {
  let key = '';
  for (const byte of bytes) key += String.fromCharCode(byte);
  return key;
}

export function asKey(value: unknown): Key {
  return keyOf(asBytes(value));
}

export function bytesOf(key: Key): Uint8Array {
  return Uint8Array.from(key, (character) => character.charCodeAt(0));
}

/** Returns how many of the sorted keys are less than this one. */
export function countBelow(allKeys: readonly Key[], key: Key): number {
  let low = 0;
  let high = allKeys.length;
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (allKeys[middle]! < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns the name of a field or an event. It replaces invalid UTF-8, which any process may have written. */
export function nameOf(bytes: Uint8Array): string {
  return new TextDecoder().decode(bytes);
}
