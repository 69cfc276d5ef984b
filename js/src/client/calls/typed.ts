// Requests together with the types of their answers, and the parts that several kinds of them share.

import { utf8 } from '../../bytes.js';
import type { Value } from '../../engine/values.js';
import { HamokError } from '../../error.js';
import type { Request } from '../machine/request.js';
import type { Variant, Wire, WireVariant } from '../protocol/wire.js';

export interface TypedRequest extends Request {
  readonly decode: Decode;
  /** Whether `decode` gets the name of the answer before its fields. */
  readonly decodesName?: boolean;
  /** Whether it has nothing to do, so that it is not sent. Its answer is an empty list. */
  readonly isEmpty?: boolean;
  /** Whether it is repeated while its user exceeds the rate. Only calls whose order does not matter may be. */
  readonly waitsForRate?: boolean;
  /** Withdraws it. */
  readonly signal?: AbortSignal | undefined;
  /** Lets a copy that is under way continue after the abort, and gets its result. */
  readonly onLateResult?: ((result: Value) => void) | undefined;
}

/** Converts the fields of an answer to the result that an engine would return. Throws for another answer. */
export type Decode = (...fields: unknown[]) => Value | void;

/** Converts milliseconds to the ticks of the group. */
export type ToTicks = (milliseconds: number) => Wire;

/** Takes a variant of `CollectionCommand`. */
export function command(name: string, variant: WireVariant, decode: Decode): TypedRequest {
  return { method: ['Command', name, variant], decode };
}

/** Takes a variant of `Query`. */
export function query(variant: WireVariant, decode: Decode): TypedRequest {
  return { method: ['Read', variant], decode };
}

export function decodeAnswer(request: TypedRequest, { name, fields }: Variant): Value | void {
  return request.decodesName ? request.decode(name, ...fields) : request.decode(...fields);
}

/** Marks a request as empty if it has no items. */
export function forItems(count: number, request: TypedRequest): TypedRequest {
  return { ...request, isEmpty: count === 0 };
}

/** Returns the variant of `CollectionKind`. */
export function kindOf(kind: string): WireVariant {
  return [kind.charAt(0).toUpperCase() + kind.slice(1)];
}

/** The `Expiry` of what ends with the lease of the client. */
export const WITH_CLIENT: WireVariant = ['WithOwner', null];

/** Returns the `Expiry` of what ends with a lease of the program. */
export function withLease(id: string): WireVariant {
  return ['WithOwner', ['Lease', leaseOf(id)]];
}

/** Takes keys and values in turn. The keys of a record are strings. */
export function entriesOf(keysAndValues: readonly (Uint8Array | string)[]): Wire[] {
  const entries: Wire[] = [];
  for (let at = 0; at < keysAndValues.length; at += 2) {
    const key = keysAndValues[at]!;
    const value = keysAndValues[at + 1]!;
    entries.push([keyBytes(key), value]);
  }
  return entries;
}

/** Takes the encoded key of a map, or the name of a record's field. */
export function keyBytes(key: Uint8Array | string): Uint8Array {
  return typeof key === 'string' ? utf8(key) : key;
}

export function jobOf(id: string): Wire {
  const [job] = numbersOf(id, 1);
  return job!;
}

/** Returns the struct `JobReceipt`. */
export function receiptOf(id: string): Wire {
  return numbersOf(id, 2);
}

/** Returns the struct `Lease`. */
export function leaseOf(id: string): Wire {
  return numbersOf(id, 2);
}

/** Returns the bytes of a `JobTicket`. */
export function ticketOf(id: string): Wire {
  const [job, askedAt] = numbersOf(id, 2);
  const view = new DataView(new ArrayBuffer(16));
  view.setBigUint64(0, job!);
  view.setBigUint64(8, askedAt!);
  return new Uint8Array(view.buffer);
}

function numbersOf(id: string, count: number): bigint[] {
  const numbers = id.split('-').map(BigInt);
  if (numbers.length !== count || numbers.some((number) => number > MAX_U64)) {
    throw new HamokError('InvalidArgument', 'expected an id that the group has returned');
  }
  return numbers;
}

const MAX_U64 = 2n ** 64n - 1n;
