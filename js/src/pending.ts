// The calls for which `close` waits.

import type { Driver } from './engine/driver.js';

interface Calls {
  count: number;
  /** Is called when one of them has ended. */
  readonly end: () => void;
  onLast?: () => void;
}

const pending = new WeakMap<Driver, Calls>();

/** Lets a later `close` of the node wait for this call. */
export function track<R>(driver: Driver, call: Promise<R>): Promise<R> {
  const calls = pending.get(driver) ?? begin(driver);
  calls.count++;
  // A handler on `call` alone would hide a rejection that the application does not handle.
  return call.then(
    (result) => (calls.end(), result),
    (error: unknown) => {
      calls.end();
      throw error;
    },
  );
}

/** Waits for the calls that were made until now. Returns `undefined` if there are none. */
export function earlierCalls(driver: Driver): Promise<void> | undefined {
  const calls = pending.get(driver);
  pending.delete(driver);
  return calls?.count ? new Promise((resolve) => (calls.onLast = resolve)) : undefined;
}

function begin(driver: Driver): Calls {
  const calls: Calls = { count: 0, end: () => void (--calls.count === 0 && calls.onLast?.()) };
  pending.set(driver, calls);
  return calls;
}
