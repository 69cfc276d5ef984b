// Values without a declared type: the default codec.

import { compareBytes, isBytes } from '../bytes.js';
import { show } from '../error.js';
import * as format from './format.js';
import { ARRAY, MAP, type Reader, TAG, type Writer, define, encodeWith } from './format.js';
import { type Type, type } from './type.js';

/** Registered tags: https://www.iana.org/assignments/cbor-tags */
const DATE = 0;
const SET = 258;
const ANY_KEYS = 259;

/**
 * Any value of JSON, and `undefined`, `bigint`, `Uint8Array`, `Date`, `Map` and `Set`. This is the
 * default codec.
 *
 * Whole numbers are written as integers, and all others with 64 bits. Integers are read as `bigint`
 * only if a `number` cannot contain them. Properties and the items of maps and sets are sorted, so
 * their order does not affect equality. As in JSON, properties that are `undefined` are left out,
 * and an instance of a class becomes a plain object or the result of its `toJSON`.
 */
export const any: Type<unknown> = type((to, value) => write(to, value, 0), read);

function write(to: Writer, value: unknown, depth: number): void {
  if (typeof value === 'string') to.text(value);
  else if (typeof value === 'number') {
    if (Number.isSafeInteger(value)) to.integer(value);
    else to.float(value, 64);
  } else if (typeof value === 'boolean') to.byte(value ? format.TRUE : format.FALSE);
  else if (value === null) to.byte(format.NULL);
  else if (value === undefined) to.byte(format.UNDEFINED);
  else if (typeof value === 'object') writeObject(to, value, depth + 1);
  else if (typeof value === 'bigint' && value < 2n ** 64n && value >= -(2n ** 64n))
    to.integer(value);
  else throw new TypeError(`${show(value)} is not supported`);
}

function writeObject(to: Writer, value: object, depth: number): void {
  if (depth > format.MAX_DEPTH) throw new TypeError('the value contains itself, or is too deep');
  if (Array.isArray(value)) {
    to.head(ARRAY, value.length);
    for (const item of value) write(to, item, depth);
    return;
  }
  if (isBytes(value)) return to.byteString(value);
  const kind = Object.prototype.toString.call(value).slice(8, -1);
  if (kind === 'Date') {
    to.head(TAG, DATE);
    to.text((value as Date).toISOString());
  } else if (kind === 'Map' || kind === 'Set') {
    const items =
      kind === 'Map' ? [...(value as Map<0, 0>)] : [...(value as Set<0>)].map((it) => [it]);
    const writeAll = (to: Writer, item: unknown[]) => item.forEach((it) => write(to, it, depth));
    to.head(TAG, kind === 'Map' ? ANY_KEYS : SET);
    to.head(kind === 'Map' ? MAP : ARRAY, items.length);
    const encoded = items.map((item) => encodeWith(writeAll, item));
    for (const bytes of encoded.sort(compareBytes)) to.append(bytes);
  } else if ('toJSON' in value && typeof value.toJSON === 'function') {
    write(to, value.toJSON(), depth);
  } else if (kind === 'Object') {
    const all = Object.entries(value);
    // All instances of a class with only private fields would be equal.
    if (all.length === 0 && !isPlain(value)) {
      throw new TypeError(`${show(value)} has no public fields; give it a toJSON`);
    }
    const fields = all.filter((field) => field[1] !== undefined);
    to.head(MAP, fields.length);
    for (const [name, field] of fields.sort((a, b) => (a[0] < b[0] ? -1 : 1))) {
      to.text(name);
      write(to, field, depth);
    }
  } else throw new TypeError(`${show(value)} is not supported`);
}

function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

function read(from: Reader): unknown {
  switch (from.peek() >> 5) {
    case format.UNSIGNED:
    case format.NEGATIVE:
      return from.integer();
    case format.BYTES:
      return from.byteString();
    case format.TEXT:
      return from.text();
    case ARRAY:
      return readArray(from);
    case MAP: {
      const entries = readEntries(from);
      if (entries.some(([key]) => typeof key !== 'string')) return new Map(entries);
      const object = {};
      for (const [name, value] of entries) define(object, name as string, value);
      return object;
    }
    case TAG:
      return readTagged(from);
  }
  if (from.takes(format.NULL)) return null;
  if (from.takes(format.UNDEFINED)) return undefined;
  return from.takes(format.TRUE) || (!from.takes(format.FALSE) && from.float());
}

function readArray(from: Reader): unknown[] {
  const items: unknown[] = [];
  from.each(ARRAY, () => items.push(read(from)));
  return items;
}

function readEntries(from: Reader): [unknown, unknown][] {
  const entries: [unknown, unknown][] = [];
  from.each(MAP, () => entries.push([read(from), read(from)]));
  return entries;
}

function readTagged(from: Reader): unknown {
  const tag = from.head(TAG);
  if (tag === DATE) return new Date(from.text());
  if (tag === SET) return new Set(readArray(from));
  if (tag === ANY_KEYS) return new Map(readEntries(from));
  throw new TypeError(`the tag ${tag} is not supported`);
}
