// Finds a page of a range among sorted keys.
//
// A *position* counts among all keys. A *rank* counts within the range, in the direction of reading.

import type { SortedItems } from './machine/sorted.js';
import type { Item } from './protocol/changes.js';
import { type Key, countBelow, keyOf } from './protocol/keys.js';
import { spanOfKey, spanOfRange } from './protocol/spans.js';
import type { RangeQuery, Window } from './calls/ranges.js';

export interface Page {
  readonly items: Item[];
  readonly firstRank: number;
  /** The number of keys in the range. */
  readonly total: number;
}

interface Range {
  readonly allKeys: readonly Key[];
  /** The position of its lowest key. */
  readonly offset: number;
  readonly total: number;
  readonly isReversed: boolean;
}

/** The ranks from `start` up to, but without, `end`. */
interface Ranks {
  readonly start: number;
  readonly end: number;
}

export function selectPage(sorted: SortedItems, query: RangeQuery): Page {
  const allKeys = sorted.keys;
  const keys = spanOfRange(query);
  const low = countBelow(allKeys, keys.start);
  const high = countBelow(allKeys, keys.end);
  const total = Math.max(high - low, 0);
  const range: Range = { allKeys, offset: low, total, isReversed: query.isReversed };

  const wanted = ranksOfWindow(range, query.window);
  const start = clamp(wanted.start, total);
  const end = clamp(wanted.end, total);

  const items = query.isReversed
    ? sorted.items.slice(high - end, high - start).reverse()
    : sorted.items.slice(low + start, low + end);
  return { items, firstRank: start, total };
}

/** The result may exceed the range. */
function ranksOfWindow(range: Range, window: Window): Ranks {
  if (window.type === 'From') return { start: window.rank, end: window.rank + window.limit };

  const ofKey = ranksOfKey(range, keyOf(window.key));
  if (window.type === 'After') return { start: ofKey.end, end: ofKey.end + window.limit };
  return { start: ofKey.start - window.distance, end: ofKey.end + window.distance };
}

/** If the range lacks the key, the result is empty, and lies where the key would be. */
function ranksOfKey({ allKeys, offset, total, isReversed }: Range, key: Key): Ranks {
  const start = clamp(countBelow(allKeys, key) - offset, total);
  const end = clamp(countBelow(allKeys, spanOfKey(key).end) - offset, total);
  return isReversed ? { start: total - end, end: total - start } : { start, end };
}

function clamp(rank: number, total: number): number {
  return Math.max(Math.min(rank, total), 0);
}
