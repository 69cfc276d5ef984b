// The arguments of additions, as decimal text for the engine.

import { any, canonical } from '../cbor/any.js';
import type { Type } from '../cbor/type.js';
import { HamokError, invalid } from '../error.js';
import { optionsOf, requireObject } from './arguments.js';

/** A number of a map with values of type `V`. */
export type Amount<V> = V & (number | bigint);

/** The least and the greatest sum. */
export interface Limits {
  min?: number | bigint | undefined;
  max?: number | bigint | undefined;
}

const MAX_I64 = 2n ** 63n - 1n;

/** Returns the amount and the limits. Without limits, the sum must fit the type of the amount. */
export function additionOf(codec: unknown, amount: unknown, limits: Limits): string[] {
  const { kind } = (codec ?? any) as Type<unknown>;
  if ((codec ?? any) !== any && kind !== 'signed' && kind !== 'unsigned') {
    const message = 'counters need the default valueCodec, or an integer such as cbor.i64';
    throw new HamokError('InvalidArgument', message);
  }
  // The group stores a sum in its shortest form, which the default codec reads as a `number`.
  if (kind === undefined && typeof amount === 'bigint') {
    const message = 'to add a bigint, give the map the valueCodec cbor.bigI64 or cbor.bigU64';
    throw new HamokError('InvalidArgument', message);
  }
  const greatest = typeof amount === 'bigint' ? MAX_I64 : Number.MAX_SAFE_INTEGER;
  const given = optionsOf('limits', requireObject('limits', limits), ['min', 'max']);
  const { min = kind === 'unsigned' ? 0 : -greatest, max = greatest } = given;
  return [decimal('amount', amount), decimal('min', min), decimal('max', max)];
}

/** Returns the encoding of a sum. */
export function sumOf(result: string | undefined): Uint8Array | undefined {
  return result === undefined ? undefined : canonical.encode(BigInt(result));
}

function decimal(name: string, value: unknown): string {
  const isBig = typeof value === 'bigint' && BigInt.asIntN(64, value) === value;
  if (isBig || Number.isSafeInteger(value)) return String(value);
  throw invalid(name, 'a safe integer, or a bigint of 64 bits', value);
}
