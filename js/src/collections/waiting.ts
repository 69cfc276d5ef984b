// How a caller waits between its calls: for a time, or until its signal is aborted.

import type { Host } from '../engine/driver.js';
import { HamokError, type Outcome } from '../error.js';
import type { Place } from '../places.js';

/** A sleep that can be ended early. It also ends when the node stops, and leaves that error to the next call. */
export class Pause {
  /** Resolves with whether the whole time has passed. */
  readonly ended: Promise<boolean>;
  readonly #driver: Host;
  readonly #task: number;

  constructor(driver: Host, milliseconds: number, signal?: AbortSignal) {
    let resolve!: (hasPassed: boolean) => void;
    this.ended = new Promise((it) => (resolve = it));
    const finish = (hasPassed: boolean): void => {
      signal?.removeEventListener('abort', this.end);
      resolve(hasPassed);
    };

    this.#driver = driver;
    const time = Math.ceil(Math.min(Math.max(milliseconds, 0), LONGEST_PAUSE));
    const task = { done: () => finish(true), failed: () => finish(false) };
    this.#task = driver.begin('sleep', [time], task);

    signal?.addEventListener('abort', this.end);
    if (signal?.aborted) this.end();
  }

  readonly end = (): void => this.#driver.cancel(this.#task, ENDED);
}

/** Waits for this time, unless the place is granted first. */
export async function pauseFor(
  driver: Host,
  place: Place,
  time: number,
  signal: AbortSignal | undefined,
): Promise<void> {
  const pause = new Pause(driver, time, signal);
  place.onGranted = pause.end;
  await pause.ended;
}

/** Waits until a promise has settled, this time has passed, or the node has stopped. It never fails. */
export async function waitAtMost(
  driver: Host,
  milliseconds: number,
  promise: Promise<unknown>,
): Promise<void> {
  const settled = Promise.allSettled([promise]);
  try {
    const pause = new Pause(driver, milliseconds);
    void settled.then(pause.end);
    await pause.ended;
  } catch {
    // The node is closed.
  }
}

/** Gives an action a signal that is also aborted when the servers refuse this client. */
export async function unlessRefused<T>(
  { refusalListeners }: Host,
  signal: AbortSignal | undefined,
  action: (signal: AbortSignal | undefined) => Promise<T>,
): Promise<T> {
  if (!refusalListeners || signal?.aborted) return await action(signal);

  const both = new AbortController();
  const onAbort = (): void => both.abort(signal?.reason);
  const onRefused = (): void => both.abort(REFUSED);
  signal?.addEventListener('abort', onAbort);
  refusalListeners.add(onRefused);

  try {
    return await action(both.signal);
  } finally {
    signal?.removeEventListener('abort', onAbort);
    refusalListeners.delete(onRefused);
  }
}

/** Returns the time before a refused call is repeated, after this number of earlier pauses. */
export function delay(pauses: number, longest = 800): number {
  return Math.min(25 * 2 ** pauses, longest);
}

/** Waits for an action until the signal is aborted. An action that has begun continues, and `onLate` gets its result. */
export function unlessAborted<T>(
  signal: AbortSignal | undefined,
  action: () => Promise<T>,
  onLate?: (result: T) => void,
): Promise<T> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) throw aborted(signal, 'not-executed');

    const onAbort = (): void => reject(aborted(signal, 'unknown'));
    signal?.addEventListener('abort', onAbort);
    action()
      .finally(() => signal?.removeEventListener('abort', onAbort))
      .then((result) => {
        if (!signal?.aborted) return resolve(result);
        onAbort();
        onLate?.(result);
      }, reject);
  });
}

export function aborted(signal: AbortSignal | undefined, outcome: Outcome): HamokError {
  if (signal?.reason === REFUSED) {
    return new HamokError(
      'ClientRefused',
      'the servers refuse this client; check its token',
      outcome,
    );
  }
  return new HamokError('Aborted', 'the wait was aborted', outcome, { cause: signal?.reason });
}

/** That of a timer: 24 days. */
const LONGEST_PAUSE = 2 ** 31 - 1;
const ENDED = new HamokError('Cancelled', 'the pause has ended');
const REFUSED = Symbol();
