// The types of Rust. `index.ts` exports them as `cbor`.

import { compareBytes, isBytes } from '../bytes.js';
import type { SomeCodec } from '../codec.js';
import { messageOf, show } from '../error.js';
import { type NodeBuffer, any, bufferOf, canonical, withBuffers } from './any.js';
import * as format from './format.js';
import { ARRAY, MAP, type Reader, define } from './format.js';
import { currentPurpose } from './purpose.js';
import { type Type, type } from './type.js';

export { any, withBuffers };
export type { Type };

/** The type in TypeScript: `type Player = cbor.Infer<typeof Player>`. */
export type Infer<T> = T extends Type<infer Value> ? Value : never;

/** Every type is one. */
type SomeType = Omit<Type<unknown>, 'encode'> & SomeCodec;

function expect(holds: boolean, expected: string, found: unknown): asserts holds {
  if (!holds) throw new TypeError(`expected ${expected}, but found ${show(found)}`);
}

/** Returns a type for which Rust needs one level of nesting. */
const nested: typeof type = (write, read, compare) =>
  type(
    (to, value) => {
      to.enter(1);
      write(to, value);
      to.depth--;
    },
    read,
    compare,
  );

let nesting = 0;

/** Enters a field or an item, and adds its name to the message of an error. */
function within<T>(name: string | number, action: () => T): T {
  try {
    nesting++;
    return action();
  } catch (error) {
    throw nesting > 10 ? error : new TypeError(`${name}: ${messageOf(error)}`);
  } finally {
    nesting--;
  }
}

const order = <T>(a: T, b: T): number => (a < b ? -1 : a > b ? 1 : 0);

function integer<T extends number | bigint>(min: T, max: T): Type<T> {
  const kind = typeof min;
  const expected = `${kind === 'bigint' ? 'a bigint' : 'an integer'} from ${min} to ${max}`;
  const check = (value: unknown): T => {
    const isWhole = typeof value === kind && (kind === 'bigint' || Number.isInteger(value));
    expect(isWhole && (value as T) >= min && (value as T) <= max, expected, value);
    return value as T;
  };
  const plain = type(
    (to, value) => to.integer(check(value)),
    (from) => check(kind === 'bigint' ? BigInt(from.integer()) : from.integer()),
    order,
  );
  // Rust sorts no numbers of 128 bits.
  return max >= 2 ** 64 ? plain : { ...plain, kind: min < 0 ? 'signed' : 'unsigned' };
}

function float(bits: 32 | 64): Type<number> {
  const plain = type(
    (to, value) => {
      expect(typeof value === 'number', 'a number', value);
      to.float(value, bits);
    },
    (from) => from.float(),
  );
  return { ...plain, kind: 'float' };
}

/** `u8`. */
export const u8 = integer<number>(0, 0xff);
/** `u16`. */
export const u16 = integer<number>(0, 0xffff);
/** `u32`. */
export const u32 = integer<number>(0, 0xffff_ffff);
/** `u64` or `usize`, as a `number`. A value from 2^53 on is an error; see {@link bigU64}. */
export const u64 = integer<number>(0, Number.MAX_SAFE_INTEGER);
/** `u64`, as a `bigint`. */
export const bigU64 = integer<bigint>(0n, 2n ** 64n - 1n);
/** `u128`. */
export const u128 = integer<bigint>(0n, 2n ** 128n - 1n);
/** `i8`. */
export const i8 = integer<number>(-0x80, 0x7f);
/** `i16`. */
export const i16 = integer<number>(-0x8000, 0x7fff);
/** `i32`. */
export const i32 = integer<number>(-0x8000_0000, 0x7fff_ffff);
/** `i64`, as a `number`. A value beyond ±2^53 is an error; see {@link bigI64}. */
export const i64 = integer<number>(Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);
/** `i64`, as a `bigint`. */
export const bigI64 = integer<bigint>(-(2n ** 63n), 2n ** 63n - 1n);
/** `i128`. */
export const i128 = integer<bigint>(-(2n ** 127n), 2n ** 127n - 1n);
/** `f32`. A number is rounded to it. */
export const f32 = float(32);
/** `f64`. */
export const f64 = float(64);

