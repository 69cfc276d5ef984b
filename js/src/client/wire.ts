// The values in frames. `src/protocol/cbor.rs` has the rules: a struct is an array of its fields, and a variant
// is an array of its name and its fields. The functions that read a value throw if it has another type.

import { isBytes } from '../bytes.js';
import { HamokError } from '../error.js';

/** A value that is sent. A function `toJSON` returns a value that is only known at that moment. */
export type Wire =
  null | boolean | number | bigint | string | Uint8Array | { toJSON(): Wire } | readonly Wire[];

export type Variant = [name: string, ...fields: unknown[]];

/** The name of the variant `Outcome`, followed by its answer or its reason. */
export type Outcome = [kind: string, ...Variant];

export function check(isValid: unknown): asserts isValid {
  if (!isValid) throw new TypeError('unexpected value');
}

export const list = (value: unknown): unknown[] => (check(Array.isArray(value)), value as []);
export const bytes = (value: unknown): Uint8Array => (check(isBytes(value)), value as Uint8Array);
export const text = (value: unknown): string => (check(typeof value === 'string'), value as string);
export const flag = (value: unknown): boolean => (check(value === !!value), !!value);
export const variant = (value: unknown): Variant => (text(list(value)[0]), value as Variant);

/** Reads a number that may need all of its 64 bits, in decimal. */
export function id(value: unknown): string {
  check((Number.isInteger(value) || typeof value === 'bigint') && (value as number) >= 0);
  return `${value}`;
}

export const integer = (value: unknown): number => +id(value);

export function pair(value: unknown): [Uint8Array, Uint8Array] {
  const [first, second] = list(value);
  return [bytes(first), bytes(second)];
}

export function optional<T>(value: unknown, read: (value: unknown) => T): T | undefined {
  return value === null ? undefined : read(value);
}

/** Returns a string with one character for each byte. Such strings sort like their bytes. */
export const keyOf = (key: Uint8Array): string =>
  key.reduce((start, byte) => start + String.fromCharCode(byte), '');

export const bytesOf = (key: string): Uint8Array => Uint8Array.from(key, (it) => it.charCodeAt(0));

/** Returns the words of a variant: `not-empty` for `NotEmpty`. */
export const wordsOf = (name: string, separator: string): string =>
  name.replace(/\B[A-Z]/g, `${separator}$&`).toLowerCase();

/** Returns a text such as `too large (20, 16)`. It also serves the reasons that later servers add. */
export function describe([name, ...fields]: Variant): string {
  const shown = fields.flat(3).filter((it) => typeof it !== 'object');
  return wordsOf(name, ' ') + (shown.length > 0 ? ` (${shown.join(', ')})` : '');
}

export function failureOf([kind, ...reason]: Outcome): HamokError {
  const outcome = kind === 'Unknown' ? 'unknown' : 'not-executed';
  const start = kind === 'Unknown' ? 'outcome unknown' : wordsOf(kind, ' ');
  return new HamokError(reason[0], `${start}: ${describe(reason)}`, outcome);
}
