// Checks the keys and values of limited clients against the types of the server.
//
// That a value decodes is not enough, since Rust reads less than TypeScript: no integer in place of a float, and
// no repeated field. So the value is compared with its *own form*, the bytes that the server would write for it.
// The two may differ only as two releases of a struct do: in the order of fields, and in which fields exist.
//
// The engine has limited the depth of all bytes that arrive here.

import { ARRAY, MAP, NULL, Reader, TAG, UNDEFINED } from '../cbor/format.js';
import type { Type } from '../cbor/type.js';
import { cbor } from '../index.js';

/** Which fields a value may have beyond those of the server's type. */
export type UnknownFields = 'WithoutValues' | 'WithValues';

/** A data item of CBOR. */
interface Item {
  readonly major: number;
  readonly bytes: Uint8Array;
  /** The elements of an array, or the keys and values of a map in turn. */
  readonly children: Item[];
}

interface Field {
  readonly name: Item;
  readonly value: Item;
}

/** Returns whether these are exactly the bytes that the type writes for some value. */
export function isOwnForm<T>(type: Type<T>, bytes: Uint8Array): boolean {
  try {
    return areEqual(type.encode(type.decode(bytes)), bytes);
  } catch {
    return false;
  }
}

/** Returns whether Rust and TypeScript both read these bytes as a value of the type. */
export function isValue(type: Type<unknown>, bytes: Uint8Array, unknown: UnknownFields): boolean {
  try {
    const value = type.decode(bytes);
    if (type === cbor.any) return true;

    const ownForm = type.encode(value);
    return areEqual(bytes, ownForm) || matches(parse(bytes), parse(ownForm), unknown);
  } catch {
    return false;
  }
}

function matches(given: Item, own: Item, unknown: UnknownFields): boolean {
  if (given.major !== own.major) return false;
  if (given.major === MAP) return fieldsMatch(given, own, unknown);
  if (given.major !== ARRAY) return areEqual(given.bytes, own.bytes);

  if (given.children.length !== own.children.length) return false;
  return given.children.every((child, at) => matches(child, own.children[at]!, unknown));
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

/** Reads the next item. Throws unless each array and map states its length in the shortest form. */
function parse(bytes: Uint8Array, reader = new Reader(bytes)): Item {
  const start = reader.at;
  const major = reader.peek() >> 5;
  const children: Item[] = [];

  if (major === ARRAY || major === MAP) {
    const length = Number(reader.head(major));
    const shortestHead = cbor.u64.encode(length).length;
    if (reader.at - start > shortestHead)
      throw new TypeError('a length is not in its shortest form');

    const count = major === MAP ? 2 * length : length;
    while (children.length < count) children.push(parse(bytes, reader));
  } else {
    reader.ignore();
  }

  return { major, bytes: bytes.subarray(start, reader.at), children };
}

function areEqual(left: Uint8Array, right: Uint8Array): boolean {
  return Buffer.compare(left, right) === 0;
}
