// What a client follows for a target of the application.

import { Collection } from '../collections/collection.js';
import { MapKey } from '../collections/key.js';
import { MapRange } from '../collections/range.js';
import { invalid } from '../error.js';
import type { Subject } from './follows.js';
import { followOfKey, followOfRange } from './protocol/follow.js';
import { ALL_KEYS, keyOf } from './protocol/keys.js';
import { Arguments } from './calls/call.js';
import { takeBoundaries } from './calls/ranges.js';

/** For a range, it returns the prefix in which that lies. */
export function subjectOf(target: unknown): Subject {
  if (target instanceof MapKey) {
    return { kind: 'map', ...followOfKey(target.id, keyOf(target.bytes)) };
  }
  if (target instanceof MapRange) {
    return { kind: 'map', name: target.id, prefix: keyOf(target.start) };
  }
  if (target instanceof Collection) {
    return { kind: target.kind, name: target.id, prefix: ALL_KEYS };
  }
  throw invalid('the target', 'a collection or a prefix', target);
}

/** For a range, it returns only the keys within its bounds. */
export function exactSubjectOf(target: unknown): Subject {
  if (!(target instanceof MapRange)) return subjectOf(target);

  const boundaries = takeBoundaries(new Arguments(target.selection));
  return { kind: 'map', ...followOfRange(target.id, boundaries) };
}