/** `Ascending<T>` of hamok: a number in a key that sorts. `T` is an integer or a float, but not NaN. */
export function ascending<T extends number | bigint>(number: Type<T>): Type<T> {
  return sorted(number, false);
}

/** `Descending<T>` of hamok. Otherwise like {@link ascending}. */
export function descending<T extends number | bigint>(number: Type<T>): Type<T> {
  return sorted(number, true);
}

const SIGN = 2n ** 63n;

/** Repeats the encoding of `src/collections/map/sorted_keys.rs`. */
function sorted<T extends number | bigint>(number: Type<T>, isDescending: boolean): Type<T> {
  const { kind } = number;
  if (!kind) throw new TypeError('only an integer or a float of up to 64 bits can be sorted');
  const [mask, offset] = [isDescending ? -1n : 0n, kind === 'signed' ? SIGN : 0n];
  const view = new DataView(new ArrayBuffer(8));
  const bytesOf = (given: unknown): Uint8Array => {
    // This checks the range, and rounds an `f32`.
    const value = number.decode(number.encode(given as T));
    expect(!Number.isNaN(value), 'a number that has an order', value);
    view.setFloat64(0, Number(value));
    const bits = view.getBigUint64(0);
    const code = kind !== 'float' ? BigInt(value) + offset : value < 0 ? ~bits : bits | SIGN;
    view.setBigUint64(0, code ^ mask);
    return new Uint8Array(view.buffer);
  };
  const read = (from: Reader): T => {
    const stored = from.byteString();
    expect(stored.length === 8, '8 bytes', stored);
    const code = BigInt.asUintN(64, new DataView(stored.buffer).getBigUint64(0) ^ mask);
    view.setBigUint64(0, code < SIGN ? ~code : code ^ SIGN);
    const encoded =
      kind === 'float' ? f64.encode(view.getFloat64(0)) : canonical.encode(code - offset);
    const value = number.decode(encoded);
    expect(compareBytes(bytesOf(value), stored) === 0, 'a sorted number of this type', stored);
    return value;
  };
  const compare = (a: T, b: T) => (isDescending ? order(b, a) : order(a, b));
  const plain = type((to, value) => to.byteString(bytesOf(value)), read, compare);
  return { ...plain, order: isDescending ? 'descending' : 'ascending' };
}

/** `bool`. */
export const bool: Type<boolean> = type(
  (to, value) => {
    expect(typeof value === 'boolean', 'a boolean', value);
    to.byte(value ? format.TRUE : format.FALSE);
  },
  (from) => {
    if (from.takes(format.TRUE)) return true;
    if (from.takes(format.FALSE)) return false;
    throw from.mismatch('a boolean');
  },
  order,
);

/** `String` or `char`. */
export const string: Type<string> = type(
  (to, value) => {
    expect(typeof value === 'string', 'a string', value);
    to.text(value);
  },
  (from) => from.text(),
  // Rust compares UTF-8, and JavaScript UTF-16.
  (a, b) => compareBytes(new TextEncoder().encode(a), new TextEncoder().encode(b)),
);

/** A byte string: `serde_bytes::ByteBuf` or `bytes::Bytes`. For `Vec<u8>`, use {@link byteArray}. */
export const bytes: Type<Uint8Array> = type(
  (to, value) => {
    expect(isBytes(value), 'a Uint8Array', value);
    to.byteString(value);
  },
  (from) => from.byteString(),
  compareBytes,
);

/** Like {@link bytes}, but returns a `Buffer` of Node.js. The default codec has the same encoding for a `Uint8Array`. */
export const buffer: Type<NodeBuffer> = type<NodeBuffer>(
  bytes.write,
  (from) => bufferOf(from.byteString()),
  compareBytes,
);

/** `Vec<u8>` or `[u8; N]`, which serde writes as an array of numbers. */
export const byteArray = nested<Uint8Array>(
  (to, value) => {
    expect(isBytes(value), 'a Uint8Array', value);
    to.head(ARRAY, value.length);
    for (const byte of value) to.integer(byte);
  },
  (from) => Uint8Array.from(array(u8).read(from)),
  compareBytes,
);

