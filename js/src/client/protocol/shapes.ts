// The shapes of collections. A shape names the types of the contents, so that no program misreads them.

import { asOptional, asText } from './wire.js';

export const MAP_SHAPE = 'CBOR => CBOR';
/** That of all other kinds. */
export const VALUE_SHAPE = 'CBOR';

/** Before this format version, only maps, queues and job queues have a shape. */
export const ALL_SHAPES_FROM_VERSION = 9;

/** What a collection has in another codec than CBOR. */
export interface Foreign {
  readonly isForeign: boolean;
  /** The fields of a record. */
  readonly foreignFields: ReadonlySet<string>;
}

/** Reads a shape, and returns whether its collection has another codec than CBOR. */
export function isForeignShape(value: unknown): boolean {
  const shape = asOptional(value, asText);
  return shape !== undefined && shape !== MAP_SHAPE && shape !== VALUE_SHAPE;
}

/** Reads a shape and its parts. */
export function asForeign(shape: unknown, parts: unknown): Foreign {
  const foreignFields = new Set<string>();
  for (const line of typeof parts === 'string' ? parts.split('\n') : []) {
    const [name = '', type] = line.split('\t');
    if (!name.startsWith(FIELD) || type === VALUE_SHAPE) continue;
    foreignFields.add(name.slice(FIELD.length).replace(/\\[nt\\]/g, (it) => ESCAPES[it] ?? it));
  }
  return { isForeign: isForeignShape(shape), foreignFields };
}

const FIELD = 'with field ';
const ESCAPES: Record<string, string> = { '\\n': '\n', '\\t': '\t', '\\\\': '\\' };
