// Values without a declared type: the default codec.

import { compareBytes, isBytes } from '../bytes.js';
import { show } from '../error.js';
import { log } from '../logging.js';
import * as format from './format.js';
import { ARRAY, MAP, type Reader, TAG, type Writer, define, encodeWith } from './format.js';
import { type Purpose, currentPurpose } from './purpose.js';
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
 * A value is read as it was written, or its write is refused. So an instance of any other class needs a codec,
 * and a `Buffer` needs {@link buffer} or {@link withBuffers}. There are three exceptions:
 *
 * - An object is read as an ordinary one, with its properties sorted by name. To keep an order, use a `Map`.
 * - A property that is `undefined` is left out, and a hole in an array becomes `undefined`.
 * - `-0` is read as `0`.
 *
 * Keys and comparisons ignore the order of a `Map` or a `Set`, and `7n` equals `7` there. So a key is read with its
 * items sorted, and with a `number` for each safe integer. In a key, a `Buffer` becomes a `Uint8Array`, and an
 * instance of a class becomes a plain object or the result of its `toJSON`.
 *
 * Declare the type of a `bigint` that has more than 64 bits, or that is the whole value and lies between 2^32 and
 * 2^53 in magnitude. Rust reads a `Date` as a string, a `Set` as a sequence and a `Map` as a map.
 *
 * A value has at most 254 levels, so that Rust can read it. With this codec, each array or object is two levels.
 * With declared types, an `option` is a level, too.
 */
export const any: Type<unknown> = type(
  (to, value) => write(to, value, RULES[currentPurpose()]),
  (from) => read(from, (bytes) => bytes),
);

/** @internal Has one encoding for equal values, as the frames of a client need. */
export const canonical: Type<unknown> = type(
  (to, value) => write(to, value, RULES.Canonical),
  any.read,
);

/**
 * Like {@link any}, with the same encoding, but returns all bytes in a value as a `Buffer` of Node.js.
 *
 * @example
 * hamok.createMap({ mapId: 'files', valueCodec: cbor.withBuffers<{ name: string; data: Buffer }>() });
 */
export function withBuffers<T>(): Type<T> {
  return type(
    (to, value) => write(to, value, { ...RULES[currentPurpose()], onBuffer: () => {} }),
    (from) => read(from, bufferOf) as T,
  );
}

