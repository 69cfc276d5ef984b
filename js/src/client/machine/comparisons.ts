// Lets a command match a value that is stored in another form, such as that of an older release.
//
// The group only compares bytes. A member, and a client that follows the key, put the stored bytes into the
// command if those have the expected value. For other keys, a client reads the stored bytes before it numbers the
// command. A change in between can make a comparison fail, but never makes different values equal.

import type { Outcome } from '../protocol/outcome.js';
import { type Wire, type WireVariant, asKeyValue, asList } from '../protocol/wire.js';

export interface Comparison {
  /** The variant of `Query` that reads the stored value. */
  readonly query: WireVariant;
  /** The object that the command contains. */
  readonly expected: Uint8Array;
  /** Returns whether these bytes have the expected value. */
  readonly matches: (stored: Uint8Array) => boolean;
}

/** Takes the outcome of the query. Returns the method with the stored form, if that has the expected value. */
export function withStoredForm(
  method: WireVariant,
  comparison: Comparison,
  outcome: Outcome,
): WireVariant {
  const stored = storedValue(outcome);
  if (!stored || !comparison.matches(stored)) return method;
  return replace(method, comparison.expected, stored) as WireVariant;
}

/** If the query has failed for good, the command gets its own error. */
function storedValue(outcome: Outcome): Uint8Array | undefined {
  if (outcome.type !== 'Done') return undefined;

  try {
    const [entry] = asList(outcome.answer.fields[0]).map(asKeyValue);
    return entry?.value;
  } catch {
    return undefined;
  }
}

function replace(value: Wire, expected: Uint8Array, stored: Uint8Array): Wire {
  if (value === expected) return stored;
  if (!Array.isArray(value)) return value;
  return value.map((element) => replace(element, expected, stored));
}
