// Values without a declared type: the default codec.

import { compareBytes, isBytes } from '../bytes.js';
import { show } from '../error.js';
import { log } from '../logging.js';
import * as format from './format.js';
import { ARRAY, MAP, type Reader, TAG, type Writer, define, encodeWith } from './format.js';
import { type Type, type } from './type.js';

/** Registered tags: https://www.iana.org/assignments/cbor-tags */
const DATE = 0;
const SECONDS = 1;
const SET = 258;
const ANY_KEYS = 259;
/** These only describe their content, for example as a URL (RFC 8949, §3.4.5 and §3.4.6). */
const HINTS = [21, 22, 23, 24, 32, 33, 34, 35, 36, 55799];

/** Rust needs two levels for an array or a map if it does not know the type either. */
const LEVELS = 2;

/** The `Buffer` of Node.js, where its types are installed. */
export type NodeBuffer = typeof globalThis extends {
  Buffer: { isBuffer(value: unknown): value is infer Instance };
}
  ? Instance
  : Uint8Array;

/**
 * Any value of JSON, and `undefined`, `bigint`, `Uint8Array`, `Date`, `Map` and `Set`. This is the
 * default codec.
 *
 * Whole numbers are written as integers, and all others with 64 bits. Integers are read as `bigint`
 * only if a `number` cannot contain them, so `7n` is read as `7`. Properties and the items of maps and
 * sets are sorted, so their order does not affect equality, and a `Map` or a `Set` loses its insertion
 * order. As in JSON, properties that are `undefined` are left out, and an instance of a class
 * becomes a plain object or the result of its `toJSON`.
 *
 * A `Buffer` is read as a `Uint8Array`, and the first one causes a warning; see {@link withBuffers}. To write a
 * `bigint` of more than 64 bits, declare its type. Rust reads a `Date` as a string, a `Set` as a sequence and a
 * `Map` as a map.
 *
 * A value has at most 254 levels, so that Rust can read it. With this codec, each array or object is two levels.
 * With declared types, an `option` is a level, too.
 */
export const any: Type<unknown> = type(
  (to, value) => write(to, value, warnOfBuffer),
  (from) => read(from, (bytes) => bytes),
);

/**
 * Like {@link any}, with the same encoding, but returns all bytes in a value as a `Buffer` of Node.js.
 *
 * @example
 * hamok.createMap({ mapId: 'files', valueCodec: cbor.withBuffers<{ name: string; data: Buffer }>() });
 */
export function withBuffers<T>(): Type<T> {
  return type(
    (to, value) => write(to, value, () => {}),
    (from) => read(from, bufferOf) as T,
  );
}

