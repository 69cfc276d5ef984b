// Checks the keys and values of limited clients against the types of the server.
//
// That a value decodes is not enough, since Rust reads less than TypeScript: no integer in place of a float, and
// no repeated field. So the value is compared with its *own form*, the bytes that the server would write for it.
// The two may differ only as two releases of a struct do: in the order of fields, and in which fields exist. Beyond
// that, Rust reads a map without a length, and an integer in any form that is no longer than its type.
//
// The engine has limited the depth of all bytes that arrive here.

import { ARRAY, MAP, NEGATIVE, NULL, Reader, TAG, UNDEFINED } from '../cbor/format.js';
import { encodeFor } from '../cbor/purpose.js';
import type { Type } from '../cbor/type.js';
import { cbor } from '../index.js';

/** Which fields a value may have beyond those of the server's type. */
export type UnknownFields = 'WithoutValues' | 'WithValues';

/** What one right lets a client write. */
interface Types {
  readonly key: Type<unknown> | undefined;
  readonly value: Type<unknown> | undefined;
  readonly unknownFields: UnknownFields;
}

/** The types of one connection. A renewal keeps their positions, since the gateway may still use the old rights. */
export class TypeChecks {
  readonly #all: Types[] = [];

  /** Adds the types if they are new. */
  positionOf(types: Types): number {
    const isSame = ({ key, value, unknownFields }: Types): boolean =>
      key === types.key && value === types.value && unknownFields === types.unknownFields;

    if (!this.#all.some(isSame)) this.#all.push(types);
    return this.#all.findIndex(isSame);
  }

  accepts(position: number, isKey: boolean, bytes: Uint8Array): boolean {
    const { key, value, unknownFields } = this.#all[position]!;

    // Another encoding of a key would be a second entry, which no program can remove by its key.
    if (isKey) return key !== undefined && isOwnForm(key, bytes);
    return value !== undefined && isValue(value, bytes, unknownFields);
  }
}

/** A data item of CBOR. */
interface Item {
  readonly major: number;
  readonly bytes: Uint8Array;
  /** The elements of an array, or the keys and values of a map in turn. */
  readonly children: Item[];
  /** Whether Rust reads its head for any type: a length in its shortest form, or none for a map. */
  readonly hasUsualHead: boolean;
}

interface Field {
  readonly name: Item;
  readonly value: Item;
}

/** Returns whether these are exactly the bytes that the type writes for some key. */
export function isOwnForm<T>(type: Type<T>, bytes: Uint8Array): boolean {
  try {
    return areEqual(encodeFor('Canonical', type, type.decode(bytes)), bytes);
  } catch {
    return false;
  }
}

/** Returns whether Rust and TypeScript both read these bytes as a value of the type. */
function isValue(type: Type<unknown>, bytes: Uint8Array, unknown: UnknownFields): boolean {
  try {
    const value = type.decode(bytes);
    if (type === cbor.any) return true;

    const ownForm = type.encode(value);
    if (areEqual(bytes, ownForm)) return true;

    const copy = bytes.slice();
    if (!matches(parse(copy), parse(ownForm), unknown)) return false;

    // This throws if a widened integer exceeds its type.
    if (!areEqual(copy, bytes)) type.decode(copy);
    return true;
  } catch {
    return false;
  }
}

/** Also widens the integers of `given`. */
function matches(given: Item, own: Item, unknown: UnknownFields): boolean {
  if (given.major !== own.major || !given.hasUsualHead) return false;
  if (given.major <= NEGATIVE) {
    if (given.bytes.length > own.bytes.length) widen(given.bytes);
    return true;
  }
  if (given.major === MAP) return fieldsMatch(given, own, unknown);
  if (given.major !== ARRAY) return areEqual(given.bytes, own.bytes);

  if (given.children.length !== own.children.length) return false;
  return given.children.every((child, at) => matches(child, own.children[at]!, unknown));
}

/** Gives an integer a value that only a type of its width can have. */
function widen(integer: Uint8Array): void {
  const argument = integer.subarray(1);
  if (argument.length > 1) argument[argument.length / 2 - 1] = 1;
}

/** A missing field needs no check, since the type has decoded the value without it. */
function fieldsMatch(given: Item, own: Item, unknown: UnknownFields): boolean {
  const ownFields = fieldsOf(own);

  for (const [name, field] of fieldsOf(given)) {
    const ownField = ownFields.get(name);
    const isValid = ownField
      ? matches(field.value, ownField.value, unknown)
      : mayBeIgnored(field, unknown);
    if (!isValid) return false;
  }
  return true;
}

function mayBeIgnored({ name, value }: Field, unknown: UnknownFields): boolean {
  // In another encoding, the name could be that of a known field.
  if (!isOwnForm(cbor.string, name.bytes)) return false;
  if (unknown === 'WithoutValues') return value.bytes[0] === NULL;

  // A page without a codec reads this field, too. This throws if it could not.
  cbor.any.decode(value.bytes);
  return isPlain(value);
}

/** Returns whether it has no `undefined`, and no tags but those of large integers. Servers in Rust require that. */
function isPlain(item: Item): boolean {
  if (item.major === TAG)
    return isOwnForm(cbor.i128, item.bytes) || isOwnForm(cbor.u128, item.bytes);
  return item.bytes[0] !== UNDEFINED && item.children.every(isPlain);
}

/** Returns the fields by their encoded names. Throws if one is repeated. */
function fieldsOf(map: Item): Map<string, Field> {
  const fields = new Map<string, Field>();
  for (let at = 0; at < map.children.length; at += 2) {
    const field: Field = { name: map.children[at]!, value: map.children[at + 1]! };
    const encodedName = field.name.bytes.join();
    if (fields.has(encodedName)) throw new TypeError('a field is repeated');
    fields.set(encodedName, field);
  }
  return fields;
}

/** Reads the next item. */
function parse(bytes: Uint8Array, reader = new Reader(bytes)): Item {
  const start = reader.at;
  const major = reader.peek() >> 5;
  const children: Item[] = [];

  if (major !== ARRAY && major !== MAP) {
    reader.ignore();
    return { major, bytes: bytes.subarray(start, reader.at), children, hasUsualHead: true };
  }

  let length = 0;
  reader.each(major, () => {
    length += 1;
    children.push(parse(bytes, reader));
    if (major === MAP) children.push(parse(bytes, reader));
  });

  const shortestHead = (major << 5) | cbor.u64.encode(length)[0]!;
  const hasUsualHead = bytes[start] === shortestHead || bytes[start] === MAP_WITHOUT_LENGTH;
  return { major, bytes: bytes.subarray(start, reader.at), children, hasUsualHead };
}

function areEqual(left: Uint8Array, right: Uint8Array): boolean {
  return Buffer.compare(left, right) === 0;
}

const MAP_WITHOUT_LENGTH = 0xbf;
