// Converts the fields of answers to the results that collections expect. `js/engine/src/results.rs` does that for
// a member. Each function throws if it gets another answer.

import { any } from '../../cbor/any.js';
import type { Value } from '../../engine/values.js';
import { nameOf } from '../protocol/keys.js';
import { asBytes, asId, asKeyValue, asList, asVariant, malformed } from '../protocol/wire.js';

type Entry = [key: Uint8Array, value: Uint8Array];

export function entries(field: unknown): Entry[] {
  const found = asList(field).map(asKeyValue);
  return found.map(({ key, value }) => [key, value]);
}

/** Returns the value of the first entry. */
export function entryValue(field: unknown): Uint8Array | undefined {
  const [first] = asList(field).map(asKeyValue);
  return first?.value;
}

/** Also reads keys. */
export function values(field: unknown): Uint8Array[] {
  return asList(field).map(asBytes);
}

export function firstValue(field: unknown): Uint8Array | undefined {
  const [first] = values(field);
  return first;
}

export function hasKeys(field: unknown): boolean {
  return values(field).length > 0;
}

/** Returns the value of a counter in decimal, or nothing if the sum was outside its limits. */
export function sum(field: unknown): string | undefined {
  const value = entryValue(field);
  return value === undefined ? undefined : String(any.decode(value));
}

/** Returns the ids of the subscribers that have received an event, and of those that have not answered. */
export function delivery(received: unknown, unanswered: unknown): Value {
  return [asList(received).map(asId), asList(unanswered).map(asId)];
}

/** Returns the entries of a range, the rank of the first one, and the number of all. */
export function page(field: unknown): Value {
  const found = entries(field);
  const trailer = found.pop();
  if (!trailer) throw malformed();

  const [firstRank, total] = trailer;
  return [found, littleEndian(firstRank), littleEndian(total)];
}

/** Returns the id of a new lease. The answer has its two numbers in LEB128. */
export function lease(field: unknown): string {
  const numbers: bigint[] = [];
  let number = 0n;
  let shift = 0n;

  for (const byte of asBytes(firstValue(field))) {
    number |= BigInt(byte & ~CONTINUES) << shift;
    shift += DIGIT_BITS;
    if (byte & CONTINUES) continue;

    numbers.push(number);
    number = 0n;
    shift = 0n;
  }
  return numbers.join('-');
}

/** Returns the ticket of a job. The answer has its two numbers in 64 bits each. */
export function ticket(field: unknown): string {
  const view = new DataView(new Uint8Array(asBytes(firstValue(field))).buffer);
  return `${view.getBigUint64(0)}-${view.getBigUint64(8)}`;
}

/** Returns the state of an asked job or a request, with its result or the reason of its failure. */
export function jobResult(name: unknown, field: unknown): Value {
  switch (name) {
    case 'Flag':
      return [field === true ? 'pending' : 'expired'];
    case 'Values': {
      const result = firstValue(field);
      return result ? ['answered', result] : ['unanswered'];
    }
    case 'Keys':
      return ['failed', nameOf(asBytes(firstValue(field)))];
    case 'Nothing':
      return ['gone'];
    default:
      throw malformed();
  }
}

/** Returns the fields of the answer to one command of a transaction. */
export function resultAt(results: unknown, position: number): readonly unknown[] {
  return asVariant(asList(results)[position]).fields;
}

function littleEndian(bytes: Uint8Array): number {
  return bytes.reduceRight((number, byte) => number * 256 + byte, 0);
}

/** In LEB128, the top bit of a byte is set unless that byte ends its number. */
const CONTINUES = 0x80;
const DIGIT_BITS = 7n;
