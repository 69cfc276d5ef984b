// The values in frames. `src/protocol/cbor.rs` has the rules: a struct is an array of its fields, and a variant
// is an array of its name and its fields.
//
// Values that are sent have that form, as in `docs/client_protocol.md`. Received values get named fields at
// once. The functions that read a value throw if it has another type.

import { isBytes } from '../../bytes.js';

/** A value that is sent. */
export type Wire =
  null | boolean | number | bigint | string | Uint8Array | Deferred | readonly Wire[];

/** A variant that is sent. */
export type WireVariant = readonly [name: string, ...fields: Wire[]];

/** A value that is computed whenever it is sent. The encoder calls `toJSON`. */
export interface Deferred {
  toJSON(): Wire;
}

/** A received variant, whose fields are not checked yet. */
export interface Variant {
  readonly name: string;
  readonly fields: readonly unknown[];
}

export interface KeyValue {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** A position in the log. It also names the session, lease, lock request or claim that was created there. */
export type Index = number;

/** A time in the units of the group. All other times of a client are milliseconds. */
export type Ticks = number;

export function deferred(compute: () => Wire): Deferred {
  return { toJSON: compute };
}

export function variant(name: string, ...fields: unknown[]): Variant {
  return { name, fields };
}

export function malformed(): TypeError {
  return new TypeError('unexpected value');
}

export function asList(value: unknown): unknown[] {
  if (!Array.isArray(value)) throw malformed();
  return value;
}

export function asBytes(value: unknown): Uint8Array {
  if (!isBytes(value)) throw malformed();
  return value;
}

export function asText(value: unknown): string {
  if (typeof value !== 'string') throw malformed();
  return value;
}

export function asFlag(value: unknown): boolean {
  if (typeof value !== 'boolean') throw malformed();
  return value;
}

export function asInteger(value: unknown): number {
  return Number(asUnsigned(value));
}

/** Reads a number that may need all of its 64 bits, in decimal. */
export function asId(value: unknown): string {
  return String(asUnsigned(value));
}

export function asVariant(value: unknown): Variant {
  const [name, ...fields] = asList(value);
  return { name: asText(name), fields };
}

export function asKeyValue(entry: unknown): KeyValue {
  const [key, value] = asList(entry);
  return { key: asBytes(key), value: asBytes(value) };
}

export function asOptional<T>(value: unknown, read: (value: unknown) => T): T | undefined {
  return value === null ? undefined : read(value);
}

/** Reads a field that may be missing. Older versions ignore it whatever it is, so another type is no error. */
export function asAdded<T>(value: unknown, read: (value: unknown) => T): T | undefined {
  try {
    return value === undefined ? undefined : read(value);
  } catch {
    return undefined;
  }
}

/** Returns a text such as `too large (20, 16)`. It also serves the reasons that later servers add. */
export function describe({ name, fields }: Variant): string {
  const words = name.replace(/\B[A-Z]/g, ' $&').toLowerCase();
  const shown = fields.flat(SHOWN_LEVELS).filter((field) => typeof field !== 'object');
  return shown.length > 0 ? `${words} (${shown.join(', ')})` : words;
}

function asUnsigned(value: unknown): number | bigint {
  if (typeof value === 'bigint' && value >= 0) return value;
  if (typeof value === 'number' && Number.isInteger(value) && value >= 0) return value;
  throw malformed();
}

const SHOWN_LEVELS = 3;
