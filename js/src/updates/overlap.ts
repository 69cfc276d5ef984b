// Whether a call may change what a condition checks. In doubt, it may. `src/collections/update/overlap.rs` is its twin.

import { compareBytes, isBytes } from '../bytes.js';
import type { Value } from '../engine/values.js';
import type { Key } from './subject.js';

/** Both are requests of the form `[kind, id, method, ...arguments]`. */
export function mayChange(call: readonly Value[], condition: readonly Value[]): boolean {
  const [kind, id, method, receipt] = call;
  const [, checkedId, check, checked] = condition;
  if (id !== checkedId) return false;
  if (check !== 'valid') return mayWrite(call, checked as Key);

  if (kind !== 'jobs') return true;
  if (method === 'complete' || method === 'answer') return receipt === checked;
  return method !== 'push' && method !== 'ask';
}

/** Returns whether a call may write or remove a key of its collection. */
export function mayWrite([kind, , , ...args]: readonly Value[], key: Key): boolean {
  // The options of a write precede its key, and contain no bytes.
  const written = kind === 'record' ? args[0] : kind !== 'range' && args.find(isBytes);
  if (isBytes(written) && isBytes(key)) return compareBytes(written, key) === 0;
  return typeof written !== 'string' || written === key;
}