/** @internal */
export function bufferOf(bytes: Uint8Array): NodeBuffer {
  if (!globalThis.Buffer) throw new TypeError('this runtime has no Buffer; use a Uint8Array');
  return globalThis.Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

let hasWarned = false;

function warnOfBuffer(bytes: Uint8Array): void {
  if (hasWarned || !globalThis.Buffer?.isBuffer(bytes)) return;
  hasWarned = true;
  const remedy = 'the codec cbor.buffer, or cbor.withBuffers() for values that contain one';
  log('warn', `hamok: a Buffer is read as a Uint8Array; to get a Buffer, use ${remedy}`);
}

/** Is called for all bytes in a value. */
type OnBytes = (bytes: Uint8Array) => unknown;

function write(to: Writer, value: unknown, onBytes: OnBytes): void {
  if (typeof value === 'string') to.text(value);
  else if (typeof value === 'number') {
    if (Number.isSafeInteger(value)) to.integer(value);
    else to.float(value, 64);
  } else if (typeof value === 'boolean') to.byte(value ? format.TRUE : format.FALSE);
  else if (value === null) to.byte(format.NULL);
  else if (value === undefined) to.byte(format.UNDEFINED);
  else if (typeof value === 'object') {
    to.enter(LEVELS);
    writeObject(to, value, onBytes);
    to.depth -= LEVELS;
  } else if (typeof value !== 'bigint') throw new TypeError(`${show(value)} is not supported`);
  else if (value < 2n ** 64n && value >= -(2n ** 64n)) to.integer(value);
  else throw new TypeError(`${value} has more than 64 bits; declare it as cbor.u128 or cbor.i128`);
}

function writeObject(to: Writer, value: object, onBytes: OnBytes): void {
  if (Array.isArray(value)) {
    to.head(ARRAY, value.length);
    for (const item of value) write(to, item, onBytes);
    return;
  }
  if (isBytes(value)) {
    onBytes(value);
    return to.byteString(value);
  }
  const kind = Object.prototype.toString.call(value).slice(8, -1);
  if (kind === 'Date') {
    to.head(TAG, DATE);
    to.text((value as Date).toISOString());
  } else if (kind === 'Map' || kind === 'Set') {
    const items =
      kind === 'Map' ? [...(value as Map<0, 0>)] : [...(value as Set<0>)].map((it) => [it]);
    const writeAll = (part: Writer, item: unknown[]) => {
      part.depth = to.depth;
      item.forEach((it) => write(part, it, onBytes));
    };
    to.head(TAG, kind === 'Map' ? ANY_KEYS : SET);
    to.head(kind === 'Map' ? MAP : ARRAY, items.length);
    const encoded = items.map((item) => encodeWith(writeAll, item));
    for (const bytes of encoded.sort(compareBytes)) to.append(bytes);
  } else if ('toJSON' in value && typeof value.toJSON === 'function') {
    write(to, value.toJSON(), onBytes);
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
      write(to, field, onBytes);
    }
  } else throw new TypeError(`${show(value)} is not supported`);
}

function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

function read(from: Reader, onBytes: OnBytes): unknown {
  switch (from.peek() >> 5) {
    case format.UNSIGNED:
    case format.NEGATIVE:
      return from.integer();
    case format.BYTES:
      return onBytes(from.byteString());
    case format.TEXT:
      return from.text();
    case ARRAY:
      return readArray(from, onBytes);
    case MAP: {
      const entries = readEntries(from, onBytes);
      if (entries.some(([key]) => typeof key !== 'string')) return new Map(entries);
      const object = {};
      for (const [name, value] of entries) define(object, name as string, value);
      return object;
    }
    case TAG:
      return readTagged(from, onBytes);
  }
  if (from.takes(format.NULL)) return null;
  if (from.takes(format.UNDEFINED)) return undefined;
  if (from.peek() < format.FALSE || from.peek() === format.UNDEFINED + 1) {
    throw new TypeError(`the simple value ${from.head(from.peek() >> 5)} is not supported`);
  }
  return from.takes(format.TRUE) || (!from.takes(format.FALSE) && from.float());
}

function readArray(from: Reader, onBytes: OnBytes): unknown[] {
  const items: unknown[] = [];
  from.each(ARRAY, () => items.push(read(from, onBytes)));
  return items;
}

function readEntries(from: Reader, onBytes: OnBytes): [unknown, unknown][] {
  const entries: [unknown, unknown][] = [];
  from.each(MAP, () => entries.push([read(from, onBytes), read(from, onBytes)]));
  return entries;
}

function readTagged(from: Reader, onBytes: OnBytes): unknown {
  if (from.hasInteger()) return from.integer();
  let tag = from.head(TAG);
  while (HINTS.includes(tag as number)) {
    if (from.peek() >> 5 !== TAG || from.hasInteger()) return read(from, onBytes);
    tag = from.head(TAG);
  }
  if (tag === DATE || tag === SECONDS) {
    const date = new Date(tag === DATE ? from.text() : Math.round(from.float() * 1000));
    if (Number.isNaN(date.getTime())) throw new TypeError('the date is invalid');
    return date;
  }
  if (tag === SET) return new Set(readArray(from, onBytes));
  if (tag === ANY_KEYS) return new Map(readEntries(from, onBytes));
  throw new TypeError(`the tag ${tag} is not supported`);
}
