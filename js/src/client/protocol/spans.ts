// Consecutive keys: a prefix, a range or one key. `src/commands/span.rs` has the same rules.

import type { Key } from './keys.js';

/** The keys from `start` up to, but without, `end`. */
export interface Span {
  readonly start: Key;
  readonly end: Key;
}

/** The place before or after all keys that begin with some bytes. */
export interface Boundary {
  readonly side: 'Before' | 'After';
  readonly prefix: Key;
}

/** The boundaries of a range. `start` is the lower one, also if the range is reversed. */
export interface Boundaries {
  readonly start: Boundary;
  readonly end: Boundary;
}

/** It is no byte, so it sorts after all keys. */
export const NO_END: Key = '\u0100';
export const WHOLE: Span = { start: '', end: NO_END };

export function spanOfKey(key: Key): Span {
  return { start: key, end: `${key}\0` };
}

export function spanOfPrefix(prefix: Key): Span {
  return { start: prefix, end: firstAfter(prefix) };
}

/** Returns the keys of a range, without their first `skipped` bytes, which all of them share. */
export function spanOfRange(range: Boundaries, skipped = 0): Span {
  const firstKey = ({ side, prefix }: Boundary): Key =>
    side === 'Before' ? prefix.slice(skipped) : firstAfter(prefix.slice(skipped));

  const start = firstKey(range.start);
  return start === NO_END ? { start: '', end: '' } : { start, end: firstKey(range.end) };
}

export function contains({ start, end }: Span, key: Key): boolean {
  return start <= key && key < end;
}

/** Returns the first key after all keys with this prefix. */
export function firstAfter(prefix: Key): Key {
  for (let at = prefix.length - 1; at >= 0; at--) {
    const byte = prefix.charCodeAt(at);
    if (byte < 0xff) return prefix.slice(0, at) + String.fromCharCode(byte + 1);
  }
  return NO_END;
}