/** `()`, a struct without fields, or the content of such a variant. */
export const unit: Type<null> = type(
  (to, value) => {
    expect(value == null, 'null', value);
    to.head(ARRAY, 0);
  },
  (from) => (tuple().read(from), null),
);

/** `Option<T>`. `None` is `undefined`, and such a field of a struct may be missing. */
export function option<T>(some: Type<T>): Type<T | undefined> {
  const { write } = nested(some.write, some.read);
  return type(
    (to, value) => (value == null ? to.byte(format.NULL) : write(to, value)),
    (from) =>
      from.takes(format.NULL) || from.takes(format.UNDEFINED) ? undefined : some.read(from),
  );
}

/** `Vec<T>` or `[T; N]`. For a `BTreeSet<T>`, keep the items sorted. */
export function array<T>(item: Type<T>): Type<T[]> {
  return nested(
    (to, value) => {
      expect(Array.isArray(value), 'an array', value);
      to.head(ARRAY, value.length);
      for (let i = 0; i < value.length; i++) within(i, () => item.write(to, value[i]));
    },
    (from) => {
      const items: T[] = [];
      from.each(ARRAY, () => items.push(within(items.length, () => item.read(from))));
      return items;
    },
  );
}

/** A tuple, or a struct with several unnamed fields. One with a single field is just its content. */
export function tuple<Items extends SomeType[]>(
  ...items: Items
): Type<{ [I in keyof Items]: Infer<Items[I]> }> {
  const expected = `an array of ${items.length} items`;
  const compare = (a: never[], b: never[]) =>
    items.reduce((found, item, i) => found || item.compare!(a[i]!, b[i]!), 0);
  const plain = nested(
    (to, value) => {
      expect(Array.isArray(value) && value.length === items.length, expected, value);
      to.head(ARRAY, items.length);
      items.forEach((item, i) => within(i, () => item.write(to, value[i])));
    },
    (from) => {
      const values: unknown[] = [];
      from.each(ARRAY, () => values.push((items[values.length] ?? any).read(from)));
      expect(values.length === items.length, expected, values.length);
      return values as never[];
    },
    items.every((item) => item.compare) ? compare : undefined,
  );
  return { ...plain, items } as never;
}

/** `BTreeMap<K, V>`. Keys may be integers, strings, booleans, bytes, and tuples of those. */
export function map<K, V>(key: Type<K>, value: Type<V>): Type<Map<K, V>> {
  const compare = key.compare as ((a: K, b: K) => number) | undefined;
  if (!compare) throw new TypeError('this type has no order, so it cannot be the key of a map');
  return nested(
    (to, found) => {
      expect(Object.prototype.toString.call(found) === '[object Map]', 'a Map', found);
      const entries = [...(found as Map<K, V>)].sort((a, b) => compare(a[0], b[0]));
      to.head(MAP, entries.length);
      for (const entry of entries) {
        key.write(to, entry[0]);
        within(show(entry[0]), () => value.write(to, entry[1]));
      }
    },
    (from) => {
      const entries = new Map<K, V>();
      from.each(MAP, () => entries.set(key.read(from), value.read(from)));
      return entries;
    },
  );
}

type Fields = Record<string, SomeType>;
type Optional<F extends Fields> = {
  [N in keyof F]: undefined extends Infer<F[N]> ? N : never;
}[keyof F];
type Flat<T> = { [N in keyof T]: T[N] } & {};

/** The object that {@link struct} describes. */
export type Struct<F extends Fields> = Flat<
  { [N in Exclude<keyof F, Optional<F>>]: Infer<F[N]> } & { [N in Optional<F>]?: Infer<F[N]> }
>;

/**
 * A struct. List its fields in the order of Rust, with the names that serde gives them.
 *
 * As in Rust, unknown fields are ignored, and a missing one is an error unless it is an `option`.
 *
 * `set` drops the unknown fields, but `update` keeps them. Those of an entry's top struct always stay. Those of a nested
 * struct stay with its object, so a copy of that object, such as `{ ...owner }`, has none.
 *
 * @example
 * const Player = cbor.struct({ name: cbor.string, level: cbor.u32, team: cbor.option(cbor.string) });
 */
