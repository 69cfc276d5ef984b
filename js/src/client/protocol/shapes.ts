// The shapes of collections. A shape names the types of the contents, so that no program misreads them.

import { asOptional, asText } from './wire.js';

export const MAP_SHAPE = 'CBOR => CBOR';
/** Also that of a job queue. */
export const QUEUE_SHAPE = 'CBOR';

/** Reads a shape, and returns whether its collection has another codec than `Cbor`. */
export function isForeignShape(value: unknown): boolean {
  const shape = asOptional(value, asText);
  return shape !== undefined && shape !== MAP_SHAPE && shape !== QUEUE_SHAPE;
}