/** @internal */
export function bufferOf(bytes: Uint8Array): NodeBuffer {
  if (!globalThis.Buffer) throw new TypeError('this runtime has no Buffer; use a Uint8Array');
  return globalThis.Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

interface Rules {
  /** Whether a read must return the value as it is. Otherwise, equal values get equal bytes. */
  readonly isExact: boolean;
  readonly onBuffer: () => void;
}

const RULES: Record<Purpose, Rules> = {
  Value: { isExact: true, onBuffer: refuseBuffer },
  Update: { isExact: true, onBuffer: refuseBuffer },
  Key: { isExact: false, onBuffer: warnOfBuffer },
  Canonical: { isExact: false, onBuffer: () => {} },
};

const BUFFER_PROBLEM =
  'a Buffer is read as a Uint8Array; use the codec cbor.buffer, or cbor.withBuffers() if it is nested';

function refuseBuffer(): never {
  throw new TypeError(`${BUFFER_PROBLEM}, or write new Uint8Array(buffer)`);
}

let hasWarned = false;

function warnOfBuffer(): void {
  if (!hasWarned) log('warn', `hamok: in a key, ${BUFFER_PROBLEM}`);
  hasWarned = true;
}

function write(to: Writer, value: unknown, rules: Rules): void {
  if (typeof value === 'string') to.text(value);
  else if (typeof value === 'number') {
    // This includes -0, which `Math.round(-0.1)` returns. As a float, it would be no counter, and the check of
    // a limited client would deny it for an integer.
    if (Number.isSafeInteger(value)) to.integer(value);
    else to.float(value, 64);
  } else if (typeof value === 'boolean') to.byte(value ? format.TRUE : format.FALSE);
  else if (value === null) to.byte(format.NULL);
  else if (value === undefined) to.byte(format.UNDEFINED);
  else if (typeof value === 'bigint') writeBigint(to, value, rules);
  else if (typeof value === 'object') {
    to.enter(LEVELS);
    writeObject(to, value, rules);
    to.depth -= LEVELS;
  } else throw unsupported(show(value));
}

/** A safe integer gets a form that no `number` has. Readers without that distinction get the same integer. */
function writeBigint(to: Writer, value: bigint, rules: Rules): void {
  if (value >= 2n ** 64n || value < -(2n ** 64n)) {
    throw new TypeError(`${value} has more than 64 bits; declare it as cbor.u128 or cbor.i128`);
  }
  if (!rules.isExact || !Number.isSafeInteger(Number(value))) return to.integer(value);
  if (format.isShort(value)) return to.wideInteger(value);

  // The group cannot add to a bignum. `add` would change nothing, and its caller would take the value for the sum.
  if (to.depth === 0) {
    throw new TypeError(`${value}n is read as a number; use the codec cbor.bigI64 or cbor.bigU64`);
  }
  to.bignum(value);
}

function writeObject(to: Writer, value: object, rules: Rules): void {
  if (Array.isArray(value)) return writeArray(to, value, rules);
  if (isBytes(value)) {
    if (globalThis.Buffer?.isBuffer(value)) rules.onBuffer();
    else refuseSubclass(value, 'Uint8Array', rules);
    return to.byteString(value);
  }

  const kind = Object.prototype.toString.call(value).slice(8, -1);
  if (kind === 'Date') {
    refuseSubclass(value, kind, rules);
    to.head(TAG, DATE);
    to.text((value as Date).toISOString());
  } else if (kind === 'Map') {
    refuseSubclass(value, kind, rules);
    to.head(TAG, ANY_KEYS);
    writeItems(to, MAP, [...(value as Map<unknown, unknown>)], rules);
  } else if (kind === 'Set') {
    refuseSubclass(value, kind, rules);
    const items = Array.from(value as Set<unknown>, (item) => [item]);
    to.head(TAG, SET);
    writeItems(to, ARRAY, items, rules);
  } else if (!rules.isExact && 'toJSON' in value && typeof value.toJSON === 'function') {
    write(to, value.toJSON(), rules);
  } else if (kind === 'Object') writeProperties(to, value, rules);
  else throw unsupported(show(value));
}

function writeArray(to: Writer, array: unknown[], rules: Rules): void {
  refuseSubclass(array, 'Array', rules);
  if (rules.isExact && Object.values(array).length > array.length) {
    throw unsupported('an array with named properties');
  }

  to.head(ARRAY, array.length);
  for (const item of array) write(to, item, rules);
}

/** Each item is an entry of a `Map`, or one element of a `Set`. */
function writeItems(to: Writer, major: number, items: unknown[][], rules: Rules): void {
  const writeItem = (part: Writer, item: unknown[]): void => {
    part.depth = to.depth;
    for (const it of item) write(part, it, rules);
  };

  to.head(major, items.length);
  if (rules.isExact) {
    for (const item of items) writeItem(to, item);
  } else {
    const encoded = items.map((item) => encodeWith(writeItem, item));
    for (const bytes of encoded.sort(compareBytes)) to.append(bytes);
  }
}

function writeProperties(to: Writer, value: object, rules: Rules): void {
  const all = Object.entries(value);
  if (rules.isExact) {
    if (!isPlain(value)) throw unsupported(show(value));
    if (hasSymbolKey(value)) throw unsupported('a property with a symbol as its name');
  } else if (all.length === 0 && !isPlain(value)) {
    // All instances of a class with only private fields would be equal.
    throw new TypeError(`${show(value)} has no public fields; give it a toJSON`);
  }

  // Programs in all languages sort the properties, so that the group can compare objects by their bytes.
  const fields = all.filter((field) => field[1] !== undefined);
  to.head(MAP, fields.length);
  for (const [name, field] of fields.sort((a, b) => (a[0] < b[0] ? -1 : 1))) {
    to.text(name);
    write(to, field, rules);
  }
}

/** Compares the name, since another realm, such as that of Jest, has its own classes. */
function refuseSubclass(value: object, name: string, rules: Rules): void {
  if (rules.isExact && value.constructor.name !== name) throw unsupported(show(value));
}

function unsupported(what: string): TypeError {
  return new TypeError(`${what} is not supported; convert it to plain data, or use your own codec`);
}

/** Libraries hide their own state in symbols that are not enumerable. */
function hasSymbolKey(value: object): boolean {
  const symbols = Object.getOwnPropertySymbols(value);
  return symbols.some((symbol) => Object.prototype.propertyIsEnumerable.call(value, symbol));
}

function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** Converts all bytes in a value. */
type OnBytes = (bytes: Uint8Array) => unknown;

function read(from: Reader, onBytes: OnBytes): unknown {
  switch (from.peek() >> 5) {
    case format.UNSIGNED:
    case format.NEGATIVE:
      return from.integerAsWritten();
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
  if (from.hasInteger()) return from.integerAsWritten();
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