export function struct<F extends Fields>(fields: F): Type<Struct<F>> {
  const entries = Object.entries(fields);
  const types = new Map(entries);
  /** The encoded name and value of each field that a decoded object lacks. */
  const unknownOf = new WeakMap<object, Uint8Array[]>();

  const plain = nested(
    (to, value) => {
      expect(typeof value === 'object' && value !== null, 'an object', value);
      const unknown = currentPurpose() === 'Update' ? unknownOf.get(value) : undefined;
      to.head(MAP, entries.length + (unknown?.length ?? 0));
      for (const [name, field] of entries) {
        to.text(name);
        within(name, () => field.write(to, (value as Record<string, unknown>)[name]));
      }
      unknown?.forEach((field) => to.append(field));
    },
    (from) => {
      const [object, missing] = [{}, new Set(types.keys())];
      from.each(MAP, () => {
        const start = from.at;
        // A flattened map of Rust may have other keys than strings.
        const name = from.peek() >> 5 === format.TEXT ? from.text() : void from.ignore();
        if (name === undefined || !types.has(name)) {
          from.ignore();
          if (!unknownOf.has(object)) unknownOf.set(object, []);
          unknownOf.get(object)!.push(from.since(start));
          return;
        }
        const value = within(name, () => types.get(name)!.read(from));
        if (missing.delete(name) && value !== undefined) define(object, name, value);
      });
      for (const name of missing) {
        if (!acceptsNothing(types.get(name)!)) throw new TypeError(`${name} is missing`);
      }
      return object as Struct<F>;
    },
  );

  // `Object` lets the write report a value that is no object.
  const inherit = (from: unknown, to: unknown): void =>
    void unknownOf.set(Object(to) as object, unknownOf.get(from as object) ?? []);
  return { ...plain, inherit };
}

function acceptsNothing(field: SomeType): boolean {
  try {
    return field.decode(Uint8Array.of(format.UNDEFINED)) === undefined;
  } catch {
    return false;
  }
}

type Variants = Record<string, SomeType | null>;

/** A value of the enum that {@link variants} describes. */
export type Variant<V extends Variants> = {
  [N in keyof V]: V[N] extends null ? N : { [Only in N]: Infer<V[N]> };
}[keyof V];

/**
 * An enum. A variant without content is `null` here, and its name as a value. Any other is an object
 * with one property.
 *
 * @example
 * const State = cbor.variants({ Idle: null, Playing: cbor.struct({ room: cbor.u32 }) });
 * // 'Idle' | { Playing: { room: number } }
 */
export function variants<V extends Variants>(variants: V): Type<Variant<V>> {
  const types = new Map(Object.entries(variants));
  const expected = `one of the variants ${[...types.keys()].join(', ')}`;
  const content = (name: string | undefined): SomeType => {
    const found = types.get(name!);
    expect(!!found, expected, name);
    return found;
  };
  const plain = (name: string) => (expect(types.get(name) === null, expected, name), name);
  const read = (from: Reader): unknown => {
    if (from.peek() >> 5 === format.TEXT) return plain(from.text());
    expect(from.head(MAP) === 1, expected, {});
    const name = from.text();
    return { [name]: within(name, () => content(name).read(from)) };
  };
  return nested((to, value) => {
    if (typeof value === 'string') return to.text(plain(value));
    const names = Object.keys(value ?? {});
    expect(names.length === 1, expected, value);
    const [name, variant] = [names[0]!, content(names[0])];
    to.head(MAP, 1);
    to.text(name);
    within(name, () => variant.write(to, (value as Record<string, unknown>)[name]));
  }, read) as Type<Variant<V>>;
}

/** A type that contains itself: `const Tree: cbor.Type<Tree> = cbor.array(cbor.lazy(() => Tree))`. */
export function lazy<T>(get: () => Type<T>): Type<T> {
  return type(
    (to, value) => get().write(to, value),
    (from) => get().read(from),
  );
}
