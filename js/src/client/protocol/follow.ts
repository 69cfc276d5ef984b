// What a client can follow, as in `src/interface/follow.rs`.

import { ALL_KEYS, type Key, asKey, bytesOf } from './keys.js';
import {
  type Boundaries,
  NO_END,
  type Span,
  WHOLE,
  firstAfter,
  spanOfKey,
  spanOfRange,
} from './spans.js';
import { type Wire, asAdded, asList, asOptional, asText } from './wire.js';

/** A collection, some keys of a map, or an event of an emitter. */
export interface Follow {
  readonly name: string;
  readonly prefix: Key;
  /** Limits what comes after the prefix in a key. */
  readonly bounds?: Span | undefined;
}

export function followOfKey(name: string, key: Key): Follow {
  return { name, prefix: key, bounds: spanOfKey('') };
}

/** It has the longest possible prefix, since a limited client needs the right to read that. */
export function followOfRange(name: string, range: Boundaries): Follow {
  let { prefix } = range.start;
  while (!range.end.prefix.startsWith(prefix)) prefix = prefix.slice(0, -1);

  // Without bounds, it shares the follow of its prefix, and works in each format version.
  const bounds = spanOfRange(range, prefix.length);
  const isPrefix = bounds.start === WHOLE.start && bounds.end === WHOLE.end;
  return { name, prefix, bounds: isPrefix ? undefined : bounds };
}

export function isWhole({ prefix, bounds }: Follow): boolean {
  return prefix === ALL_KEYS && !bounds;
}

export function keysOf({ prefix, bounds = WHOLE }: Follow): Span {
  const end = bounds.end === NO_END ? firstAfter(prefix) : prefix + bounds.end;
  return { start: prefix + bounds.start, end };
}

/** Returns a text that is equal for equal follows. */
export function idOf({ name, prefix, bounds }: Follow): string {
  return JSON.stringify([name, prefix, bounds?.start, bounds?.end]);
}

export function encodeFollow({ name, prefix, bounds }: Follow): Wire {
  if (!bounds) return [name, bytesOf(prefix)];

  const end = bounds.end === NO_END ? null : bytesOf(bounds.end);
  return [name, bytesOf(prefix), [bytesOf(bounds.start), end]];
}

export function asFollow(follow: unknown): Follow {
  const [name, prefix, bounds] = asList(follow);
  return { name: asText(name), prefix: asKey(prefix), bounds: asAdded(bounds, asSpan) };
}

function asSpan(span: unknown): Span {
  const [start, end] = asList(span);
  return { start: asKey(start), end: asOptional(end, asKey) ?? NO_END };
}
